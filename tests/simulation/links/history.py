"""What the logs of both clusters committed, and what their clients saw. Times are seconds of the simulated clock."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple

from raftkafka.model.api.links import MirrorState, PromotedPartition
from tests.simulation.transactions.history import TxnHistory

Place = tuple[str, int]
"""A topic's name and a partition."""
Pair = tuple[int, bytes | None]
"""A record's offset and value."""


class Batch(NamedTuple):
    """A batch that some replica has written. `content` is everything after the leader epoch."""

    base_offset: int
    next_offset: int
    content: bytes
    records: tuple[tuple[int, bytes | None, bytes | None], ...] = ()
    """Offset, key and value. A marker has none."""
    producer_id: int = -1
    is_transactional: bool = False
    commits: bool | None = None
    """What a marker decides; None in any other batch."""
    at: float = 0.0
    """When it was first written."""
    state: MirrorState | None = None
    """Of its topic on the target at that time, in the newest image of any node."""


@dataclass(eq=False)
class Line:
    """The batches that one log has committed, with the time of each commit, before deletion or compaction.

    A partition gets another line when its topic is created again, and with each leader if elections may be unclean.
    """

    topic_id: bytes = b""
    leader_epoch: int = 0
    batches: list[Batch] = field(default_factory=list)
    times: list[float] = field(default_factory=list)

    @property
    def end(self) -> int:
        return self.batches[-1].next_offset if self.batches else 0


class Ending(Enum):
    CALM = "a promotion after the link has caught up"
    HASTY = "a promotion while the faults go on"
    FORCED = "a promotion by force"


class Promotion(NamedTuple):
    """The operator first asked at `asked_at`."""

    asked_at: float
    topics: tuple[str, ...]
    is_forced: bool = False
    partitions: tuple[PromotedPartition, ...] = ()


class Written(NamedTuple):
    """The target acknowledged these values, from `offset` on."""

    place: Place
    offset: int
    values: tuple[bytes, ...]


class Read(NamedTuple):
    """The records of one response of the target."""

    at: float
    place: Place
    is_read_committed: bool
    records: tuple[Pair, ...]


class Content(NamedTuple):
    """A partition of the target as consumers read it at the end."""

    log_start: int
    last_stable_offset: int
    high_watermark: int
    uncommitted: tuple[Pair, ...]
    committed: tuple[Pair, ...]


@dataclass(kw_only=True)
class LinkHistory:
    source: dict[Place, list[Line]] = field(default_factory=lambda: defaultdict(list))
    target: dict[Place, list[Line]] = field(default_factory=lambda: defaultdict(list))
    compacted: set[str] = field(default_factory=set)
    without_markers: set[str] = field(default_factory=set)
    """The topics whose markers compaction may remove during the run."""
    deleted_below: dict[Place, int] = field(default_factory=dict)
    """The highest offset that DeleteRecords has named at the source, with or without a response."""
    rewritten: set[str] = field(default_factory=set)
    """The topics that the source has deleted, or in which it has lost committed records."""
    stopped: dict[str, str] = field(default_factory=dict)
    """The topics that the target has stopped at any time, with the reason."""
    promotions: list[Promotion] = field(default_factory=list)
    written: list[Written] = field(default_factory=list)
    refused: list[str] = field(default_factory=list)
    """The writes that the target refused because of their sequence number or epoch."""
    transactions: TxnHistory = field(default_factory=TxnHistory)
    """Those of the target's clients."""
    new_producer_ids: list[int] = field(default_factory=list)
    """The ids that the target gave out after the promotion."""
    reads: list[Read] = field(default_factory=list)
    contents: dict[Place, Content] = field(default_factory=dict)
    group_offsets: dict[tuple[str, Place], int] | None = None
    """The target's answers at the end."""
    behind: list[str] = field(default_factory=list)
    """What the link did not do in time once the faults had ended."""
    unlike: list[str] = field(default_factory=list)
    """The partition counts, configs, ACLs and quotas that a clean promotion left different."""
    unexpected: list[str] = field(default_factory=list)
