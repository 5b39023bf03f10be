"""What the codec of Fetch remembers of a connection's last request and response (ADR 62).

Layer 2. A client without a session repeats most rows byte for byte. Such a row decodes to the same object as before,
and an entry that the broker repeats is not encoded again. Invariant: only the `ListedRows` of a request keep this memory
alive, so the broker decides how long it lasts.
"""

from __future__ import annotations

from struct import Struct
from typing import Any, Final
from weakref import ref

from raftkafka.model.api.fetch import FetchPartition, FetchPartitionResponse
from raftkafka.model.ids import NO_EPOCH, NO_OFFSET, TopicId
from raftkafka.model.listed_rows import ListedRows
from raftkafka.model.slices import sliced_sparsely

UNLISTED_ROWS_MAX: Final = 16
"""A request inherits as many rows that it does not list as it lists, and this many more. Clients often pause a few."""

_WANTED_4: Final = Struct(">iqi")
_WANTED_5: Final = Struct(">iqqi")
_WANTED_9: Final = Struct(">iiqqi")
_WANTED_12: Final = Struct(">iiq4xqix")  # skips the last fetched epoch, which only Kafka's followers need


def shape_of(version: int) -> Struct:
    """The fields of one partition in a request."""
    if version >= 9:
        return _WANTED_12 if version >= 12 else _WANTED_9
    return _WANTED_5 if version >= 5 else _WANTED_4


class KnownRows(dict[bytes, FetchPartition]):
    """The rows of one topic by their bytes, at most one for each partition. A missing row is decoded."""

    __slots__ = ("_raw", "_shape", "_topic_id", "new", "sent")

    def __init__(self, topic_id: TopicId, shape: Struct) -> None:
        self._topic_id = topic_id
        self._shape = shape
        self._raw: dict[int, bytes] = {}
        self.sent: dict[int, tuple[FetchPartitionResponse, bytes]] = {}
        """For each partition, the last entry without records, and its bytes."""
        self.new: list[FetchPartition] = []
        """The rows that the current request has had to decode."""

    def __missing__(self, raw: bytes) -> FetchPartition:
        shape = self._shape
        epoch: Any = NO_EPOCH
        log_start: Any = NO_OFFSET
        if shape is _WANTED_4:
            index, offset, limit = shape.unpack(raw)
        elif shape is _WANTED_5:
            index, offset, log_start, limit = shape.unpack(raw)
        else:
            index, epoch, offset, log_start, limit = shape.unpack(raw)
        if index in self._raw:
            del self[self._raw[index]]
        self._raw[index] = raw
        row = self[raw] = FetchPartition(
            topic_id=self._topic_id,
            partition=index,
            current_leader_epoch=epoch,
            fetch_offset=offset,
            log_start_offset=log_start,
            max_bytes=limit if limit > 0 else 0,  # noqa: FURB136 - `max` is five times slower
        )
        self.new.append(row)
        return row


class KnownTopics(dict[TopicId, KnownRows]):
    """The known rows of one request. Unlike a plain dictionary, it can have a weak reference."""

    __slots__ = ("__weakref__",)


class LastFetch:
    """Hands the known rows of a connection from each request to the next."""

    __slots__ = ("_form", "_known")

    def __init__(self) -> None:
        self._form: tuple[int, int] | None = None
        self._known: ref[KnownTopics] | None = None

    def inheritance(self, version: int, isolation_level: int) -> dict[TopicId, KnownRows]:
        """The topics of the last request. The caller removes those that it takes, so that no older request grows."""
        # The bytes of rows and entries depend on both.
        form, self._form = self._form, (version, isolation_level)
        known = self._known() if self._known is not None and form == self._form else None
        self._known = None
        return known or {}

    def listed(self, partitions: list[FetchPartition], known: KnownTopics) -> ListedRows:
        """Finish a request. May pause."""
        rows = ListedRows(partitions)
        rows.new, rows.known, self._known = [], known, ref(known)
        known_rows = 0
        for topic in sliced_sparsely(list(known.values())):
            rows.new += topic.new
            topic.new.clear()
            known_rows += len(topic)
        if known_rows > 2 * len(partitions) + UNLISTED_ROWS_MAX:
            known.clear()
        return rows
