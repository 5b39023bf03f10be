"""The responses that transactional clients received, and the final state of the nodes."""

from __future__ import annotations

from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple


class Outcome(Enum):
    COMMITTED = "committed"
    ABORTED = "aborted"
    UNKNOWN = "unknown"
    """The client requested a commit and gave up before it got the result."""


class Ended(NamedTuple):
    """A client finished a transaction. `asked_at`: its first request to end it; `offset`: committed for its group."""

    at: float
    asked_at: float
    client: str
    name: str
    number: int
    outcome: Outcome
    values: tuple[tuple[int, bytes], ...]
    """Pairs of partition and value, in send order."""
    offset: int | None


class Given(NamedTuple):
    """A client received this producer id and epoch, from InitProducerId or at the end of a transaction."""

    at: float
    name: str
    client: str
    producer_id: int
    epoch: int
    by_init: bool


class Repeated(NamedTuple):
    """A request was sent again after its response had arrived."""

    at: float
    client: str
    request: str
    first: object
    second: object


class Seen(NamedTuple):
    """A consumer with `read_committed` was handed a record."""

    at: float
    reader: str
    partition: int
    offset: int
    value: bytes


class OffsetSeen(NamedTuple):
    """A group's offset, requested at `asked_at`; `stable` excludes offsets that an open transaction may replace."""

    asked_at: float
    at: float
    name: str
    offset: int
    stable: bool


class StableOffset(NamedTuple):
    """The last stable offset of a leader during the run, in one leader epoch."""

    at: float
    node: str
    partition: str
    leader_epoch: int
    stable: int
    high_watermark: int


class MarkerSeen(NamedTuple):
    node: str
    partition: str
    offset: int
    producer_id: int
    epoch: int
    commits: bool
    coordinator_epoch: int


class Scanned(NamedTuple):
    """A replica's final transaction state: as it tracks it, and as scanned from its batches."""

    node: str
    partition: str
    believed: object
    scanned: object


@dataclass(kw_only=True)
class TxnHistory:
    ended: list[Ended] = field(default_factory=list)
    given: list[Given] = field(default_factory=list)
    kept_epochs: set[tuple[int, int]] = field(default_factory=set)
    """Producer ids and epochs whose EndTxn did not raise the epoch. Their markers share it with the transaction before."""
    repeated: list[Repeated] = field(default_factory=list)
    seen: list[Seen] = field(default_factory=list)
    offsets: list[OffsetSeen] = field(default_factory=list)
    stable: list[StableOffset] = field(default_factory=list)
    markers: list[MarkerSeen] = field(default_factory=list)
    scanned: list[Scanned] = field(default_factory=list)
    final: dict[int, list[bytes]] | None = None
    """All committed values by partition, read after everything was repaired."""
    final_offsets: dict[str, int] = field(default_factory=dict)
    not_healed: str = ""
    unexpected: list[str] = field(default_factory=list)
