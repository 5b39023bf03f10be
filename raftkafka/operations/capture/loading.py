"""Loads a capture into a running cluster on this machine, for `rk up --load` and for tests.

A producer cannot choose offsets or append times. So the loader stages segment files in the log directories and then creates
the topics, whose logs start from those files (docs/design/tooling.md). Invariants: an existing topic is never touched;
no topic is created before every node has all its files. So `serve` can be repeated after an interruption, as long as
the staged files stay.

The files go to `.staged/TOPIC-PARTITION/` in the log directory of every replica. `rk log adopt` would cost every test a
second start, and a prepared Raft snapshot would duplicate the controller's decisions. Loaded topics do not expire or
compact records until their configs are changed.
"""

from __future__ import annotations

import asyncio
import shutil
from asyncio.tasks import sleep
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from itertools import takewhile
from pathlib import Path
from typing import Final, Unpack

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.connection.security import SecurityOptions
from raftkafka.client.types import OffsetAndMetadata, TopicPartition
from raftkafka.metadata.protected_topics import why_not_for_state
from raftkafka.metadata.topic_configs import why_invalid
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.model.ids import NodeId, PartitionIndex
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.operations.capture.contents import Capture, CapturedTopic, CaptureError
from raftkafka.operations.capture.frames import BATCHES, read_frames
from raftkafka.operations.capture.staging import StagedLog
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.directory.folders import PARTITION_METADATA_FILE, encode_partition_metadata
from raftkafka.storage.directory.log_directory import STAGED_DIRECTORY

CLIENT_ID: Final = "raftkafka-testing"
REPLICAS: Final = 3
TIMEOUT_S: Final = 300
_POLL_S: Final = 0.005
_UNFINISHED: Final = f"{STAGED_DIRECTORY}.tmp"
_NO_RETENTION: Final = {"retention.ms": "-1", "retention.bytes": "-1"}
_NOT_LOADED: Final = frozenset(
    {
        "follower.replication.throttled.replicas",
        "leader.replication.throttled.replicas",
        "max.compaction.lag.ms",
        "min.insync.replicas",
        "remote.storage.enable",
    }
)
"""These describe the brokers or the object store of the source cluster, or would force a compaction."""


async def load(
    capture: Capture, bootstrap: str, log_dirs: Mapping[int, Path], **security: Unpack[SecurityOptions]
) -> None:
    """Create the topics with their records and commit the group offsets. Returns when consumers can read every record.

    `log_dirs` maps the id of each node to its only log directory. All nodes must be ready.

    Raises:
        CaptureError: a topic exists already, the file has changed, or the disk or the cluster refused.
    """
    with loading_errors(capture):
        async with Admin(bootstrap, client_id=CLIENT_ID, **security) as admin:
            if existing := await admin.known_topics(capture.topics):
                raise CaptureError(f"cannot load {capture.path}: topic {existing[0].name!r} already exists")
            try:
                await stage(capture, log_dirs)
                await serve(admin, capture, log_dirs, topics=list(capture.topics))
            finally:
                remove_staged(log_dirs)


@contextmanager
def loading_errors(capture: Capture) -> Iterator[None]:
    """Turn the failures of `stage` and `serve` into CaptureError."""
    try:
        yield
    except TimeoutError:
        raise CaptureError(f"cannot load {capture.path}: the logs were not ready within {TIMEOUT_S} s") from None
    except (ApiError, CorruptionError, OSError) as error:
        raise CaptureError(f"cannot load {capture.path}: {error}") from error


def loaded_configs(topic: CapturedTopic) -> dict[str, str]:
    """The captured configs that apply here. Retention and compaction are off: they would soon remove old records."""
    configs = {
        key: value for key, value in topic.configs.items() if key not in _NOT_LOADED and why_invalid(key, value) is None
    }
    if topic.name == SCHEMAS_TOPIC:  # a cluster with a schema registry refuses other values
        configs = {key: it for key, it in configs.items() if not why_not_for_state({key: it})}
        configs["cleanup.policy"] = "compact"
    configs |= _NO_RETENTION
    if "compact" in configs.setdefault("cleanup.policy", "delete"):
        configs["min.compaction.lag.ms"] = str(INT64_MAX)
    return configs


async def serve(admin: Admin, capture: Capture, log_dirs: Mapping[int, Path], *, topics: Sequence[str]) -> None:
    """Create these `topics` of a staged capture, wait until all its records are readable, and commit its offsets.

    Raises CaptureError, before it creates a topic, if another client has created one of the capture's topics.
    """
    existing = await admin.known_topics(capture.topics)
    for topic in existing:
        await _wait_for_logs(topic, log_dirs)
    for topic in existing:
        if topic.name in topics or not await _is_from_load(admin, topic, capture, log_dirs):
            raise CaptureError(f"cannot load {capture.path}: topic {topic.name!r} already exists")
    try:
        if topics:
            await admin.create_topics([_new_topic(capture.topics[each], sorted(log_dirs)) for each in topics])
    except ApiError as error:
        if not error.code.retriable:
            # The cluster may have accepted other topics. They need their files before the caller removes them.
            for topic in await admin.known_topics(topics):
                await _wait_for_logs(topic, log_dirs)
        raise
    async with asyncio.timeout(TIMEOUT_S):
        while _has_files_left(log_dirs) or not await _is_readable(admin, capture):
            await sleep(_POLL_S)
    await _commit(admin, capture)


async def _is_from_load(admin: Admin, topic: TopicMetadata, capture: Capture, log_dirs: Mapping[int, Path]) -> bool:
    """Whether an existing topic has taken all its staged files, and keeps their records. Call `_wait_for_logs` first."""
    partitions = capture.topics[topic.name].partitions
    staged = [each / STAGED_DIRECTORY / f"{topic.name}-{n}" for each in log_dirs.values() for n in range(partitions)]
    if len(topic.partitions) != partitions or any(each.exists() for each in staged):
        return False
    # A topic that a client creates after `stage` takes the files too, but its retention would remove the records.
    [configs] = (await admin.describe_configs([ConfigResource(ResourceType.TOPIC, topic.name)])).values()
    return _NO_RETENTION.items() <= {each.name: each.value for each in configs}.items()


async def _wait_for_logs(topic: TopicMetadata, log_dirs: Mapping[int, Path]) -> None:
    """Wait until each replica of the topic has taken its staged files, or has a log without them."""
    metadata = encode_partition_metadata(topic.topic_id)

    def will_take(directory: Path, name: str) -> bool:
        with suppress(FileNotFoundError):
            if (directory / name / PARTITION_METADATA_FILE).read_bytes() == metadata:
                return False
        return (directory / STAGED_DIRECTORY / name).exists()

    async with asyncio.timeout(TIMEOUT_S):
        for partition in topic.partitions:
            for node in log_dirs.keys() & partition.replica_nodes:
                while will_take(log_dirs[node], f"{topic.name}-{partition.partition}"):
                    await sleep(_POLL_S)


def _replicas(partition: int, nodes: Sequence[int]) -> tuple[NodeId, ...]:
    return tuple([NodeId(nodes[(partition + step) % len(nodes)]) for step in range(min(REPLICAS, len(nodes)))])


def _new_topic(topic: CapturedTopic, nodes: Sequence[int]) -> NewTopic:
    return NewTopic(
        name=topic.name,
        assignments=tuple([(PartitionIndex(index), _replicas(index, nodes)) for index in range(topic.partitions)]),
        configs=tuple(loaded_configs(topic).items()),
    )


async def stage(capture: Capture, log_dirs: Mapping[int, Path]) -> None:
    """Write the files from which the nodes start the logs. None of the topics may exist."""
    remove_staged(log_dirs)
    for directory in log_dirs.values():
        (directory / _UNFINISHED).mkdir()
    frames = read_frames(capture.path)
    next(frames)  # the header
    producers: dict[int, int] = {}
    for each in capture.partitions:
        name, nodes = f"{each.topic}-{each.partition}", _replicas(each.partition, sorted(log_dirs))
        log = StagedLog(each, [log_dirs[node] / _UNFINISHED / name for node in nodes], producers)
        for frame in takewhile(lambda frame: frame.kind == BATCHES, frames):
            log.add(frame.payload)
            await sleep(0)  # the nodes may run on this event loop
        log.finish()
    if [frame.checksum for frame in frames] != [capture.checksum]:
        raise CaptureError(f"{capture.path} changed while it was being loaded")
    for directory in log_dirs.values():
        (directory / _UNFINISHED).rename(directory / STAGED_DIRECTORY)


def is_staged(log_dirs: Mapping[int, Path]) -> bool:
    """True from the end of `stage` until `remove_staged`."""
    return all((directory / STAGED_DIRECTORY).is_dir() for directory in log_dirs.values())


def _has_files_left(log_dirs: Mapping[int, Path]) -> bool:
    """True until every replica has taken its files."""
    return any(any((directory / STAGED_DIRECTORY).iterdir()) for directory in log_dirs.values())


def remove_staged(log_dirs: Mapping[int, Path]) -> None:
    for directory in log_dirs.values():
        shutil.rmtree(directory / _UNFINISHED, ignore_errors=True)
        # Rename first: neither a node nor a later run may take files that are partly removed.
        with suppress(FileNotFoundError):
            (directory / STAGED_DIRECTORY).rename(directory / _UNFINISHED)
        shutil.rmtree(directory / _UNFINISHED, ignore_errors=True)


async def _is_readable(admin: Admin, capture: Capture) -> bool:
    ends = {TopicPartition(each.topic, each.partition): each.end_offset for each in capture.partitions}
    try:
        found = await admin.list_offsets(dict.fromkeys(ends, LATEST))
    except ApiError as error:
        if error.code.retriable:
            return False
        raise
    return all(found[partition].offset >= end for partition, end in ends.items())


async def _commit(admin: Admin, capture: Capture) -> None:
    groups: dict[str, dict[TopicPartition, OffsetAndMetadata]] = {}
    for each in capture.offsets:
        partition = TopicPartition(each.topic, each.partition)
        groups.setdefault(each.group, {})[partition] = OffsetAndMetadata(each.offset, each.metadata)
    for group, offsets in groups.items():
        await admin.alter_consumer_group_offsets(group, offsets)
