"""What the clients of one share group sent and received, and what the logs committed.

Times are those of the simulation, in seconds. The group reads one topic, so a number names a partition.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from math import inf
from typing import Final, NamedTuple

from raftkafka.model.api.share_fetch import AcknowledgeType, Caution
from raftkafka.model.errors import ErrorCode

REFUSALS: Final = frozenset(
    {
        ErrorCode.INVALID_RECORD_STATE,
        ErrorCode.INVALID_REQUEST,
        ErrorCode.SHARE_SESSION_NOT_FOUND,
        ErrorCode.INVALID_SHARE_SESSION_EPOCH,
    }
)
"""The acknowledgement has no effect. After any other error, it may have one."""


class Rules(NamedTuple):
    """The group's configs, and what the producers write."""

    lock_s: float = 1.0
    limit: int = 5
    locks_max: int = 2_000
    backoff_s: float = 0.0
    backoff_max_s: float = 300.0
    is_read_committed: bool = False
    reset_policy: str = "earliest"
    has_letters: bool = False
    copies_records: bool = False
    is_compacted: bool = False


# Clients


@dataclass(kw_only=True, eq=False)
class Session:
    """A lost connection ends a session without notice. `alive_at` is when the last request that it served was sent."""

    member: str
    host: str
    alive_at: float = 0.0


@dataclass(kw_only=True, eq=False)
class Call:
    """A ShareFetch or ShareAcknowledge, which may acquire records of `partitions`. `at` is when its response came."""

    session: Session
    partitions: frozenset[int] = frozenset()
    reserves: bool = False
    sent_at: float
    at: float = inf


class Delivered(NamedTuple):
    """`value` is None if the response has no record at this offset."""

    call: Call
    partition: int
    offset: int
    number: int
    value: bytes | None
    caution: Caution = Caution.NONE

    def __str__(self) -> str:
        return f"{self.partition}@{self.offset}:{self.number}{'!' * self.caution}"


@dataclass(kw_only=True, eq=False)
class Acknowledged:
    """The acknowledgements of one partition in one request. `code` is None without a response."""

    call: Call
    partition: int
    types: dict[int, AcknowledgeType]
    code: ErrorCode | None = None


class Reset(NamedTuple):
    """An operator has asked for this start offset. None deletes the offsets. `at` is when that was confirmed."""

    sent_at: float
    at: float
    partition: int
    offset: int | None


class Deletion(NamedTuple):
    """An operator has asked to delete the records below `offset`."""

    sent_at: float
    partition: int
    offset: int


class Lag(NamedTuple):
    """What an operator was told while the log had these ends."""

    sent_at: float
    at: float
    partition: int
    start_offset: int
    lag: int
    log: range


# Logs. `at` is when a leader's high watermark first passed the record.


@dataclass(kw_only=True, eq=False)
class Logged:
    """A record of the topic. `decided_at` is when its transaction's marker was committed, or else `at`.
    `base_offset` is that of its batch.
    """

    at: float
    decided_at: float
    base_offset: int = 0
    key: bytes | None = None
    value: bytes | None = None
    header: bytes | None = None
    is_marker: bool = False
    is_aborted: bool = False


class Letter(NamedTuple):
    at: float
    partition: int
    offset: int
    value: bytes | None
    headers: dict[str, bytes | None]


class Unfinished(NamedTuple):
    deliveries: int
    has_failed: bool = False


class Stored(NamedTuple):
    """A state of a share-partition. One without a `claim` is a reset, and one with `number` 0 grants the claim.
    `next_offset` is None while the group has no start offset.
    """

    at: float
    leader_epoch: int = -1
    claim: str = ""
    number: int = 0
    next_offset: int | None = None
    unfinished: dict[int, Unfinished] = {}

    @property
    def start_offset(self) -> int:
        return min(self.unfinished, default=-1 if self.next_offset is None else self.next_offset)

    def has_finished(self, offset: int) -> bool:
        return offset < (self.next_offset or 0) and offset not in self.unfinished


@dataclass(kw_only=True)
class ShareHistory:
    """The last three lists hold findings that need the cluster at the time, as text."""

    rules: Rules = field(default_factory=Rules)
    calls: list[Call] = field(default_factory=list)
    delivered: list[Delivered] = field(default_factory=list)
    acknowledged: list[Acknowledged] = field(default_factory=list)
    resets: list[Reset] = field(default_factory=list)
    deletions: list[Deletion] = field(default_factory=list)
    lags: list[Lag] = field(default_factory=list)
    added: set[int] = field(default_factory=set)
    """The partitions that were asked for after a member had joined."""
    created_at: dict[int, float] = field(default_factory=dict)
    """For each of these partitions."""
    leaders: dict[tuple[int, int], str] = field(default_factory=dict)
    """The host of each partition and leader epoch."""
    logs: dict[int, list[Logged]] = field(default_factory=lambda: defaultdict(list))
    states: dict[int, list[Stored]] = field(default_factory=lambda: defaultdict(list))
    letters: list[Letter] = field(default_factory=list)
    undone: list[str] = field(default_factory=list)
    unbounded: list[str] = field(default_factory=list)
    unexpected: list[str] = field(default_factory=list)
