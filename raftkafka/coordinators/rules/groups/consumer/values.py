"""The stored state of a consumer group. Each value is one record of `__consumer_offsets`. Pure."""

from __future__ import annotations

from enum import IntEnum
from typing import Final

from raftkafka.coordinators.rules.groups.consumer.partitions import Grants, Partitions
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import GroupId, TimestampMs

FIRST_EPOCH: Final = 1
"""The epoch of a new group. In a request, 0 means a join."""


class Kind(IntEnum):
    """The types of Kafka's keys. Only Kafka 4.0 and older write OLD_TOPICS."""

    EPOCH = 3
    OLD_TOPICS = 4
    PROFILE = 5
    TARGET_EPOCH = 6
    TARGET = 7
    HOLDING = 8
    MATCHES = 16


@frozen
class Epoch:
    """`topics_hash` covers the ids and sizes of the subscribed topics, as the last target found them."""

    epoch: int
    topics_hash: int


@frozen
class TargetEpoch:
    """A target's epoch. `time_ms` is when the target was computed or the group became empty; 0 if that is unknown."""

    epoch: int
    time_ms: TimestampMs


@frozen
class Profile:
    """What a member has said about itself. Only a member with the classic protocol has the last two fields."""

    instance_id: str | None = None
    rack_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    topics: frozenset[str] = frozenset()
    regex: str = ""
    rebalance_timeout_ms: int = -1
    assignor: str | None = None
    protocols: tuple[JoinGroupProtocol, ...] = ()
    session_timeout_ms: int = 0


@frozen
class Target:
    partitions: Partitions


class MemberState(IntEnum):
    """UNREVOKED: the member must release partitions, and keeps its old epoch until it has. UNRELEASED: it has the new
    epoch, and waits for partitions that others still hold.
    """

    STABLE = 0
    UNREVOKED = 1
    UNRELEASED = 2


@frozen
class Holding:
    """The partitions that a member may be reading: those `assigned`, and those that it is `revoking`.

    `unreported` are those of both that the member has not yet listed as owned. Kafka's record has no such field.
    """

    epoch: int
    previous_epoch: int
    state: MemberState
    assigned: Grants
    revoking: Grants
    unreported: Partitions


@frozen
class Matches:
    """The topics of a regex. `version` is that of the node's catalog, and means nothing to another coordinator."""

    topics: frozenset[str]
    version: int
    time_ms: TimestampMs


Value = Epoch | TargetEpoch | Profile | Target | Holding | Matches


@frozen
class ConsumerRecord:
    """`subject` is a member id or a regex, and None for a record of the whole group. `value` None is a tombstone."""

    kind: Kind
    group_id: GroupId
    subject: str | None = None
    value: Value | None = None
