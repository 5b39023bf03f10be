"""Warms the JVMs for each workload, lets both clusters take turns, and sums up the ratios."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from functools import partial
from typing import Final

from benchmarks.comparison import BROKERS
from benchmarks.defaults.turns import Side, both_sides, figure_of, take_turns
from benchmarks.everyday.clients import Client, started, with_figures
from benchmarks.everyday.workloads import P50, WORKLOADS, Following, Workload, create_topics
from benchmarks.figures import Figure
from benchmarks.load.workloads import Variant
from benchmarks.processes import compilers_first
from benchmarks.scenarios.plan import Plan
from benchmarks.warming import WarmUp, warm

_WARMING_FACTOR: Final = 4
"""At a workload's own rate, a JVM compiles so slowly that its compilers look idle long before they have finished."""


def compared(plan: Plan, client_name: str, nodes: int) -> Iterator[Figure]:
    """The ratios of raftkafka to Apache Kafka for the workloads in `plan.shapes`."""
    with started(client_name, plan.directory) as client, both_sides(Variant(replicas=nodes), plan) as sides:
        for side in sides:
            create_topics(side)
        for name in plan.shapes:
            workload = WORKLOADS[name]
            warm_up = _warm_up(plan, client, workload, sides)
            turns = take_turns(plan, sides, [partial(client.run, workload, side.brokers) for side in sides])
            runs = [[with_figures(run, workload) for run in side] for side in turns]
            for measure in workload.measures:
                yield figure_of(f"{name} {measure.label}", measure.unit, measure.field, runs, warm_up)


def _warm_up(plan: Plan, client: Client, workload: Workload, sides: Sequence[Side]) -> WarmUp:
    if isinstance(workload, Following):
        workload = workload._replace(records_per_s=_WARMING_FACTOR * workload.records_per_s)

    def against(side: Side, jvms: Sequence[int]) -> WarmUp:
        run = partial(client.run, workload, side.brokers, plan.seconds)
        with compilers_first(jvms):
            return warm(lambda: run().compiler_cores, now=time.monotonic, time_max_s=plan.warm_up_s * len(jvms))

    ours, kafka = sides
    warm_ups = [against(kafka, [*kafka.brokers.pids, *client.jvms])]
    if client.jvms:
        # Other responses lead the client into code that it has not compiled yet.
        warm_ups.append(against(ours, client.jvms))
    return WarmUp(sum(each.runs for each in warm_ups), settled=all(each.settled for each in warm_ups))


def summary(figures: Sequence[Figure]) -> str:
    """The worst and the best ratio, and the growth of p50 with the partitions if both workloads have run."""
    ranked = sorted(figures, key=lambda each: 1 / each.median if each.lower_is_better else each.median)
    lines = [f"worst ratio: {_described(ranked[0])}", f"best ratio: {_described(ranked[-1])}"]
    remarks = {each.name: each.remarks for each in figures}
    few, many = (remarks.get(f"{count}-partitions {P50.label}") for count in (99, 999))
    if few and many:
        ours, kafka = (many[broker] / few[broker] for broker in BROKERS)
        lines.append(f"p50 with 999 partitions over p50 with 99: raftkafka {ours:.2f}, Apache Kafka {kafka:.2f}")
    return "\n".join(lines)


def _described(figure: Figure) -> str:
    return f"{figure.median:.2f} for {figure.name} ({'lower' if figure.lower_is_better else 'higher'} is better)"
