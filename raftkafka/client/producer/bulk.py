"""Splits the values of `send_batch` into batches and tracks them with one future."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from typing import Final

from raftkafka.client.losses import Losses
from raftkafka.client.producer.batch import OnDone
from raftkafka.client.producer.futures import Outcome
from raftkafka.client.types import UNKNOWN_OFFSET, BatchMetadata, TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.build import encode_values
from raftkafka.record.header import HEADER_BYTES, NO_COMPRESSION

_RECORD_OVERHEAD: Final = 12
"""Typical bytes of overhead per record. Only an estimate: `encode_chunk` enforces the limit."""


def records_per_chunk(count: int, total_bytes: int, batch_size: int) -> int:
    """How many values of average size make a batch of about `batch_size` bytes; at least one."""
    average = total_bytes / count + _RECORD_OVERHEAD
    return max(1, int((batch_size - HEADER_BYTES) / average))


def encode_chunk(
    values: Sequence[bytes],
    timestamp_ms: int,
    bytes_max: int,
    *,
    checksum: bool = True,
    compression: int = NO_COMPRESSION,
) -> Iterator[tuple[bytearray, int]]:
    """Return batches of at most `bytes_max` bytes with their record counts; usually one, unless sizes vary widely.

    If `checksum` is False, it is computed later, when the batch is numbered.

    Raises:
        ApiError: MESSAGE_TOO_LARGE if a single value does not fit.
    """
    encoded = encode_values(values, timestamp_ms=timestamp_ms, checksum=checksum, compression=compression)
    if len(encoded) <= bytes_max:
        yield encoded, len(values)
    elif len(values) == 1:
        raise ApiError(
            ErrorCode.MESSAGE_TOO_LARGE, f"a value of {len(values[0])} bytes exceeds max_request_size, {bytes_max}"
        )
    else:
        half = len(values) // 2
        for part in (values[:half], values[half:]):
            yield from encode_chunk(part, timestamp_ms, bytes_max, checksum=checksum, compression=compression)


class BulkDelivery(Outcome):
    """Tracks the batches of one `send_batch`. Its future resolves when the last one completes."""

    def __init__(self, topic_partition: TopicPartition, count: int, losses: Losses | None) -> None:
        super().__init__(asyncio.get_running_loop())
        self._topic_partition = topic_partition
        self._losses = losses
        self._failed_count = 0
        self._count = count
        self._parts = 0
        self._open = 1  # `seal` removes this count
        self._last_offset = UNKNOWN_OFFSET
        self._last_part = -1

    def part(self, record_count: int) -> OnDone:
        """Return the completion callback for the next batch of `record_count` records."""
        number, self._parts = self._parts, self._parts + 1
        self._open += 1

        def on_done(base_offset: int, error: ApiError | None) -> None:
            if error is not None:
                self._error = self._error or error
                self._failed_count += record_count
            elif base_offset != UNKNOWN_OFFSET:
                if number == 0:
                    self._base_offset = base_offset
                if number > self._last_part:
                    self._last_part = number
                    self._last_offset = base_offset + record_count - 1
            self._close_one()

        return on_done

    def seal(self) -> None:
        """No further batch follows."""
        self._close_one()

    def _close_one(self) -> None:
        self._open -= 1
        if self._open:
            return
        if self._error is not None:
            self.fail(self._error, self._failed_count, self._losses)
        else:
            self.succeed(self._topic_partition, self._base_offset, -1, ())

    def use(self, index: int) -> None:
        super().use(index)
        if self._loss is not None:
            self._loss.total = 1  # the one future stands for all records

    def _has_unused_futures(self, used: int, count: int) -> bool:
        return not used

    def metadata(self, index: int) -> BatchMetadata:
        return BatchMetadata(*self._topic_partition, self._base_offset, self._last_offset, self._count)
