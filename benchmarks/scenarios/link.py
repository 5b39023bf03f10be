"""A link and MirrorMaker 2 copy the same backlogs from Apache Kafka. Also the longest turn with 1,000 mirrored partitions.

Each writes to a raftkafka node of its own. Both nodes have the same settings.
"""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import ExitStack
from itertools import count, cycle, islice
from statistics import median
from typing import Final, NamedTuple

from benchmarks import pages
from benchmarks.comparison import Run, quotient
from benchmarks.figures import Figure, rounded
from benchmarks.link import mirror_maker, turns
from benchmarks.link.copies import Backlog, Copier, Link, Logs, Workload
from benchmarks.load.brokers import Brokers, apache_kafka, raftkafka
from benchmarks.load.control import Control
from benchmarks.load.workloads import Variant
from benchmarks.processes import compilers_first, peak_resident_mb, reset_peak
from benchmarks.scenarios.plan import Plan
from benchmarks.stalls.scene import SIZE_MIN
from benchmarks.stalls.table import TURN_MAX_MS
from benchmarks.table import shown
from benchmarks.warming import warm

WORKLOADS: Final = {
    "100 B records, 16 kB batches": Workload(records=150, record_bytes=100, codec="none", batches=9_000),
    "1 kB records, 16 kB batches": Workload(records=16, record_bytes=1_000, codec="none", batches=24_000),
    "1 kB records, lz4": Workload(records=64, record_bytes=1_000, codec="lz4", batches=6_000),
    "100 B records, one in a batch": Workload(records=1, record_bytes=100, codec="none", batches=600_000),
}
SPEED_TARGET: Final = 2.0
MEMORY_TARGET: Final = 0.2
NAMES: Final = ("ours", "mirror_maker")
OURS, THEIRS = range(2)

_DELETES_FOR_GOOD: Final = {"log.segment.delete.delay.ms": "0", "auto.create.topics.enable": "false"}
"""The files of a finished round must not be written to disk during a later one, nor its topic be created again."""


class Round(NamedTuple):
    """`runs` are by OURS and THEIRS."""

    megabytes: float
    runs: Mapping[int, Run]


async def run(plan: Plan) -> list[Figure]:
    if mirror_maker.MISSING is not None:
        raise SystemExit(f"the scenario `link` {mirror_maker.MISSING}")
    with apache_kafka(1, plan.directory, _DELETES_FOR_GOOD) as kafka:
        source = kafka.for_variant(Variant())
        figures = await asyncio.to_thread(lambda: list(_copies(plan, source)))
        return figures + [each async for each in _turns(plan, source.ports[0])]


async def _turns(plan: Plan, port: int) -> AsyncIterator[Figure]:
    """Each phase runs once, whatever `plan.runs` is."""
    partitions, groups = max(SIZE_MIN, plan.number(turns.PARTITIONS)), plan.number(turns.GROUPS)
    for is_wide, layout in ((True, f"one topic of {partitions:,} partitions"), (False, f"{partitions:,} topics")):
        async for result in turns.phases(port, plan.directory, partitions=partitions, groups=groups, is_wide=is_wide):
            name = f"link: {layout}, {result.name}: longest turn"
            if "turn" in result.misses:
                print(name, result.profile(), sep="\n", file=sys.stderr)
            remarks = {each: rounded(result.whole[each]) for each in ("total_ms", "memory_mb")}
            yield Figure(
                name=name,
                unit="ms",
                runs=[result.whole["turn_ms"]],
                target=TURN_MAX_MS,
                lower_is_better=True,
                remarks=remarks,
            )


def _copies(plan: Plan, source: Brokers) -> Iterator[Figure]:
    with ExitStack() as stack:
        contest = _Contest(plan, source, stack)
        for name, workload in WORKLOADS.items():
            yield from map(shown, contest.compare(f"link: {name}", workload))


class _Contest:
    """The link and MirrorMaker, each with its node. Pairs are in the order of NAMES."""

    def __init__(self, plan: Plan, source: Brokers, stack: ExitStack) -> None:
        self._plan = plan
        self._source = source
        self._nodes = [stack.enter_context(raftkafka(Variant(), plan.directory, _DELETES_FOR_GOOD)) for _ in NAMES]
        self._control, *self._controls = [
            stack.enter_context(Control(each.ports, None)) for each in (source, *self._nodes)
        ]
        self._idle_mb = self._nodes[OURS].resident_mb()
        self._link = Link(self._nodes[OURS], source.ports[0])
        theirs = mirror_maker.mirror_maker(plan.directory, source.ports[0], self._nodes[THEIRS].ports[0])
        self._copiers: Sequence[Copier] = self._link, stack.enter_context(theirs)
        self._topics = (f"backlog-{number}" for number in count())

    def compare(self, title: str, workload: Workload) -> Iterator[Figure]:
        """Only MirrorMaker and the source need a warm-up."""
        with compilers_first([self._copiers[THEIRS].pid]):
            warm_up = warm(
                lambda: self._play(workload, [THEIRS]).runs[THEIRS].compiler_cores,
                now=time.monotonic,
                time_max_s=self._plan.warm_up_s,
            )
        for copier in self._copiers:
            reset_peak(copier.pid)
        orders = islice(cycle([(OURS, THEIRS), (THEIRS, OURS)]), self._plan.runs)
        speed = speed_of(title, [self._play(workload, order) for order in orders])
        speed.remarks |= {"warm_up_runs": warm_up.runs, "settled": warm_up.settled}
        yield speed
        peaks = [[peak_resident_mb(each.pid)] for each in self._copiers]
        memory = quotient(f"{title}, peak memory", "MB", peaks, target=MEMORY_TARGET, lower_is_better=True, names=NAMES)
        growth_mb = peaks[OURS][0] - self._idle_mb
        memory.remarks |= {"idle_node": rounded(self._idle_mb), "growth_of_the_node": rounded(growth_mb)}
        yield memory

    def _play(self, workload: Workload, order: Sequence[int]) -> Round:
        topic = next(self._topics)
        backlog = Backlog(self._source, self._control, topic, workload)
        targets = {at: Logs(self._nodes[at], self._controls[at], topic) for at in order}
        # With a few records, each side finds the new topic and starts its tasks before it is timed.
        backlog.fill(1)
        for at in order:
            backlog.copy(self._copiers[at], targets[at])
        megabytes, runs = backlog.fill(self._plan.number(workload.batches)), {}
        for at in order:
            pages.prepare(self._plan.directory, int(megabytes * 1e6))
            runs[at] = backlog.copy(self._copiers[at], targets[at])
            if at == OURS:
                backlog.check_batches(targets[at])
                self._link.delete()
            else:
                targets[at].delete()
        backlog.logs.delete()
        return Round(megabytes, runs)


def speed_of(title: str, rounds: Sequence[Round]) -> Figure:
    """`worst_ratio` sets the link's slowest round against MirrorMaker's fastest."""
    rates = [[each.megabytes / each.runs[at].result for each in rounds] for at in (OURS, THEIRS)]
    figure = quotient(title, "MB/s", rates, target=SPEED_TARGET, names=NAMES)
    cores = [round(median(each.runs[at].cpu_s / each.runs[at].result for each in rounds), 2) for at in (OURS, THEIRS)]
    figure.remarks |= {
        "worst_ratio": rounded(min(rates[OURS]) / max(rates[THEIRS])),
        "backlog_mb": rounded(median(each.megabytes for each in rounds)),
        "broker_cores": dict(zip(NAMES, cores, strict=True)),
    }
    return figure
