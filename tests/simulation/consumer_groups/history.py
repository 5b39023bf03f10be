"""What the members of one group sent and received. Times are those of the simulation, in seconds."""

from __future__ import annotations

from dataclasses import dataclass, field
from math import inf
from typing import NamedTuple

from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicId


class Place(NamedTuple):
    """A partition. A topic that is created again has other partitions."""

    topic_id: TopicId
    partition: int


@dataclass(kw_only=True, eq=False)
class Stint:
    """One membership of a process, from its first assignment until it leaves, dies or is fenced.

    The coordinator may remove a member without telling it. `safe_until` is the earliest time at which it may do so,
    judging by the responses that the member got. `replaceable_at` is when the member let its id go, or when a process
    started that may take its instance id. The protocol promises the member nothing after either time.
    """

    label: str
    member_id: str
    instance_id: str | None = None
    is_classic: bool = False
    began_at: float
    safe_until: float
    replaceable_at: float = inf

    @property
    def ends_at(self) -> float:
        return min(self.safe_until, self.replaceable_at)


@dataclass(kw_only=True, eq=False)
class Holding:
    """A member holds a partition from the response that grants it until just before it reports the release.

    `asked_at` is when it sent the request that got this response.
    """

    stint: Stint
    place: Place
    asked_at: float
    since: float
    released_at: float = inf

    @property
    def until(self) -> float:
        return min(self.released_at, self.stint.ends_at)


class EpochSeen(NamedTuple):
    """The epoch of a member, or of the group if `stint` is None."""

    asked_at: float
    at: float
    stint: Stint | None
    epoch: int


class Fenced(NamedTuple):
    at: float
    stint: Stint
    code: ErrorCode


class Revoked(NamedTuple):
    """A member was told to release a partition. It had nothing to release at `settled_at`."""

    settled_at: float
    at: float
    stint: Stint
    place: Place


class Target(NamedTuple):
    """A coordinator appended a member's target to its log."""

    at: float
    member_id: str
    places: frozenset[Place]


@dataclass(kw_only=True, eq=False)
class Commit:
    """The commit of one offset, which no other commit has. `epoch` is one in which the member had the `holding`.

    `may_be_current`: the member has released the partition, but knows no later epoch. As in Kafka, a member's current
    epoch may commit any partition. `may_be_refused`: the member is leaving, or is a classic one in a rebalance.
    `code` is None without a response. `visible_at` is when the commit, or its
    transaction, was acknowledged.
    """

    holding: Holding
    epoch: int
    offset: int
    may_be_refused: bool = False
    may_be_current: bool = False
    sent_at: float
    answered_at: float = inf
    code: ErrorCode | None = None
    visible_at: float = inf
    is_aborted: bool = False


class OffsetRead(NamedTuple):
    asked_at: float
    at: float
    place: Place
    offset: int


@dataclass(kw_only=True)
class GroupHistory:
    """The last four lists hold findings that need the cluster at the time, as text."""

    deleted_at: dict[TopicId, float] = field(default_factory=dict)
    """When the operator first asked to delete a topic."""
    grown_at: dict[Place, float] = field(default_factory=dict)
    """When the operator first asked to add a partition."""
    classic_since: float = inf
    """When the first process with the classic protocol started."""
    added_at: dict[str, float] = field(default_factory=dict)
    """When a join last added each member id to a consumer group."""
    stints: list[Stint] = field(default_factory=list)
    holdings: list[Holding] = field(default_factory=list)
    epochs: list[EpochSeen] = field(default_factory=list)
    fenced: list[Fenced] = field(default_factory=list)
    revoked: list[Revoked] = field(default_factory=list)
    targets: list[Target] = field(default_factory=list)
    commits: list[Commit] = field(default_factory=list)
    reads: list[OffsetRead] = field(default_factory=list)
    unsettled: list[str] = field(default_factory=list)
    restarts: list[str] = field(default_factory=list)
    loaded: list[str] = field(default_factory=list)
    unexpected: list[str] = field(default_factory=list)
