"""The longest turn of a node's event loop in each phase of a link from Apache Kafka, measured as in `stalls`."""

from __future__ import annotations

import asyncio
import tempfile
from collections.abc import AsyncIterator
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from benchmarks.stalls import contents
from benchmarks.stalls.links import KafkaLink, RowFailedError, breadth, demand
from benchmarks.stalls.mirroring import DESCRIBE, Mirroring
from benchmarks.stalls.scene import PATIENCE_S, Scene
from benchmarks.stalls.table import Result
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetCommitPartition, OffsetCommitTopic
from raftkafka.model.api.groups import FindCoordinator
from raftkafka.model.errors import ErrorCode
from raftkafka.node.descriptors import raise_limit

PARTITIONS: Final = 1_000
GROUPS: Final = 300
WIDE_GROUPS: Final = 3
"""These read all partitions. Each of the others reads GROUP_PARTITIONS."""
GROUP_PARTITIONS: Final = 10
BACKLOG_BATCHES: Final = 10
BATCH_RECORDS: Final = 16
RECORD_BYTES: Final = 1_000
TRICKLE_ROUNDS: Final = 12
TRICKLE_S: Final = 0.5
"""In each round, every partition gets a record and every group commits. The rounds outlast the link's slowest loop."""


async def phases(port: int, parent: Path, *, partitions: int, groups: int, is_wide: bool) -> AsyncIterator[Result]:
    """The source at `port` must have no topics, and has none afterwards. `is_wide` means one topic for all partitions."""
    raise_limit()
    with ExitStack() as stack:
        scene, source = [
            Scene(Path(stack.enter_context(tempfile.TemporaryDirectory(dir=parent))), partitions) for _ in range(2)
        ]
        stack.callback(scene.stop)
        scene.source = source
        source.operator = await KafkaLink.open(port, source.topic_ids)
        source.present.update(["wide"] * is_wide)
        async with asyncio.timeout(PATIENCE_S):
            await _fill(source, groups)
            await scene.start()
            await contents.FILL["login"](scene)
            await scene.rest()
        mirroring = Mirroring(scene, port, groups)
        for name, phase in _PHASES.items():
            # A link is rarely idle, so each phase begins as the previous one ends.
            await scene.node.order("begin")
            async with asyncio.timeout(PATIENCE_S):
                await phase(mirroring)
            yield Result(name, await scene.node.order("end"))
        await contents.CLEAR["topics"](source)


async def _fill(source: Scene, groups: int) -> None:
    while True:
        try:
            await contents.FILL["topics"](source)
            break
        except RowFailedError as error:  # Apache Kafka's broker learns of a topic after its creation has been answered
            if ErrorCode.UNKNOWN_TOPIC_OR_PARTITION.name not in str(error):
                raise
    for _ in range(BACKLOG_BATCHES):
        await source.operator.ask(
            contents.produce(source.partitions(), contents.batch(source, BATCH_RECORDS, RECORD_BYTES))
        )
    await contents.once_loaded(source, [FindCoordinator(key_type=0, coordinator_keys=(contents.PREFIX,))])
    await contents.once_loaded(source, _commits(source, groups, 0))


def _commits(source: Scene, groups: int, offset: int) -> list[OffsetCommit]:
    places = [(name, index) for name, count in source.topics.items() for index in range(count)]
    commits = []
    for number, group in enumerate(contents.names("g", groups)):
        first = number * GROUP_PARTITIONS % len(places)
        rows: dict[str, list[OffsetCommitPartition]] = {}
        for name, index in places if number < WIDE_GROUPS else places[first : first + GROUP_PARTITIONS]:
            rows.setdefault(name, []).append(OffsetCommitPartition(partition=index, committed_offset=offset))
        topics = [OffsetCommitTopic(name=name, partitions=tuple(each)) for name, each in rows.items()]
        commits.append(OffsetCommit(group_id=group, topics=tuple(topics)))
    return commits


async def _create(mirroring: Mirroring) -> None:
    await mirroring.scene.operator.ask(mirroring.creation)
    await mirroring.catch_up()


async def _trickle(mirroring: Mirroring) -> None:
    source = mirroring.source
    for number in range(1, TRICKLE_ROUNDS + 1):
        requests = [
            contents.produce(source.partitions(), contents.batch(source)),
            *_commits(source, mirroring.groups, number),
        ]
        await asyncio.gather(source.operator.ask_all(requests), asyncio.sleep(TRICKLE_S))
    await mirroring.catch_up()


async def _status(mirroring: Mirroring) -> None:
    [link] = await mirroring.scene.links("native", 1)
    demand(breadth(await link.ask(DESCRIBE)) >= mirroring.source.size, "the status lacks partitions")


async def _pause_and_resume(mirroring: Mirroring) -> None:
    await mirroring.pause_and_resume()
    await mirroring.catch_up()


async def _promote(mirroring: Mirroring) -> None:
    await mirroring.promote()
    await mirroring.scene.settle()


_PHASES: Final = {
    "creation and backlog": _create,
    "trickle": _trickle,
    "status": _status,
    "pause and resume": _pause_and_resume,
    "promotion": _promote,
}
