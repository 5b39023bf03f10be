"""Backups in test clusters: settings that make moments of seconds, and waiting for points and restores."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator
from pathlib import Path

from raftkafka.client import Admin, ApiError, Producer, TopicPartition
from raftkafka.model.api.backup import BackupSource, DescribedRestore
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.backup import RestoreReport, RestoreState
from raftkafka.testing import Cluster
from tests.support.stores.tiers import with_store
from tests.support.waiting import eventually


def with_backup(directory: Path) -> dict[str, str]:
    return {**with_store(directory), "backup.enable": "true", "backup.interval.ms": "200"}


def source_in(directory: Path) -> BackupSource:
    return BackupSource(url=f"file://{directory}")


async def until_saved(admin: Admin) -> int:
    """Wait for a complete point that has all that was confirmed before the call. Return a time at which it is the newest."""
    began, times = time.time() * 1000, set()

    async def has_two_points() -> bool:
        """The first one may have been cut before the call."""
        found, now_ms = await admin.describe_backup(), time.time() * 1000
        if found.complete_age_ms >= 0 and now_ms - found.complete_age_ms > began:
            (own, *_) = await admin.list_backups(BackupSource(cluster=(await admin.describe_cluster()).cluster_id))
            times.update(each.time_ms for each in own.points if each.is_complete and each.time_ms > began)
        return len(times) > 1

    await eventually(has_two_points, "the backup has a complete point")
    return max(times)


async def restore(admin: Admin, source: BackupSource | None = None, **options) -> RestoreReport:
    return await admin.wait_for_restore(await admin.restore_backup(source or BackupSource(), **options))


async def until_stuck(admin: Admin) -> DescribedRestore:
    async def stuck() -> DescribedRestore | None:
        found = (await admin.describe_backup()).restore
        return found if found.is_stuck else None

    return await eventually(stuck, "the restore needs a damaged object")


async def until_restored(admin: Admin) -> None:
    """Unlike `wait_for_restore`, this goes on while the restore is stuck."""

    async def is_done() -> bool:
        return (await admin.describe_backup()).restore.state is RestoreState.DONE

    await eventually(is_done, "the restore is done")


def holding(directory: Path, content: bytes) -> list[Path]:
    """The data objects that contain these bytes."""
    return [each for each in sorted(directory.glob("*/backup/*.data")) if content in each.read_bytes()]


@contextlib.contextmanager
def missing(*paths: Path) -> Iterator[None]:
    """A restore that needs one of these objects keeps running until the block ends."""
    assert paths
    contents = [each.read_bytes() for each in paths]
    for each in paths:
        each.unlink()
    yield
    for each, content in zip(paths, contents, strict=True):
        each.with_suffix(".new").write_bytes(content)
        each.with_suffix(".new").rename(each)


def value_of(number: int) -> bytes:
    return b"%500d" % number


async def write(cluster, topic: str, numbers, **options) -> None:
    """Write one batch for each number, to partition 0."""
    async with Producer(cluster.bootstrap, **options) as producer:
        for number in numbers:
            await producer.send(topic, value_of(number), partition=0)


async def contents(cluster, topic: str) -> list[tuple[int, int]]:
    return [(each.offset, int(each.value)) for each in await cluster.records(topic)]


async def end_of(admin: Admin, topic: str) -> int:
    """The offset of the next record in partition 0."""
    partition = TopicPartition(topic, 0)
    return (await admin.list_offsets({partition: LATEST}))[partition].offset


def numbered(first: int, end: int) -> list[tuple[int, int]]:
    return [(each, each) for each in range(first, end)]


async def saved_cluster(directory, properties=None, *, first=0):
    """Leave the backup of a cluster with ten records in the topic `t`. Return the cluster's id."""
    async with (
        Cluster(properties=properties or with_backup(directory), topics=["t"]) as lost,
        Admin(lost.bootstrap) as admin,
    ):
        await write(lost, "t", range(first, first + 10))
        await until_saved(admin)
        return (await admin.describe_cluster()).cluster_id


async def assert_refused(admin, code, text, source=None, **options):
    import pytest  # here, because a release's environment runs the rest of this module without it

    async def state():
        last = (await admin.describe_backup()).restore
        return sorted(await admin.list_topics(include_internal=True)), last and (last.restore_id, last.state)

    before = await state()
    with pytest.raises(ApiError) as refusal:
        await admin.restore_backup(source or BackupSource(), **options)
    message = refusal.value.message
    assert (refusal.value.code, text in message, "\n" in message) == (code, True, False), message
    assert await state() == before
    return message
