"""A rolling upgrade from the previous release, a downgrade, a second upgrade and its finalizing, while clients of both versions run."""

from __future__ import annotations

import asyncio
import contextlib
import sys
from collections.abc import AsyncIterator, Iterator, Sequence
from pathlib import Path

import pytest

from raftkafka.client import Admin, AlterableConfig, ConfigResource, ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import METADATA_VERSION, SUPPORTED
from raftkafka.model.queues import GROUPS_CONFIG
from raftkafka.storage.journal.layout import JOURNAL_FILE
from tests.compatibility.mixed_cluster import administer, mixed_cluster, restart, with_file
from tests.compatibility.traffic import PARTITIONS
from tests.support.clusters import Cluster
from tests.support.nodes.fixtures import assert_no_traceback
from tests.support.paths import ROOT
from tests.support.release import (
    PREVIOUS_RELEASE,
    HistoryMissingError,
    release,
)
from tests.support.waiting import PATIENCE_S

THERE_AND_BACK = [(node_id, back) for back in (False, True, False) for node_id in (1, 2, 3)]
"""Each step restarts a node, with the release if it goes back."""
ONE_GOES_BACK = [(1, False), (2, False), (1, True), (3, False), (1, False)]


@pytest.fixture
def mixed(tmp_path: Path) -> Iterator[Cluster]:
    made = mixed_cluster(tmp_path / "cluster", release(PREVIOUS_RELEASE))
    yield made
    made.close()
    assert_no_traceback([made])


class Traffic:
    """The program `traffic`, running on its own topic."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self._process = process

    @classmethod
    @contextlib.asynccontextmanager
    async def on(cls, cluster: Cluster, topic: str, program: Sequence[str], directory: Path) -> AsyncIterator[Traffic]:
        await cluster.create_topic(topic, partitions=PARTITIONS)
        pipe = asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(*program, cwd=directory, stdin=pipe, stdout=pipe)
        try:
            yield cls(process)
        finally:
            if process.returncode is None:
                process.kill()
            await process.wait()

    async def more(self) -> None:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._process.stdin.write(b"more\n")
        async with asyncio.timeout(2 * PATIENCE_S):
            assert await self._process.stdout.readline(), (
                "the clients failed; their traceback is in the captured output"
            )

    async def end(self) -> None:
        """Let the clients finish, and check that each record was stored and read once."""
        assert self._process.stdin is not None
        self._process.stdin.close()
        async with asyncio.timeout(3 * PATIENCE_S):
            assert await self._process.wait() == 0, "the clients failed; their traceback is in the captured output"


async def cannot_finalize(cluster: Cluster) -> None:
    async with Admin(cluster.bootstrap) as admin:
        with pytest.raises(ApiError) as refused:
            await admin.update_features({METADATA_VERSION: SUPPORTED.highest})
    assert refused.value.code is ErrorCode.FEATURE_UPDATE_FAILED


async def finalize(cluster: Cluster, topic: str) -> None:
    """Only the new level lets a topic of the previous release name a share group."""
    change = {ConfigResource(ResourceType.TOPIC, topic): [AlterableConfig(name=GROUPS_CONFIG, value="workers")]}
    async with Admin(cluster.bootstrap) as admin:
        with pytest.raises(ApiError, match="rk cluster upgrade"):
            await admin.alter_configs(change)
        assert await admin.update_features({METADATA_VERSION: SUPPORTED.highest}) == SUPPORTED.highest
        await admin.alter_configs(change)


def test_a_missing_commit_is_an_error_that_names_the_remedy() -> None:
    with pytest.raises(HistoryMissingError, match="git fetch --unshallow"):
        release("0" * 40)


@pytest.mark.release
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("steps", "linger_ms"),
    [
        pytest.param(THERE_AND_BACK, None, id="previous"),
        pytest.param(ONE_GOES_BACK, 100, id="previous-short", marks=pytest.mark.long),
    ],
)
async def test_nodes_are_upgraded_and_downgraded_one_by_one_under_load(
    mixed: Cluster, steps: list[tuple[int, bool]], linger_ms: int | None
) -> None:
    mixed.start()
    await mixed.ready()
    old, new = "written-by-old", "written-by-new"
    pace = [] if linger_ms is None else [str(linger_ms)]
    old_program = mixed.release.program("traffic", mixed.bootstrap, old, *pace)
    new_program = [sys.executable, "-m", "tests.compatibility.traffic", mixed.bootstrap, new, *pace]
    async with (
        Traffic.on(mixed, old, old_program, mixed.release.directory) as first,
        Traffic.on(mixed, new, new_program, ROOT) as second,
    ):
        for step, (node_id, back) in enumerate(steps):
            await asyncio.gather(first.more(), second.more())
            await restart(mixed, node_id, old=back)
            await administer(mixed, step)
            if mixed.old:
                await cannot_finalize(mixed)
        await asyncio.gather(first.more(), second.more())
        await finalize(mixed, old)
        await asyncio.gather(first.more(), second.more())
        await asyncio.gather(first.end(), second.end())

    async with Admin(mixed.bootstrap) as admin:
        assert await admin.list_topics() == sorted([f"step-{len(steps) - 1}", new, old])
    for topic in (old, new):
        await mixed.wait_isr_full_everywhere(topic)
    await mixed.stop()
    assert not with_file(mixed, JOURNAL_FILE)
    for topic in (old, new):
        mixed.assert_replicas_equal(topic, PARTITIONS)
