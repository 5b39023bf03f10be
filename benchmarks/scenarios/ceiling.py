"""The most that raftkafka and Apache Kafka can take and serve, measured in turns with the load generator.

Each figure is the ratio of raftkafka to Apache Kafka. Its remarks hold both rates, the cores that the brokers and the
client used, and raftkafka's share of the machine's limit.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from itertools import groupby
from statistics import median
from typing import Final

from benchmarks.comparison import BROKERS, quotient
from benchmarks.figures import Figure, rounded
from benchmarks.load.brokers import Brokers, KafkaCluster, apache_kafka, raftkafka
from benchmarks.load.control import Control
from benchmarks.load.generator import Load, Sample
from benchmarks.load.workloads import VARIANTS, Shape, Variant, shape_of
from benchmarks.scenarios.plan import Plan
from benchmarks.table import shown
from benchmarks.warming import WarmUp

PLAIN_TARGETS: Final = {
    "produce": {"single": 2.0, "wide": 1.0, "16k": 2.0, "512k": 2.0},
    "fetch": {"single": 0.8, "wide": 0.9, "16k": 1.0, "512k": 1.0},
}
VARIANT_TARGETS: Final = {"tls": 1.0, "replicas": 1.0}
MEMORY_TARGET: Final = 0.15

Round = dict[str, Sample]


async def run(plan: Plan) -> list[Figure]:
    return await asyncio.to_thread(lambda: list(_all_variants(plan)))


def _all_variants(plan: Plan) -> Iterator[Figure]:
    """Variants with the same number of nodes share Apache Kafka's processes, which are slow to warm."""
    chosen = [name for name in VARIANTS if name in (plan.variants or VARIANTS)]
    for count, names in groupby(chosen, lambda name: VARIANTS[name].replicas):
        with apache_kafka(count, plan.directory, {}) as kafka:
            for name in names:
                yield from _one_variant(plan, name, kafka)


def _one_variant(plan: Plan, name: str, kafka: KafkaCluster) -> Iterator[Figure]:
    variant = VARIANTS[name]
    with raftkafka(variant, plan.directory, {}) as ours:
        sides = ours, kafka.for_variant(variant)
        for shape_name in plan.shapes or variant.shapes:
            shape = shape_of(shape_name)
            warm_up, turns = _take_turns(plan, sides, variant, shape)
            for api in turns[0][0]:
                figure = _figure(plan, variant, shape, api, [[each[api] for each in side] for side in turns])
                figure.name = f"ceiling: {name}, {api} {shape_name}"
                figure.target = PLAIN_TARGETS[api].get(shape_name) if name == "plain" else VARIANT_TARGETS.get(name)
                figure.remarks |= {"warm_up_runs": warm_up.runs, "settled": warm_up.settled}
                figure.remarks |= {"variant": name, "workload": f"{api}, {shape.description(api)}"}
                yield shown(figure)
        memory = [[side.resident_mb()] for side in sides]
        yield quotient(
            f"ceiling: {name}, memory after the load", "MB", memory, target=MEMORY_TARGET, lower_is_better=True
        )


def _take_turns(
    plan: Plan, sides: Sequence[Brokers], variant: Variant, shape: Shape
) -> tuple[WarmUp, list[list[Round]]]:
    """Apache Kafka's warm-up, and the rounds of each side. raftkafka needs one round to touch its memory."""
    seconds = plan.seconds, plan.seconds / 2 if variant.fetches else 0
    with ExitStack() as stack:
        ours, theirs = (
            Load(side, stack.enter_context(Control(side.ports, side.authority)), shape, variant.codec) for side in sides
        )
        warm_up = theirs.warm_up(*seconds, time_max_s=plan.warm_up_s)
        ours.round(*seconds)
        turns = [(ours.round(*seconds), theirs.round(*seconds)) for _ in range(plan.runs)]
        ours.delete_topic()
        theirs.delete_topic()
    return warm_up, [list(side) for side in zip(*turns, strict=True)]


def _figure(plan: Plan, variant: Variant, shape: Shape, api: str, sides: Sequence[Sequence[Sample]]) -> Figure:
    in_requests = api == "produce" and shape.counts_requests
    rates = [[each.requests_per_s if in_requests else each.megabytes_per_s for each in side] for side in sides]
    figure = quotient("", "requests/s" if in_requests else "MB/s", rates, target=None)
    for field in ("broker_cores", "client_cores", "compiler_cores", "stolen_cores"):
        medians = [round(median(getattr(each, field) for each in side), 2) for side in sides]
        figure.remarks[field] = dict(zip(BROKERS, medians, strict=True))
    limit, factor = _limit(variant, shape, api)
    if limit in plan.limits:
        figure.remarks |= {"limit": limit, "share_of_limit": rounded(median(rates[0]) * factor / plan.limits[limit])}
    return figure


def _limit(variant: Variant, shape: Shape, api: str) -> tuple[str, float]:
    """The limit that is closest to a workload, and the factor that converts the workload's rate to the limit's unit."""
    if api == "fetch":
        return "loopback_1024k_bytes_per_s", 1e6
    if not shape.counts_requests:
        return (
            "sustained_write_bytes_per_s" if variant.syncs else "page_cache_write_bytes_per_s",
            1e6 * variant.replicas,
        )
    if shape.per_request > 1:
        return "small_appends_per_s", shape.per_request * variant.replicas
    return "parallel_round_trips_per_s", 1
