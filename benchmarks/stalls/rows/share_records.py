"""The leader of share-partitions: sessions of all partitions, of all clients and of many ranges, and what follows them."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from typing import Any, Final, NamedTuple

from benchmarks.stalls.contents import adopt_topics, batch, create_topics, delete_topics, once_loaded, produce
from benchmarks.stalls.links import demand
from benchmarks.stalls.row import in_protocols, job
from benchmarks.stalls.rows.records import delete_records, values
from benchmarks.stalls.scene import LOGIN, PATIENCE_MS, Scene, until
from benchmarks.stalls.workers import BEYOND_LOCKS_S, UPKEEP, Held, Worker, acknowledgements, acquired, share_group
from raftkafka.model.api.share_fetch import RECORD_LIMIT, ShareAcknowledge, ShareFetch, SharePartitionRow
from raftkafka.model.api.share_groups import DescribeShareGroupOffsets, ShareOffsetsGroup
from raftkafka.model.api.share_state import DescribeSharePartitions, RecordState, SharePlace
from raftkafka.model.errors import ErrorCode

ACCEPT, RELEASE, REJECT, RENEW = b"\1", b"\2", b"\3", b"\4"
DEEP_PARTITIONS: Final = 8
LOCKS_MAX: Final = 10_000
"""The largest `share.partition.max.record.locks`."""
_LETTERS: Final = "dlq.stalls"
_WITH_LETTERS: Final = (
    ("errors.deadletterqueue.topic.name", _LETTERS),
    ("errors.deadletterqueue.copy.record.enable", "true"),
)


class Queue(NamedTuple):
    """`records` is the least number that a worker can hold."""

    group: str
    partitions: list[dict[str, Any]]
    records: int


@asynccontextmanager
async def _all_partitions(scene: Scene, *configs: tuple[str, str]) -> AsyncIterator[Queue]:
    async with share_group(scene, scene.topics, *configs) as group:
        yield Queue(group, scene.partitions(), scene.size)


@asynccontextmanager
async def _deep(scene: Scene, *configs: tuple[str, str], count: int = DEEP_PARTITIONS) -> AsyncIterator[Queue]:
    """A few partitions, each with as many records as may be locked."""
    topic, depth = {scene.fresh("slog"): count}, min(scene.size, LOCKS_MAX)
    await scene.operator.ask(create_topics(topic))
    partitions = await adopt_topics(scene, topic)
    await scene.operator.ask_all([produce(partitions, batch(scene, depth // 10, 10))] * 10)
    async with share_group(scene, topic, *configs) as group:
        yield Queue(group, partitions, count * (depth // 10 * 10))
    await scene.operator.ask(delete_topics(topic))


@asynccontextmanager
async def _holding(scene: Scene, queue: Queue, protocol: str = "kafka") -> AsyncIterator[tuple[Worker, Held]]:
    worker = Worker((await scene.links(protocol, 1))[0], queue.group)
    yield worker, await worker.take(queue.partitions, queue.records)
    await worker.link.ask(worker.close())


def _in_turns(held: Held, types: bytes) -> tuple[SharePartitionRow, ...]:
    """A range for each record, with these types in turns."""
    single = [(topic_id, index, at, at) for topic_id, index, first, last in held for at in range(first, last + 1)]
    return acknowledgements(single, lambda offset: bytes([types[offset % len(types)]]))


async def unfinished(scene: Scene, queue: Queue) -> list[int]:
    """The state of each unfinished range. A busy leader may have to be asked again."""
    busy = ErrorCode.COORDINATOR_NOT_AVAILABLE

    async def described() -> Any:
        told = await scene.operator.ask(_description(queue), allowed=[ErrorCode.MESSAGE_TOO_LARGE, busy])
        return busy not in values(told, "error_code") and told

    return values(await until(described), "state")


def _description(queue: Queue) -> DescribeSharePartitions:
    return DescribeSharePartitions(
        group_id=queue.group, partitions=tuple([SharePlace(**at) for at in queue.partitions])
    )


# Fetches


async def _fetch(scene: Scene, protocol: str) -> None:
    """A session opens, takes the records of all partitions, accepts them in a fetch that waits, and closes."""
    async with _all_partitions(scene) as queue, scene.measured(), _holding(scene, queue, protocol) as (worker, held):
        told = await worker.link.ask(worker.fetch(rows=_in_turns(held, ACCEPT)))
    demand(not any(values(told, "acknowledge_error_code")), "an acknowledgement has failed")


async def _fetch_again(scene: Scene, protocol: str) -> None:
    """Every second record comes again."""
    async with _deep(scene) as queue, _holding(scene, queue, protocol) as (worker, held):
        await worker.link.ask(worker.acknowledge(_in_turns(held, ACCEPT + RELEASE)))
        async with scene.measured():
            ranges = 0
            while ranges < queue.records // 2:
                ranges += len(acquired(await worker.link.ask(worker.fetch())))


async def _all_wait(scene: Scene, protocol: str) -> None:
    """All clients wait on one partition, until a batch brings a record for each. Then all connections close."""
    async with _deep(scene, count=1) as queue:
        async with _holding(scene, queue) as (worker, held):
            await worker.link.ask(worker.acknowledge(_in_turns(held, ACCEPT)))
        links = await scene.links(protocol, scene.crowd)
        workers = [Worker(link, queue.group, f"w{at}") for at, link in enumerate(links)]
        one = {"max_records": 1, "acquire_mode": RECORD_LIMIT, "max_wait_ms": PATIENCE_MS}

        async def take_one(worker: Worker) -> Held:
            return await until(lambda: _acquired(worker, worker.fetch(queue.partitions, **one)))

        async with scene.measured():
            waiting = asyncio.gather(*map(take_one, workers))
            await scene.settle()
            await scene.operator.ask(produce(queue.partitions, batch(scene, len(workers))))
            taken = await waiting
            scene.close_links()
        demand(len({tuple(each) for each in taken}) == len(workers), "two workers hold one record")


async def _acquired(worker: Worker, request: ShareFetch) -> Held:
    return acquired(await worker.link.ask(request))


async def _connection_ends(scene: Scene, protocol: str) -> None:
    async with _all_partitions(scene) as queue:
        await (link := await scene.connect(protocol)).log_in(LOGIN)
        await Worker(link, queue.group).take(queue.partitions)
        async with scene.measured():
            link.close()
        demand(set(await unfinished(scene, queue)) == {RecordState.AVAILABLE}, "the records are not released")


# Acknowledgements


async def _acknowledge(scene: Scene, protocol: str, queue_of: Any = _all_partitions, types: bytes = ACCEPT) -> None:
    async with queue_of(scene) as queue, _holding(scene, queue, protocol) as (worker, held):
        request = worker.acknowledge(_in_turns(held, types), is_renew_ack=RENEW in types)
        await scene.measure([(worker.link, [request])])


async def _oversized(scene: Scene, protocol: str) -> None:
    """A type for each of 50 million offsets at the whole size, of which the member holds a few."""
    count = 5_000 * scene.size
    async with _deep(scene, count=1) as queue, _holding(scene, queue, protocol) as (worker, held):
        rows = acknowledgements([(*held[0][:2], 0, count - 1)], lambda _: (ACCEPT + RELEASE) * (count // 2))
        told = await scene.measure([(worker.link, [worker.acknowledge(rows)])], [ErrorCode.INVALID_REQUEST])
    demand(ErrorCode.INVALID_REQUEST in values(told, "error_code"), "the range is not refused")


async def _describe(scene: Scene, protocol: str, queue_of: Any = _all_partitions) -> None:
    async with queue_of(scene) as queue, _holding(scene, queue, protocol) as (worker, held):
        await worker.link.ask(worker.acknowledge(_in_turns(held, RENEW + RELEASE), is_renew_ack=True))
        told = await scene.measure([(worker.link, [_description(queue)])], [ErrorCode.MESSAGE_TOO_LARGE])
    demand(len(values(told, "state")) >= scene.size, "the description lacks ranges")


# Jobs


async def _locks_end(scene: Scene, queue_of: Any = _all_partitions) -> None:
    async with queue_of(scene) as queue, _holding(scene, queue) as (worker, held):
        if queue_of is _deep:
            await worker.link.ask(worker.acknowledge(_in_turns(held, RENEW + ACCEPT), is_renew_ack=True))
        async with scene.measured():
            await scene.node.order("shift_shares", BEYOND_LOCKS_S)
        demand(set(await unfinished(scene, queue)) == {RecordState.AVAILABLE}, "some locks have not ended")


async def _letters(scene: Scene, queue_of: Any = _all_partitions, types: bytes = REJECT) -> None:
    """The worker rejects all that it holds, in one request."""
    await scene.operator.ask(create_topics({_LETTERS: 1}, ("errors.deadletterqueue.group.enable", "true")))
    await adopt_topics(scene, {_LETTERS: 1})
    async with queue_of(scene, *_WITH_LETTERS) as queue, _holding(scene, queue) as (worker, held):

        async def is_done() -> bool:
            return not await unfinished(scene, queue)

        await scene.measure([(worker.link, [worker.acknowledge(_in_turns(held, types))])], done=is_done)
    await scene.operator.ask(delete_topics([_LETTERS]))


async def _upkeep(scene: Scene) -> None:
    """It reads the age of a waiting record in every partition, counts the records as expired, and drops the states."""
    async with _all_partitions(scene) as queue:
        async with _holding(scene, queue):
            pass
        await scene.rest()

        async def is_dropped() -> bool:
            await scene.node.order("shift_shares", BEYOND_LOCKS_S)
            await scene.node.order("duty", UPKEEP)
            return not await scene.node.order("share_partitions")

        async with scene.measured():
            demand(not await is_dropped(), "share-partitions with waiting records have left memory")
            await scene.operator.ask(delete_records(scene))
            await until(is_dropped)


async def _restart(scene: Scene) -> None:
    """One group has a state in every partition, and another has a range for every second record."""
    async with _all_partitions(scene) as broad, _deep(scene) as deep:
        for queue in (broad, deep):
            async with _holding(scene, queue) as (worker, held):
                await worker.link.ask(worker.acknowledge(_in_turns(held, RELEASE + ACCEPT)))
        asked = DescribeShareGroupOffsets(groups=tuple([ShareOffsetsGroup(group_id=at.group) for at in (broad, deep)]))
        before = values(await scene.operator.ask(asked), "start_offset")
        scene.disconnect()
        scene.node.kill()
        async with scene.measured():
            await scene.start()
            after = values(await once_loaded(scene, [asked]), "start_offset")
            await adopt_topics(scene, scene.topics)
            ranges = values(await once_loaded(scene, [_description(deep)]), "state")
        demand(after == before and len(ranges) == deep.records // 2, "the states are not loaded as they were")


_STATES: Final = "the states of share groups"
ROWS = [
    *in_protocols(ShareFetch, _fetch),
    *in_protocols(ShareFetch, _fetch_again, "many ranges"),
    *in_protocols(ShareFetch, _all_wait, "all clients"),
    *in_protocols(ShareFetch, _connection_ends, "the connection ends", only="kafka"),
    *in_protocols(ShareAcknowledge, _acknowledge),
    *in_protocols(
        ShareAcknowledge, partial(_acknowledge, queue_of=_deep, types=ACCEPT + RELEASE + RENEW), "many ranges"
    ),
    *in_protocols(ShareAcknowledge, _oversized, "50 million types", only="kafka"),
    *in_protocols(DescribeSharePartitions, _describe),
    *in_protocols(DescribeSharePartitions, partial(_describe, queue_of=_deep), "many ranges"),
    job("locks end in all partitions", _locks_end, _STATES),
    job("locks end in many ranges", partial(_locks_end, queue_of=_deep), _STATES),
    job("dead letters", _letters),
    job("dead letters of many ranges", partial(_letters, queue_of=_deep, types=REJECT + ACCEPT), "dead letters"),
    job(UPKEEP, _upkeep, spends=("records",)),
    job("start with large share groups", _restart),
]
