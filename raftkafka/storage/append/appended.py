"""The result of an append."""

from typing import NamedTuple

from raftkafka.model.ids import Offset, TimestampMs


class Appended(NamedTuple):
    """The result of one append. `log_append_time_ms` is -1 unless the broker stamped its own time.

    `bytes` is the size of the appended batches. It is 0 for a producer's retry, whose batches already have these
    offsets.
    """

    first_offset: Offset
    last_offset: Offset
    log_append_time_ms: TimestampMs
    max_timestamp: TimestampMs
    records: int
    bytes: int
