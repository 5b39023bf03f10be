"""What the workers' processes and handlers did. The share group's history has their requests, and the logs."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import StrEnum
from math import inf
from typing import NamedTuple

from tests.simulation.shares.history import ShareHistory


class Kind(StrEnum):
    INSTANT = "instant"
    SLOW = "slow"
    FAILING = "failing"
    REJECTED = "rejected"
    HUNG = "hung"
    POISON = "poison"


class Job(NamedTuple):
    """The value of a record. Its handler works for `seconds`, and a hung one takes that long to end after a cancellation.
    A failing, hung or poison job succeeds once its delivery count exceeds `bad_deliveries`.
    """

    kind: Kind
    seconds: float = 0.0
    bad_deliveries: int = 0

    def encode(self) -> bytes:
        return f"{self.kind} {self.seconds:.3f} {self.bad_deliveries}".encode()

    @classmethod
    def decode(cls, value: bytes) -> Job:
        kind, seconds, bad_deliveries = value.decode().split()
        return cls(Kind(kind), float(seconds), int(bad_deliveries))


class Place(NamedTuple):
    partition: int
    offset: int

    def __str__(self) -> str:
        return f"{self.partition}@{self.offset}"


@dataclass(kw_only=True, eq=False)
class Life:
    """One process of a worker. From `drained_at` on, it takes no more jobs. `killer` is the poison job that has ended it."""

    name: str
    concurrency: int
    began_at: float
    drained_at: float = inf
    ended_at: float = inf
    killer: Place | None = None


@dataclass(kw_only=True, eq=False)
class Attempt:
    """One call of a handler, which ends at the latest with its process. `number` is the record's delivery count."""

    life: Life
    place: Place
    number: int
    began_at: float
    ended_at: float = inf
    cancelled_at: float = inf
    has_returned: bool = False


class Counted(NamedTuple):
    """The records that a partition's stored state counts as lost."""

    given_up: int = 0
    expired: int = 0


@dataclass(kw_only=True)
class JobHistory:
    """In a period of `calm`, no node has a fault and no worker is paused. Workers may still be deployed or killed."""

    shares: ShareHistory
    lives: list[Life] = field(default_factory=list)
    attempts: list[Attempt] = field(default_factory=list)
    calm: list[tuple[float, float]] = field(default_factory=list)
    counted: dict[int, Counted] = field(default_factory=dict)
    """For each partition, if all jobs were finished in the end."""
