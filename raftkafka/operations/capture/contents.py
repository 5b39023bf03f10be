"""The description of a capture: everything in the file except the record batches.

Pure. The field names are the JSON keys of the file format, so they must not change.
"""

from __future__ import annotations

from collections.abc import Mapping

from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen


class CaptureError(RaftKafkaError):
    """A capture cannot be taken, read or loaded; the message says why in one line."""


@frozen
class CutTransaction:
    """A transaction that has ended in the source cluster, but whose marker lies after the end of the slice."""

    producer_id: int
    first_offset: int
    committed: bool


@frozen
class CapturedPartition:
    """The slice of one partition; `end_offset` is exclusive. `records` counts neither markers nor aborted records."""

    topic: str
    partition: int
    start_offset: int
    end_offset: int
    records: int
    cut_transactions: tuple[CutTransaction, ...] = ()


@frozen
class CapturedTopic:
    name: str
    partitions: int
    configs: Mapping[str, str]


@frozen
class GroupOffset:
    """The offset that a classic, consumer or Streams group has committed in one partition.

    The group is loaded without members.
    """

    group: str
    topic: str
    partition: int
    offset: int
    metadata: str


@frozen
class Capture:
    """A complete file at `path`. `checksum` covers all of its content."""

    path: str
    checksum: int
    masked: tuple[str, ...]
    topics: Mapping[str, CapturedTopic]
    partitions: tuple[CapturedPartition, ...]
    offsets: tuple[GroupOffset, ...]

    @property
    def records(self) -> int:
        return sum(each.records for each in self.partitions)

    @property
    def summary(self) -> str:
        """For example "20 records, 1 topic, 2 groups"."""
        counts = {
            "record": self.records,
            "topic": len(self.topics),
            "group": len({each.group for each in self.offsets}),
        }
        return ", ".join(f"{count} {noun}{'' if count == 1 else 's'}" for noun, count in counts.items())
