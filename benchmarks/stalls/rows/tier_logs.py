"""Single tiered logs that are as hard as they get: a chunk of tiny aborted transactions, and a long manifest.

Each row makes a topic of its own, and deletes it.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from random import getrandbits
from typing import Any, Final, NamedTuple

from benchmarks.stalls import contents
from benchmarks.stalls.contents import TIERED, batch, delete_topics, list_offsets, offsets_at, produce, roll
from benchmarks.stalls.links import demand
from benchmarks.stalls.row import Row, job
from benchmarks.stalls.rows.records import values
from benchmarks.stalls.scene import OBJECTS, PATIENCE_MS, Scene, until
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.fetch import READ_COMMITTED, Fetch, FetchPartition
from raftkafka.model.api.offsets import EARLIEST, EARLIEST_LOCAL, LATEST, LATEST_TIERED, MAX_TIMESTAMP
from raftkafka.model.api.tiers import AlterTiers
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.model.tiers import Head, HeadChange
from raftkafka.services.tiering.segment_upload import PAGE_SEGMENTS
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.tier import formats, names

TIMES: Final = 10
"""There are so many times `size` transactions, or chunks."""


class _Log(NamedTuple):
    topic: str
    place: dict[str, Any]

    async def offset(self, scene: Scene, which: int) -> int:
        return (await offsets_at(scene, which, [self.place]))[0]


@asynccontextmanager
async def _tiered_log(scene: Scene, configs: dict[str, str]) -> AsyncIterator[_Log]:
    # Only on this node: other rows register brokers that must stay empty.
    topic = NewTopic(name=scene.fresh("stier"), assignments=((0, (1,)),), configs=tuple(configs.items()))
    await scene.operator.ask(CreateTopics(topics=(topic,), timeout_ms=PATIENCE_MS))
    [place] = await contents.adopt_topics(scene, {topic.name: 1})
    await scene.node.order("tier", "claim")
    yield _Log(topic.name, place)
    await scene.operator.ask(delete_topics([topic.name]))


# Tiny batches of `size` producers, whose transactions are all aborted


async def _with_aborts(step: Callable[[Scene, _Log], Awaitable[None]], scene: Scene) -> None:
    async with _tiered_log(scene, TIERED) as log:
        await scene.node.order("tier", "abort", log.topic, scene.size, TIMES, scene.now_ms())
        await scene.operator.ask(produce([log.place], batch(scene)))  # syncs the log
        await roll(scene)
        if step is not _upload:
            await scene.node.order("tier", "round", log.topic)
            await roll(scene)
            demand(await log.offset(scene, EARLIEST_LOCAL) >= 2 * TIMES * scene.size, "the records are still local")
        await step(scene, log)


async def _upload(scene: Scene, log: _Log) -> None:
    async with scene.measured():
        await scene.node.order("tier", "round", log.topic)
    demand(await log.offset(scene, LATEST_TIERED) >= 2 * TIMES * scene.size, "the records are not uploaded")


async def _read(scene: Scene, log: _Log) -> None:
    row = FetchPartition(**log.place, fetch_offset=TIMES * scene.size, max_bytes=50 << 20)
    request = Fetch(partitions=(row,), isolation_level=READ_COMMITTED, max_wait_ms=PATIENCE_MS)
    [link] = await scene.links("kafka", 1)
    responses = await scene.measure([(link, [request])])
    demand(all(values(responses, "records")) and values(responses, "first_offset"), "no aborted records were read")


async def _search(scene: Scene, log: _Log) -> None:
    [link] = await scene.links("kafka", 1)
    responses = await scene.measure([(link, [list_offsets([log.place], each) for each in (1, MAX_TIMESTAMP)])])
    demand(min(values(responses, "offset")) >= 0, "a search has found nothing")


async def _load_producers(scene: Scene, log: _Log) -> None:
    async with scene.measured():
        count = await scene.node.order("tier", "producers", log.topic)
    demand(count == scene.size, f"the chunk has {count} producers")


# A long manifest


def _write_history(directory: Path, chunks: int, now_ms: int) -> Head:
    """Chunks of one record, of which only the last is recent. No row reads a chunk, so its only object is empty."""

    def new(suffix: str, entries: list[formats.Entry], epochs: EpochHistory) -> formats.Entry:
        name = names.new_stem(1, getrandbits) + suffix
        (directory / name).write_bytes(formats.encode_manifest(name, formats.Manifest(entries, epochs)))
        return formats.summary(name, entries)

    directory.mkdir(parents=True)
    entries = []
    for offset in range(chunks):
        time_ms = now_ms if offset == chunks - 1 else 1
        (directory / (name := names.new_stem(1, getrandbits) + names.INDEX)).touch()
        entries.append(formats.Entry(name, offset, offset + 1, 100, time_ms, time_ms))
    pages = [
        new(names.PAGE, entries[at : at + PAGE_SEGMENTS], EpochHistory()) for at in range(0, chunks, PAGE_SEGMENTS)
    ]
    whole = new(names.MANIFEST, pages, EpochHistory([(0, 0)]))
    sizes = {"size_bytes": whole.size, "max_timestamp": whole.max_timestamp}
    return Head(generation=1, manifest=whole.name, end=chunks, start_epoch=0, last_epoch=0, **sizes)


async def _history(scene: Scene, log: _Log) -> Path:
    """Returns the folder of the log's objects."""
    await scene.operator.ask_all([produce([log.place], batch(scene, scene.size, 0))] * TIMES)
    [owner] = (scene.directory / OBJECTS).glob(f"*/{names.OWNER}")
    directory = owner.parent / names.TOPICS / log.place["topic_id"].hex() / "0"
    change = HeadChange(**log.place, leader_epoch=0, head=_write_history(directory, TIMES * scene.size, scene.now_ms()))
    await (await scene.as_node(1)).ask(AlterTiers(broker_id=1, changes=(change,)))

    async def is_committed() -> bool:
        return await log.offset(scene, LATEST_TIERED) + 1 == await log.offset(scene, LATEST)

    await until(is_committed)
    return directory


async def _sweep(scene: Scene) -> None:
    """Each sweep comes one grace period after the one before."""
    await scene.pass_days(1)
    await scene.node.order("tier", "sweep")


_MONTH = {"remote.storage.enable": "true", "retention.ms": str(30 * 86_400_000)}


async def _expire(scene: Scene) -> None:
    async with _tiered_log(scene, _MONTH) as log:
        await _history(scene, log)
        await _sweep(scene)  # with the pages in memory, retention never has to wait
        async with scene.measured():
            await scene.node.order("tier", "round", log.topic)
        demand(await log.offset(scene, EARLIEST) == TIMES * scene.size - 1, "the old chunks are not deleted")


async def _sweep_history(scene: Scene) -> None:
    async with _tiered_log(scene, _MONTH) as log:
        directory = await _history(scene, log)
        before = set(directory.iterdir())
        async with scene.measured():
            for _ in range(2):
                await _sweep(scene)
        demand(set(directory.iterdir()) == before, "the sweep has deleted objects that are in use")


async def _sweep_garbage(scene: Scene) -> None:
    async with _tiered_log(scene, _MONTH) as log:
        directory = await _history(scene, log)
    async with scene.measured():
        for _ in range(2):
            await _sweep(scene)
    demand(not any(directory.glob("*")), "objects of the deleted topic are left")


ROWS: list[Row] = [
    job("tiered aborts, upload", partial(_with_aborts, _upload), TaskKind.TIER_UPLOAD),
    job("tiered aborts, fetch", partial(_with_aborts, _read), TaskKind.TIER_DOWNLOAD),
    job("tiered aborts, searches by time", partial(_with_aborts, _search), TaskKind.TIER_DOWNLOAD),
    job("tiered aborts, producers of a new replica", partial(_with_aborts, _load_producers), TaskKind.TIER_DOWNLOAD),
    job("tiered history, retention", _expire, TaskKind.TIER_RETENTION),
    job("tiered history, sweep", _sweep_history, TaskKind.TIER_SWEEP),
    job("tiered history, sweep of garbage", _sweep_garbage, TaskKind.TIER_SWEEP),
]
