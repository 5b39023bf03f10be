"""The inputs and outputs of the membership state machine.

Pure. Each step returns effects in order: responses to requests, and values to store in the log. Work that
depends on a stored value continues in `ClassicMembership.stored` once the value is committed or refused.
"""

from __future__ import annotations

from enum import Enum
from typing import NewType

from raftkafka.coordinators.rules.groups.records import StoredGroup
from raftkafka.model.api.group_members import JoinGroupResponse, SyncGroupResponse
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import GenerationId, MemberId, TimestampMs

Ticket = NewType("Ticket", int)
"""Identifies a request that awaits its response."""


class GroupState(Enum):
    """Kafka's states of a group; the values are what clients read.

    EMPTY: no members, maybe offsets. PREPARING_REBALANCE: members are joining. COMPLETING_REBALANCE: the generation is decided and waits for
    its leader's assignment. STABLE: assigned. DEAD: about to be deleted.

    A consumer group rebalances in two other states. ASSIGNING: its target is outdated. RECONCILING: a member has not
    reached its target.
    """

    EMPTY = "Empty"
    PREPARING_REBALANCE = "PreparingRebalance"
    COMPLETING_REBALANCE = "CompletingRebalance"
    STABLE = "Stable"
    DEAD = "Dead"
    ASSIGNING = "Assigning"
    RECONCILING = "Reconciling"


@frozen
class Now:
    """The time on both clocks. `loop_s` measures time-outs and never jumps; `wall_ms` is written into records."""

    loop_s: float
    wall_ms: TimestampMs


@frozen
class Client:
    """The client of a request, as DescribeGroups shows it. `software`: name and version of its library (KIP-511). `expects_id`: it understands
    MEMBER_ID_REQUIRED (KIP-394); other clients join at once. `can_skip_assignment`: as a leader, it can be told to keep the
    current assignment (KIP-814)."""

    client_id: str
    client_host: str
    software: tuple[str, str] = ("", "")
    expects_id: bool = True
    can_skip_assignment: bool = True


@frozen
class GroupLimits:
    """The limits of classic groups, which are the `group.*` settings of the broker."""

    min_session_timeout_ms: int = 6_000
    max_session_timeout_ms: int = 1_800_000
    initial_rebalance_delay_ms: int = 3_000
    max_size: int = (1 << 31) - 1

    def allows_session(self, timeout_ms: int) -> bool:
        return self.min_session_timeout_ms <= timeout_ms <= self.max_session_timeout_ms


@frozen
class Answer:
    ticket: Ticket
    response: JoinGroupResponse | SyncGroupResponse


@frozen
class AssignmentOf:
    """The stored record is the assignment of this generation."""

    generation: GenerationId
    assignments: dict[MemberId, bytes]


@frozen
class ReplacementOf:
    """The stored record has the new id of a static member that rejoined a stable group (KIP-345)."""

    generation: GenerationId
    member_id: MemberId
    hidden_behind: MemberId | None = None
    """The old id of a leader that cannot skip the assignment. The response names it as the leader, so that the member
    computes no assignment, which a stable group would ignore.
    """


@frozen
class EmptinessOf:
    """The stored record marks the group as empty."""

    generation: GenerationId


Purpose = AssignmentOf | ReplacementOf | EmptinessOf


@frozen
class Store:
    value: StoredGroup
    purpose: Purpose


Effect = Answer | Store
