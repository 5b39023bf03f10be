"""What the partitions of the watched topics have committed, taken from the writes to the simulated disks."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass, field
from operator import attrgetter
from typing import NamedTuple

from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.record.header import BatchHeader, iter_headers
from raftkafka.record.markers import read_marker


class Batch(NamedTuple):
    start: int
    end: int
    raw: bytes
    header: BatchHeader


def batches_in(records: bytes | memoryview) -> Iterator[Batch]:
    for at, header in iter_headers(records):
        yield Batch(header.base_offset, header.next_offset, bytes(records[at : at + header.batch_size]), header)


def within(batches: list[Batch], start: int, end: int) -> list[Batch]:
    """Those whose last offset is in [start, end)."""
    key = attrgetter("end")
    return batches[bisect_right(batches, start, key=key) : bisect_right(batches, end, key=key)]


@dataclass(kw_only=True, eq=False)
class Line:
    """One partition. `batches` are those of the newest leader, and `ever` also has those that an unclean election lost."""

    name: str
    batches: list[Batch] = field(default_factory=list)
    ever: set[bytes] = field(default_factory=set)
    end: int = 0
    leader_epoch: int = -1
    head: Head = NO_HEAD
    deletable: int = 0
    """A client, a switch or the retention has allowed the records below to go."""
    era: int = 0
    """It rises when tiering is switched on or off, or an election loses records."""
    stems: set[str] = field(default_factory=set)
    """What the head reaches."""

    def outcome(self, batch: Batch) -> bool | None:
        """Whether its transaction has committed; None while it is open."""
        for each in within(self.batches, batch.end, self.end):
            if each.header.is_control and each.header.producer_id == batch.header.producer_id:
                marker = read_marker(each.raw)
                return marker is not None and marker.commits
        return None
