"""Appends to a log as its leader or as a follower, as a part of `log.Log`.

Layer 2. Invariants: offsets increase. One append is one write, and a failed append leaves the log unchanged. Nothing is
appended after damaged bytes (I15).
"""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.model.errors import (
    ApiError,
    CorruptionError,
    DiskFullError,
    ErrorCode,
    InvariantViolationError,
    StorageError,
)
from raftkafka.model.ids import NO_TIMESTAMP, LeaderEpoch, Offset, TimestampMs
from raftkafka.ports.disk import Bytes
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, read_header, set_attributes
from raftkafka.record.layout import RecordFields
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.record.produced import check_produced
from raftkafka.storage.append.appending import Appended, check_fetched, headers_of, stamp_produced
from raftkafka.storage.batches import BATCH_BYTES_MAX
from raftkafka.storage.log_truncation import LogTruncation
from raftkafka.storage.segment.index import RELATIVE_MAX


class LogAppends(LogTruncation):
    """The methods of a log that add batches. It truncates only to undo an append."""

    __slots__ = ()

    def append_as_leader(
        self, records: memoryview, leader_epoch: LeaderEpoch, now_ms: TimestampMs, is_checked: bool = False
    ) -> Appended:
        """Validate what a producer sent, stamp it in place and append it with one write.

        With `is_checked`, `records` is a result of `check_produced`.

        Raises:
            ApiError: the batches were refused, see `record.produced.check_produced` and `ProducerTable.check`.
            DiskFullError: nothing was appended; a later append may succeed.
            StorageError: the disk failed, now or before; the log takes no more appends.
        """
        if leader_epoch == self.epochs.latest and self._failure is None and self.corruption is None:
            segments, offset, append = self._segments, self.log_end_offset, self._kernels.append_produced
            try:
                appended = append(
                    segments.active, segments.room, self.producers, records, now_ms, offset, leader_epoch, is_checked
                )
            except StorageError as error:
                self.note_failed_write(error)
                raise
            if appended is not None:
                self.log_end_offset = segments.active.next_offset  # type: ignore[assignment]
                if self.tail is not None:
                    self.tail.add(records, offset, self.log_end_offset)
                return appended
        records, headers = (
            (records, headers_of(records)) if is_checked else check_produced(records, self.config, now_ms)
        )
        if self._failure is not None or self.corruption is not None:
            raise self._refusal()
        if len(records) > BATCH_BYTES_MAX and max([each.batch_size for each in headers]) > BATCH_BYTES_MAX:
            raise ApiError(ErrorCode.MESSAGE_TOO_LARGE, f"a log stores no batch of more than {BATCH_BYTES_MAX} bytes")
        if len(records) > self.config.segment_bytes:
            raise ApiError(
                ErrorCode.RECORD_LIST_TOO_LARGE,
                f"{len(records)} bytes in one append exceed segment.bytes={self.config.segment_bytes}",
            )
        duplicate = self.producers.check(headers)
        if duplicate is not None:
            stamped = duplicate.timestamp_ms if self.config.stamps_append_time else NO_TIMESTAMP
            return Appended(
                first_offset=Offset(duplicate.first_offset),
                last_offset=Offset(duplicate.last_offset),
                log_append_time_ms=TimestampMs(stamped),
                max_timestamp=TimestampMs(duplicate.timestamp_ms),
                records=0,
                bytes=0,
            )
        if leader_epoch != self.epochs.latest:
            self.begin_epoch(leader_epoch)
        appended = stamp_produced(
            records,
            headers,
            offset=self.log_end_offset,
            leader_epoch=leader_epoch,
            append_time_ms=now_ms if self.config.stamps_append_time else NO_TIMESTAMP,
        )
        return self._append(records, appended, now_ms)

    def append_marker(
        self,
        marker: Marker,
        *,
        producer_id: int,
        producer_epoch: int,
        leader_epoch: LeaderEpoch,
        now_ms: TimestampMs,
        raises_epoch: bool = False,
        is_stand_in: bool = False,
    ) -> Appended:
        """End the open transaction of a producer.

        Raises:
            ApiError: see `ProducerTable.check_marker`.
            DiskFullError, StorageError: as `append_as_leader`.
        """
        if self._failure is not None or self.corruption is not None:
            raise self._refusal()
        self.producers.check_marker(producer_id, producer_epoch, marker.coordinator_epoch, raises_epoch=raises_epoch)
        batch = encode_marker(
            marker, producer_id=producer_id, producer_epoch=producer_epoch, timestamp_ms=now_ms, is_stand_in=is_stand_in
        )
        return self._append_own(batch, leader_epoch=leader_epoch, now_ms=now_ms)

    def append_in_transaction(
        self,
        records: Sequence[RecordFields],
        producer: tuple[int, int],
        *,
        leader_epoch: LeaderEpoch,
        now_ms: TimestampMs,
    ) -> Appended:
        """Append records generated by the broker to a producer's transaction. They have no sequence numbers.

        Raises:
            ApiError: INVALID_PRODUCER_EPOCH, TRANSACTION_ABORTABLE.
            DiskFullError, StorageError: as `append_as_leader`.
        """
        if self._failure is not None or self.corruption is not None:
            raise self._refusal()
        producer_id, producer_epoch = producer
        self.producers.check_epoch(producer_id, producer_epoch)
        self.producers.check_transaction(producer_id, producer_epoch)
        batch = encode_records(records, producer_id=producer_id, producer_epoch=producer_epoch, base_sequence=0)
        set_attributes(batch, 0, TRANSACTIONAL)
        return self._append_own(batch, leader_epoch=leader_epoch, now_ms=now_ms)

    def _append_own(self, records: bytearray, *, leader_epoch: LeaderEpoch, now_ms: TimestampMs) -> Appended:
        if leader_epoch != self.epochs.latest:
            self.begin_epoch(leader_epoch)
        appended = stamp_produced(
            memoryview(records),
            [read_header(records)],
            offset=self.log_end_offset,
            leader_epoch=leader_epoch,
            append_time_ms=NO_TIMESTAMP,
        )
        return self._append(records, appended, now_ms)

    def append_as_follower(self, records: memoryview | bytes, *, now_ms: TimestampMs) -> Appended:
        """Append the leader's batches with their offsets and epochs. One invalid batch rejects the whole append.

        Raises:
            ApiError: CORRUPT_MESSAGE if the batches are damaged, incomplete or do not continue this log. The local log
                is intact, so the caller fetches again.
            DiskFullError, StorageError: as `append_as_leader`.
        """
        if self._failure is not None or self.corruption is not None:
            raise self._refusal()
        segments, offset = self._segments, self.log_end_offset
        try:
            appended = self._kernels.append_fetched(
                segments.active, segments.room, self.producers, records, now_ms, offset, self.epochs.latest
            )
        except StorageError as error:
            self.note_failed_write(error)
            raise
        if appended is None:
            return self._append_fetched(records, now_ms)
        self.log_end_offset = segments.active.next_offset  # type: ignore[assignment]
        if self.producers.end < self.log_end_offset:
            self._note_producers(records, offset)
        return appended

    def _append_fetched(self, records: memoryview | bytes, now_ms: int) -> Appended:
        # Compare with the epoch of the last record. This replica may have led a newer epoch without writing anything.
        offset = self.log_end_offset
        epoch = self.epochs.epoch_at(Offset(offset - 1))
        appended = self._kernels.admit_fetched(records, offset, epoch) if epoch == self.epochs.latest else None
        starts: dict[int, int] = {}
        if appended is None:
            appended, starts = check_fetched(records, offset=offset, epoch=epoch)
        if appended.last_offset - offset > RELATIVE_MAX:
            # A new segment begins at the log end, and its index cannot hold an offset so far above.
            raise ApiError(
                ErrorCode.CORRUPT_MESSAGE, f"the leader sent offset {appended.last_offset} where {offset} is next"
            )
        if appended.records <= appended.last_offset - offset:
            self._allow_gaps()
        self._append(records, appended, now_ms)
        for epoch_number, start in starts.items():
            if epoch_number != self.epochs.latest:
                self._epoch_file.assign(LeaderEpoch(epoch_number), Offset(start))
        return appended

    def begin_epoch(self, leader_epoch: LeaderEpoch) -> None:
        """This replica leads in `leader_epoch` from the log end on (KIP-101)."""
        if leader_epoch < self.epochs.latest:
            raise InvariantViolationError(f"{self}: epoch {leader_epoch} after epoch {self.epochs.latest}")
        self._epoch_file.assign(leader_epoch, self.log_end_offset)

    def _append(self, records: Bytes, appended: Appended, now_ms: int) -> Appended:
        segments = self._segments
        active = segments.active
        try:
            segments.append(records, appended, now_ms)
            if segments.active is not active:
                self._take_snapshot()
        except StorageError as error:
            self.note_failed_write(error)
            raise
        self.wants_sync = segments.wants_sync
        self.log_end_offset = appended.last_offset + 1  # type: ignore[assignment]
        self._note_producers(records, appended.first_offset)
        if self.tail is not None:
            self.tail.add(records, appended.first_offset, self.log_end_offset)
        return appended

    def _note_producers(self, records: Bytes, first_offset: Offset) -> None:
        """Apply the newest append. If it has a marker that cannot be decoded, remove it: recovery could not pass it.

        Decoding markers before the write would take a pass in Python over every run of batches.
        """
        try:
            self._producers.note(records, self._kernels.note)
        except (CorruptionError, ApiError) as error:  # the second: an unknown codec, or too many bytes
            try:
                self.truncate_to(first_offset)
            except StorageError as failure:
                self._failure = failure
                raise
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"the leader sent a malformed marker: {error}") from None

    def note_failed_write(self, error: StorageError) -> None:
        """Refuse further appends, unless the disk was only full."""
        if not isinstance(error, DiskFullError):
            self._failure = error

    def _refusal(self) -> StorageError:
        return StorageError(f"{self} takes no appends: {self.offline}")
