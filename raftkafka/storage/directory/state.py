"""What a log directory knows of itself and of its logs. Pure.

These are the facts by which a start deletes, truncates or exposes records (docs/design/storage.md). The names of the
fields are part of the stored format.

A log is listed here before any of its records is acknowledged. If a listed log is missing at startup, the directory
gets a new id, and the controller asks for the remaining logs (`LOG_DIR_NOT_FOUND`).
"""

from __future__ import annotations

from typing import NamedTuple

from raftkafka.model.ids import BrokerEpoch, Offset, TopicId
from raftkafka.storage.directory.identity import DirectoryIdentity
from raftkafka.storage.journal.voids import Void
from raftkafka.storage.replica.epochs import EpochEntry

LogName = tuple[str, int]
"""`(topic, partition)`; a log directory holds one log per name."""


class SegmentState(NamedTuple):
    """A segment that is closed and synced. A start need not read it while its files match this description."""

    base_offset: int
    next_offset: int
    size: int
    max_timestamp: int
    aborted_crc: int
    """The CRC32C of its index of aborted transactions, which is 0 if it has none."""


class LogState(NamedTuple):
    """One log. Below feature level 14, only the fields before `durable_end` are stored."""

    topic_id: TopicId | None = None
    """None if only the name is known."""
    since: BrokerEpoch = BrokerEpoch(0)
    """The broker epoch in which the log was created, or 0. If a partition has two logs, the newer one is used."""
    start: Offset = Offset(0)
    recovery_point: Offset = Offset(0)
    """After a crash, the producers and the epochs are derived from the batches from here on."""
    high_watermark: Offset = Offset(0)
    cleaned_until: Offset = Offset(0)
    durable_end: Offset | None = None
    """A bad or missing batch below it is damage. None until the log has been opened at level 14: its epochs and voids
    are then still in files of its own."""
    epochs: tuple[EpochEntry, ...] = ()
    segments: tuple[SegmentState, ...] = ()
    is_sparse: bool = False
    voids: tuple[Void, ...] = ()
    voided_journal: bytes = b""
    """The id of the journal to which `voids` refer."""
    doubt: str = ""
    """Why the log may lack acknowledged records although it looks whole. Only another replica can tell."""
    is_final: bool = False
    """The log was closed cleanly and has been damaged or missing since, so it ended exactly at `durable_end`."""


class ExpectedJournal(NamedTuple):
    """What the write journal has durably reached. A file with less is damaged, or an old copy."""

    journal_id: bytes
    first_live: int = 0
    durable_below: int = 0
    size_bytes: int = 0


class DirectoryState(NamedTuple):
    identity: DirectoryIdentity
    clean_epoch: BrokerEpoch | None = None
    """The broker epoch of a clean stop, until the next start."""
    journal: ExpectedJournal | None = None
    """None while no log relies on a journal."""
