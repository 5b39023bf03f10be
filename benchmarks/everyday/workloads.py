"""The workloads, their topics, and the figures that each one reports."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from benchmarks.defaults.turns import Side

TOPICS: Final = 3
"""There are this many topics of each width, from `narrow-0` and `wide-0` on. Java's program repeats these sizes."""
PARTITIONS: Final = {"narrow": 4, "wide": 333}
SECONDS_MIN: Final = 0.1
"""A run of this length has a few records at the lowest rate."""


class Measure(NamedTuple):
    """A row of the table. `field` belongs to a `Run`."""

    label: str
    unit: str
    field: str


P50: Final = Measure("p50", "ms", "p50_ms")
_P99: Final = Measure("p99", "ms", "p99_ms")
_CORES: Final = Measure("processor time", "cores", "broker_cores")
_RATE: Final = Measure("rate", "operations/s", "operations_per_s")
_COST: Final = Measure("processor time", "µs each", "broker_us_each")


class Following(NamedTuple):
    """Each group reads every record as it arrives, from the first `partitions` of each topic of one width.

    `waiting` more consumers wait on the wide topics.
    """

    width: str
    partitions: int
    groups: int
    records_per_s: int
    waiting: int = 0

    @property
    def measures(self) -> Sequence[Measure]:
        return (_CORES, P50, _P99) if self.waiting else (P50, _P99)


class Repeating(NamedTuple):
    """Each client repeats an operation, and waits for its result every time."""

    operation: str
    clients: int

    @property
    def measures(self) -> Sequence[Measure]:
        return _RATE, _COST


Workload = Following | Repeating

WORKLOADS: Final[dict[str, Workload]] = {
    "20-groups": Following("narrow", partitions=4, groups=20, records_per_s=200),
    "999-partitions": Following("wide", partitions=333, groups=2, records_per_s=500),
    "99-partitions": Following("wide", partitions=33, groups=2, records_per_s=500),
    "150-waiting": Following("narrow", partitions=4, groups=1, records_per_s=50, waiting=150),
    "commits": Repeating("commit", clients=8),
    "commits-of-64": Repeating("commit", clients=64),
    "transactions": Repeating("transact", clients=24),
    "monitoring": Repeating("monitor", clients=1),
}


def create_topics(side: Side) -> None:
    for width, partitions in PARTITIONS.items():
        for number in range(TOPICS):
            side.control.create(f"{width}-{number}", partitions, side.brokers.topic_configs)
