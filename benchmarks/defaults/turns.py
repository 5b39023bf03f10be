"""Starts both clusters, warms them for each workload, and lets them take turns."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from statistics import median
from typing import Final, NamedTuple

from benchmarks.comparison import BROKERS, quotient
from benchmarks.figures import Figure
from benchmarks.load.brokers import Brokers, apache_kafka, raftkafka
from benchmarks.load.control import Control
from benchmarks.load.generator import Load
from benchmarks.load.workloads import Shape, Variant, shape_of
from benchmarks.processes import compilers_first
from benchmarks.scenarios.plan import Plan
from benchmarks.service import RECORDS_PER_S, service_on
from benchmarks.warming import WarmUp, warm

VARIANTS: Final = {"plain": Variant(), "secured": Variant(tls=True, logins=True, codec="lz4")}
SHAPES: Final = {
    "single": Shape(partitions=36, connections=63, in_flight=1, per_request=1, records=1, record_bytes=100),
    "wide": Shape(partitions=300, connections=9, in_flight=2, per_request=50, records=5, record_bytes=100),
    "16k": Shape(partitions=36, connections=9, in_flight=5, per_request=1, records=16, record_bytes=1_000),
}
"""Three nodes can share these partitions and connections equally."""
SERVICE: Final = "service"
WORKLOADS: Final = ("single", "wide", SERVICE, "16k")
"""The workload that writes the most comes last, because the disk may stay slow after it."""
_SERVICE_PARTITIONS: Final = 99
_WARMING_RECORDS_PER_S: Final = 4 * RECORDS_PER_S
"""At the service's own rate, a JVM compiles so slowly that its compilers look idle long before they have finished."""
_FIRST_TURN_S: Final = 0.5


class Side(NamedTuple):
    """A running cluster."""

    brokers: Brokers
    control: Control


def compared(plan: Plan, variant_name: str, nodes: int) -> Iterator[Figure]:
    """The ratios of raftkafka to Apache Kafka for the workloads in `plan.shapes`."""
    variant = VARIANTS[variant_name]._replace(replicas=nodes)
    with both_sides(variant, plan) as sides:
        for workload in plan.shapes:
            name = f"{variant_name}, {'1 node' if nodes == 1 else f'{nodes} nodes'}: {workload}"
            if workload == SERVICE:
                yield from _service(plan, name, sides)
            else:
                yield _produce(plan, name, sides, SHAPES.get(workload) or shape_of(workload), variant.codec)


@contextmanager
def both_sides(variant: Variant, plan: Plan) -> Iterator[list[Side]]:
    """raftkafka and then Apache Kafka, each with its default settings and a node for each of the variant's replicas."""
    nodes, directory = variant.replicas, plan.directory
    settings = _kafkas_defaults(nodes) | ({"log.flush.interval.messages": "1"} if plan.kafka_syncs else {})
    with ExitStack() as stack:
        kafka = stack.enter_context(apache_kafka(nodes, directory, settings, logins=variant.logins))
        ours = stack.enter_context(raftkafka(variant._replace(syncs=True), directory, {}))
        yield [
            Side(brokers, stack.enter_context(Control(brokers.ports, brokers.authority)))
            for brokers in (ours, kafka.for_variant(variant))
        ]


def _kafkas_defaults(nodes: int) -> dict[str, str]:
    """The tests' broker has other values for these settings."""
    return {
        "log.cleaner.backoff.ms": "15000",
        "log.initial.task.delay.ms": "30000",
        "offsets.topic.replication.factor": str(min(nodes, 3)),
        "transaction.state.log.num.partitions": "50",
        "transaction.state.log.replication.factor": str(min(nodes, 3)),
        "transaction.state.log.min.isr": str(min(nodes, 2)),
    }


def _produce(plan: Plan, name: str, sides: Sequence[Side], shape: Shape, codec: str) -> Figure:
    ours, theirs = loads = [Load(*side, shape, codec) for side in sides]
    warm_up = theirs.warm_up(plan.seconds, 0, time_max_s=plan.warm_up_s)
    samples = take_turns(plan, sides, [ours.produce, theirs.produce])
    for load in loads:
        load.delete_topic()
    field, unit = ("requests_per_s", "requests/s") if shape.counts_requests else ("megabytes_per_s", "MB/s")
    return figure_of(name, unit, field, samples, warm_up)


def _service(plan: Plan, name: str, sides: Sequence[Side]) -> list[Figure]:
    with service_on(*sides[0], _SERVICE_PARTITIONS) as ours, service_on(*sides[1], _SERVICE_PARTITIONS) as theirs:
        jvms, busy_run = sides[1].brokers.pids, partial(theirs.run, plan.seconds, _WARMING_RECORDS_PER_S)
        with compilers_first(jvms):
            warm_up = warm(lambda: busy_run().compiler_cores, now=time.monotonic, time_max_s=plan.warm_up_s * len(jvms))
        delays = take_turns(plan, sides, [ours.run, theirs.run])
    return [figure_of(f"{name} {rank}", "ms", f"{rank}_ms", delays, warm_up) for rank in ("p50", "p99")]


def take_turns[T](plan: Plan, sides: Sequence[Side], plays: Sequence[Callable[[float], T]]) -> list[list[T]]:
    """The results of each side. A short first turn creates the files, and does not count."""

    def turn(play: Callable[[float], T], seconds: float) -> T:
        # Otherwise raftkafka's syncs would wait for the bytes that Kafka has left in the page cache.
        os.sync()
        for side in sides:
            side.brokers.wait_until_idle()
        return play(seconds)

    lengths_s = (min(_FIRST_TURN_S, plan.seconds), *[plan.seconds] * plan.runs)
    turns = [[turn(play, seconds) for play in plays] for seconds in lengths_s]
    return [list(side) for side in zip(*turns[1:], strict=True)]


def figure_of(name: str, unit: str, field: str, sides: Sequence[Sequence[object]], warm_up: WarmUp) -> Figure:
    """The ratio of one field of the turns, which also have `broker_cores` and `client_cores`."""

    def column(field: str) -> list[list[float]]:
        return [[getattr(turn, field) for turn in side] for side in sides]

    figure = quotient(name, unit, column(field), target=None, lower_is_better=not unit.endswith("/s"))
    for cores in ("broker_cores", "client_cores"):
        figure.remarks[cores] = dict(zip(BROKERS, map(median, column(cores)), strict=True))
    figure.remarks["settled"] = warm_up.settled
    return figure
