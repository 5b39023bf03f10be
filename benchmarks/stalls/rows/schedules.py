"""Delayed delivery: a schedule with many partitions, and one with very many records."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from random import Random
from typing import Any, Final, NamedTuple

from benchmarks.stalls.contents import (
    CLEAR,
    FILL,
    adopt_topics,
    batch,
    create_topics,
    delete_topics,
    offsets_at,
    once_loaded,
    produce,
)
from benchmarks.stalls.links import demand
from benchmarks.stalls.row import Row, in_protocols, job
from benchmarks.stalls.rows.http import call, request
from benchmarks.stalls.rows.records import values
from benchmarks.stalls.scene import Scene, until
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.api.schedules import (
    LISTED_MAX,
    CancelScheduled,
    DeliverScheduled,
    DescribeSchedules,
    SchedulePartition,
)
from raftkafka.model.schedules import DUE_HEADER, TARGET_CONFIG
from raftkafka.record.build import encode_records

DEEP_BATCHES: Final = 20
"""Each has as many records as the scene's size."""
WIDE_RECORDS: Final = 100
"""In each partition of the wide schedule, which has as many partitions as the scene has connections."""
_YEAR_MS: Final = 365 * 86_400_000


class Pair(NamedTuple):
    name: str
    schedule: list[dict[str, Any]]
    target: list[dict[str, Any]]


@asynccontextmanager
async def _pair(scene: Scene, partitions: int = 1) -> AsyncIterator[Pair]:
    target, name = scene.fresh("starget"), scene.fresh("schedule")
    await scene.operator.ask_all(
        [create_topics({target: 1}), create_topics({name: partitions}, (TARGET_CONFIG, target))]
    )
    yield Pair(name, await adopt_topics(scene, {name: partitions}), await adopt_topics(scene, {target: 1}))
    await scene.operator.ask(delete_topics([name, target]))


def _records(scene: Scene, count: int, *, are_due: bool = False) -> memoryview:
    """Their times are spread over a year, which ends now or begins in a year."""
    random, now_ms = Random(count), scene.now_ms()
    first_ms = now_ms + (-_YEAR_MS if are_due else _YEAR_MS)
    times_ms = [first_ms + random.randrange(_YEAR_MS) for _ in range(count)]
    return memoryview(encode_records([(None, b"v", now_ms, ((DUE_HEADER, b"%d" % each),)) for each in times_ms]))


def _description(pair: Pair, limit: int = 0) -> DescribeSchedules:
    return DescribeSchedules(partitions=tuple([SchedulePartition(**each) for each in pair.schedule]), limit=limit)


async def _waiting(scene: Scene, pair: Pair) -> int:
    return sum(values(await once_loaded(scene, [_description(pair)]), "waiting"))


async def _has_waiting(scene: Scene, pair: Pair, count: int) -> bool:
    return await _waiting(scene, pair) == count


async def _fill(scene: Scene, pair: Pair, records: int, batches: int = 1) -> None:
    await scene.operator.ask_all([produce(pair.schedule, _records(scene, records))] * batches)
    await until(partial(_has_waiting, scene, pair, len(pair.schedule) * records * batches))


async def _describe(scene: Scene, protocol: str) -> None:
    async with _pair(scene, scene.crowd) as pair:
        await _fill(scene, pair, WIDE_RECORDS)
        [link] = await scene.links(protocol, 1)
        told = await scene.measure([(link, [_description(pair, LISTED_MAX)])])
    demand(len(values(told, "due_ms")) >= scene.size, "the description lacks records")


async def _show(scene: Scene, route: str) -> None:
    async with _pair(scene, scene.crowd) as pair:
        await _fill(scene, pair, WIDE_RECORDS)
        await request(scene, f"/api/v1/topics/{pair.name}")  # the first request imports the console
        demand(b'"due_ms"' in await call(scene, f"/api/v1/topics/{pair.name}/{route}"), "no record is shown")


async def _cancel(scene: Scene, protocol: str) -> None:
    """Each cancellation reads the large batch that has its record."""
    async with _pair(scene) as pair:
        await _fill(scene, pair, scene.size, DEEP_BATCHES)
        [link] = await scene.links(protocol, 1)
        offsets = range(0, scene.size * DEEP_BATCHES, scene.size)
        await scene.measure([(link, [CancelScheduled(**pair.schedule[0], offset=each) for each in offsets])])
        demand(await _waiting(scene, pair) == (scene.size - 1) * DEEP_BATCHES, "the records still wait")


async def _receive(scene: Scene, protocol: str) -> None:
    """The target does not know the producer, so it searches a log of many small batches."""
    async with _pair(scene) as pair:
        await scene.operator.ask_all([produce(pair.target, batch(scene))] * scene.size)
        records = bytes(batch(scene, 1_000, producer_id=1 << 40, producer_epoch=0, base_sequence=0))
        sent = DeliverScheduled(broker_id=1, **pair.target[0], since=0, records=records)
        await scene.measure([(await scene.as_node(1), [sent])])
        demand(await offsets_at(scene, LATEST, pair.target) == [scene.size + 1_000], "the batch is not appended")


async def _read(scene: Scene) -> None:
    async with _pair(scene) as pair:
        written = [produce(pair.schedule, _records(scene, scene.size))] * DEEP_BATCHES
        done = partial(_has_waiting, scene, pair, scene.size * DEEP_BATCHES)
        await scene.measure([(scene.operator, written)], done=done)


async def _deliver(scene: Scene) -> None:
    """Records of several batches are due at once. A second node runs, so that the leader compares clocks."""
    async with _pair(scene) as pair:
        await FILL["second"](scene)  # only now, so that it leads none of the partitions

        async def have_arrived() -> bool:
            return await offsets_at(scene, LATEST, pair.target) == [4 * scene.size]

        written = [produce(pair.schedule, _records(scene, scene.size, are_due=True))] * 4
        await scene.measure([(scene.operator, written)], done=have_arrived)
        await CLEAR["second"](scene)


ROWS = [
    *in_protocols(DescribeSchedules, _describe),
    *in_protocols(CancelScheduled, _cancel),
    *in_protocols(DeliverScheduled, _receive),
    Row("http GET /topics/{topic}/schedules", partial(_show, route="schedules")),
    Row("http GET /topics/{topic}/scheduled", partial(_show, route="scheduled?limit=1000")),
    job(TaskKind.SCHEDULE_REPLAY, _read),
    job(TaskKind.SCHEDULE_DELIVERY, _deliver, TaskKind.SCHEDULE_DELIVERY, TaskKind.CLOCK_COMPARISON, needs=("wide",)),
]
