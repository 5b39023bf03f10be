"""Measures delayed delivery on three nodes with default settings: memory, lateness, a failover, a restart, and other writes."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import Awaitable, Callable, Iterator, Sequence
from itertools import pairwise
from pathlib import Path
from random import Random
from statistics import median
from typing import Final, NamedTuple

from benchmarks.figures import percentile
from benchmarks.nodes import NodeProcess, all_ready, bootstrap, cluster
from benchmarks.options import Options, positive_int
from benchmarks.schedules.clients import PATIENCE_S, Arrival, Writer, distant, mixed, now_ms, read, stream
from raftkafka.client import Admin, TopicPartition
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.schedules import schedule_of

TARGET: Final = TopicPartition("reminders", 0)
SCHEDULE: Final = TopicPartition(schedule_of(TARGET.topic), 0)
HEADING: Final = "| figure | result | target |\n|---|---|---|"
READING_MAX_S: Final = 1_800.0
_LEAD_S: Final = 2.0
"""How long before its time a record is written at the latest."""
_IDLE_SHARE: Final = 0.1
"""A node that uses less of a core has read its log."""


class Plan(NamedTuple):
    records: int
    per_s: int
    seconds: float
    runs: int
    parent: Path | None = None


class Line(NamedTuple):
    name: str
    value: float
    at_most: float | None = None
    at_least: float | None = None

    @property
    def is_met(self) -> bool:
        is_low_enough = self.at_most is None or self.value <= self.at_most
        return is_low_enough and (self.at_least is None or self.value >= self.at_least)

    def __str__(self) -> str:
        bounds = [
            f"{word} {it:g}" for word, it in (("at most", self.at_most), ("at least", self.at_least)) if it is not None
        ]
        value = f"{self.value:,.0f}" if self.value >= 100 else f"{self.value:.3g}"
        return f"| {self.name} | {value} | {''.join(bounds)}{'' if self.is_met else ': MISSED'} |"


def main(arguments: Sequence[str] | None = None) -> int:
    parser = Options("schedules", __doc__)
    parser.add_argument("--records", type=positive_int, default=1_000_000, help="that wait (default: a million)")
    parser.add_argument("--rate", type=positive_int, default=1_000, help="records due each second (default: 1000)")
    parser.add_seconds(30, "the deliveries before the failover, and again after it; a run of writes takes a sixth")
    parser.add_runs(5)
    given = parser.read(arguments)
    if given.seconds * given.rate < 10:
        parser.error("--seconds and --rate must give at least 10 records")
    print(HEADING, flush=True)
    is_met = True
    for line in measure(Plan(given.records, given.rate, given.seconds, given.runs, given.directory)):
        print(line, flush=True)
        is_met &= line.is_met
    return 0 if is_met else 1


def measure(plan: Plan) -> Iterator[Line]:
    with cluster(3, parent=plan.parent) as nodes:
        asyncio.run(all_ready(nodes))
        _create(nodes, TARGET.topic, leader=2)
        _create(nodes, SCHEDULE.topic, leader=1)
        yield from _deliveries(nodes, plan)
        yield from _restart(nodes, plan)
        yield from _other_writes(nodes, plan)


def _deliveries(nodes: list[NodeProcess], plan: Plan) -> Iterator[Line]:
    _rest(nodes)
    empty_mb = [each.resident_mb() for each in nodes]
    first_ms, count = _fill(nodes, plan)
    growth_mb: list[float] = []
    kill_ms = first_ms + 1000 * plan.seconds

    def kill_leader() -> None:
        growth_mb.extend(each.resident_mb() - before for each, before in zip(nodes, empty_mb, strict=True))
        leader.kill()

    leader = nodes[_leader(nodes) - 1]
    if now_ms() > first_ms:
        raise TimeoutError("the first records were due before all were written and read")
    arrivals = read(bootstrap(nodes), TARGET.topic, count, at_ms=kill_ms, act=kill_leader)
    yield Line("growth of the largest node's memory, MB", max(growth_mb), 100 if plan.records <= 1_000_000 else 200)
    yield from timing(arrivals, kill_ms)

    _until_waiting([each for each in nodes if each is not leader], plan.records)
    stored = _ask(nodes, lambda admin: admin.list_offsets({TARGET: LATEST}))[TARGET].offset
    arrived = len({each.number for each in arrivals})
    yield Line("records that are missing", count - arrived, 0)
    yield Line("records that are repeated", stored - arrived, 0)


def timing(arrivals: Sequence[Arrival], kill_ms: float) -> Iterator[Line]:
    """The lateness is that of the records which were due at least a second before the kill, however late they came."""
    last_ms = max(kill_ms - 1000, arrivals[0].due_ms)
    late_ms = sorted(each.seen_ms - each.due_ms for each in arrivals if each.due_ms <= last_ms)
    yield Line("lateness at the median, ms", percentile(late_ms, 0.5))
    yield Line("lateness at the 99th percentile, ms", percentile(late_ms, 0.99), 1_000)
    times_ms = [kill_ms, *[each.seen_ms for each in arrivals if each.seen_ms > kill_ms]]
    pause_ms = max((later - earlier for earlier, later in pairwise(times_ms)), default=1000 * PATIENCE_S)
    yield Line("pause after the leader is killed, s", pause_ms / 1000, 10)
    yield Line("records that are early", sum(each.seen_ms < each.due_ms for each in arrivals), 0)


def _fill(nodes: list[NodeProcess], plan: Plan) -> tuple[float, int]:
    """Write all records. Return the time at which the stream begins, and its length.

    The stream lies among the other records, so its times are chosen before these are written. A tenth shows how long that takes.
    """
    writer, random, sample = Writer(bootstrap(nodes), SCHEDULE.topic), Random(1), plan.records // 10
    began = time.monotonic()
    writer.schedule(distant(sample, random))
    _until_waiting(nodes, sample)
    sample_s, count = time.monotonic() - began, int(2 * plan.seconds * plan.per_s)
    # In a small sample, the requests take the time, and not the records.
    expected_s = sample_s * max(1, (plan.records - sample + count) / max(sample, 10_000))
    first_ms = now_ms() + 1000 * (2 * expected_s + 2 * _LEAD_S)
    writer.schedule(mixed(stream(first_ms, 2 * plan.seconds, plan.per_s), plan.records - sample, random))
    _until_waiting(nodes, plan.records + count, unless_after_ms=first_ms)
    return first_ms, count


def _restart(nodes: list[NodeProcess], plan: Plan) -> Iterator[Line]:
    for each in nodes:
        each.stop()
    began = time.monotonic()
    for each in nodes:
        each.start()
    asyncio.run(all_ready(nodes))
    yield Line("restart of all nodes until they are ready, s", time.monotonic() - began)
    _until_waiting(nodes, plan.records)
    yield Line("restart of all nodes until the leader has read its log, s", time.monotonic() - began)


def _other_writes(nodes: list[NodeProcess], plan: Plan) -> Iterator[Line]:
    """A second cluster has no schedule. Each of the two is idle during the other's turn."""
    seconds = plan.seconds / 6
    with cluster(3, parent=plan.parent) as plain:
        asyncio.run(all_ready(plain))

        def rate(of: list[NodeProcess], run: int) -> float:
            _create(of, topic := f"orders-{run}", leader=_leader(nodes))
            writer = Writer(bootstrap(of), topic)
            _rest([*nodes, *plain])
            if of is nodes:
                first_ms = now_ms() + 1000 * _LEAD_S
                Writer(bootstrap(of), SCHEDULE.topic).schedule(stream(first_ms, seconds + 1, plan.per_s))
                time.sleep(max(0, first_ms - now_ms()) / 1000)
            else:
                time.sleep(_LEAD_S)
            found = writer.rate(seconds)
            _until_waiting(nodes, plan.records)
            _ask(of, lambda admin: admin.delete_topics([topic]))
            return found

        turns = [(rate(plain, run), rate(nodes, run)) for run in range(plan.runs)]
    without, beside = map(median, zip(*turns, strict=True))
    yield Line("writes to another topic without a schedule, records/s", without)
    yield Line("writes to another topic beside the deliveries, records/s", beside)
    yield Line("their ratio, the median of the turns", median(it / plain for plain, it in turns), at_least=0.95)


def _ask[T](nodes: list[NodeProcess], call: Callable[[Admin], Awaitable[T]]) -> T:
    async def ask() -> T:
        async with Admin(bootstrap(nodes), default_api_timeout_ms=int(READING_MAX_S * 1000)) as admin:
            return await call(admin)

    return asyncio.run(ask())


def _leader(nodes: list[NodeProcess]) -> int:
    return _ask(nodes, lambda admin: admin.describe_topics([SCHEDULE.topic]))[0].partitions[0].leader_id


def _create(nodes: list[NodeProcess], topic: str, *, leader: int) -> None:
    replicas = tuple([(leader - 1 + at) % 3 + 1 for at in range(3)])
    new = NewTopic(name=topic, assignments=((0, replicas),))

    async def create(admin: Admin) -> None:
        await admin.create_topics([new])
        await admin.list_offsets({TopicPartition(topic, 0): LATEST})  # waits for the leader

    _ask(nodes, create)


def _until_waiting(nodes: list[NodeProcess], count: int, *, unless_after_ms: float = float("inf")) -> None:
    async def wait(admin: Admin) -> None:
        async with asyncio.timeout(READING_MAX_S):
            while now_ms() < unless_after_ms:
                if (await admin.describe_schedule([SCHEDULE], limit=0))[SCHEDULE].waiting == count:
                    return
                await asyncio.sleep(0.05)

    _ask(nodes, wait)


def _rest(nodes: list[NodeProcess]) -> None:
    """Wait until the nodes are idle. Only a leader tells whether it has read its log."""
    deadline = time.monotonic() + READING_MAX_S
    while time.monotonic() < deadline:
        before = [each.cpu_s() for each in nodes]
        time.sleep(0.5)
        if all(each.cpu_s() - used <= 0.5 * _IDLE_SHARE for each, used in zip(nodes, before, strict=True)):
            return
    raise TimeoutError("the nodes do not become idle")


if __name__ == "__main__":
    sys.exit(main())
