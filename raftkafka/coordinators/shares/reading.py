"""Reads records for one ShareFetch, and acquires them.

Reads go through the planned reads of the log, which verify every batch (I15), within the memory of fetches
(docs/design/fetch.md). Invariant: a record is acquired only from bytes that were read in this leadership, below the end
offset (S5).
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final

from raftkafka.broker.fetch.memory import Reservation
from raftkafka.broker.fetch.records import ON_LOOP_BYTES
from raftkafka.broker.partitions.either_tier import aborted_in
from raftkafka.coordinators.rules.shares.delivery import Delivery
from raftkafka.coordinators.rules.shares.losses import Loss
from raftkafka.coordinators.rules.shares.portions import spare_for
from raftkafka.coordinators.rules.shares.timeouts import REQUEST_TIMEOUT_S
from raftkafka.coordinators.shares.batches import Batches
from raftkafka.coordinators.shares.gaps import pass_over
from raftkafka.coordinators.shares.key_reading import KEYS_READ_BYTES, read_keys
from raftkafka.coordinators.shares.share_partition import ShareContext, SharePartition
from raftkafka.model.api.share_fetch import BATCH_OPTIMIZED, RESERVE, ShareFetch
from raftkafka.model.errors import ApiError
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import Offset
from raftkafka.record.header import iter_headers
from raftkafka.settings.values import ShareGroupSettings
from raftkafka.storage.read.planned_read import ReadResult

READS_MAX: Final = 64
"""Of one partition in one attempt. Records that are delivered again may lie far apart."""
READ_MIN_BYTES: Final = 4 << 10
Wake = Callable[[], None]


@mutable
class Taken:
    """What a fetch has of one share-partition."""

    share: SharePartition
    delivery: Delivery
    pieces: list[memoryview]


@mutable
class ColdRead:
    """A read that needs the device, or is too large for the event loop. The fetch carries it out and tries again."""

    share: SharePartition
    offset: Offset
    end: Offset
    max_bytes: int
    result: ReadResult | None = None


class ShareReader:
    """`size_bytes` counts the records that were taken. After `read`, the fetch looks at `cold`, `lacks_memory`,
    `has_left_suspect`, and at `awaits_store` and `store_error`, which hold up only that partition (O7).
    """

    def __init__(
        self,
        request: ShareFetch,
        reservation: Reservation,
        context: ShareContext,
        takes_suspects: Callable[[], bool],
    ) -> None:
        self._takes_suspects = takes_suspects
        self._request = request
        self._context = context
        self._max_bytes = max(1, min(request.max_bytes, ON_LOOP_BYTES))
        self._left_records = request.max_records
        self.reservation = reservation
        self.taken: list[Taken] = []
        self.size_bytes = 0
        self.cold: ColdRead | None = None
        self.lacks_memory = self.has_left_suspect = self.awaits_store = False
        self.store_error: ApiError | None = None

    @property
    def is_full(self) -> bool:
        is_waiting = self.lacks_memory or (self.cold is not None and self.cold.result is None)
        return self._left_records <= 0 or self.size_bytes >= self._max_bytes or is_waiting

    def readable_bytes(self, share: SharePartition) -> int:
        """Roughly, for `min_bytes`. Raises as `read`."""
        settings, deliveries = share.settings, share.ready()
        end = share.end_offset(settings)
        if deliveries is None or (wanted := deliveries.wanted(0, end, settings)) is None:
            return 0
        is_remote = share.partition.is_remote(wanted.start)
        planned = None if is_remote else share.partition.log.reads.plan_read(Offset(wanted.start), end)
        return self._request.min_bytes if planned is None or not planned.reaches_end else planned.available_bytes

    def read(self, share: SharePartition, wake: Wake) -> bool:
        """Take what the partition has. Returns False if it is known to have nothing left. A download calls `wake`. May pause.

        Raises:
            ApiError, CorruptionError, StorageError: as `Log.read`.
        """
        request, first, taken, spare = self._request, 0, None, 0
        self.awaits_store, self.store_error = False, None
        for _ in range(READS_MAX):
            settings, deliveries = share.settings, share.ready()
            end = share.end_offset(settings)
            if deliveries is None or (wanted := deliveries.wanted(first, end, settings)) is None:
                return deliveries is not None and first > 0 and deliveries.wanted(0, end, settings) is not None
            if self.is_full:
                break
            if deliveries.is_suspect(wanted.start, settings) and not self._takes_suspects():
                self.has_left_suspect = True
                break
            if taken is None and request.acquire_mode == BATCH_OPTIMIZED:
                spare = self._choose_size(share, settings, deliveries.waiting(end))
            is_unread = deliveries.is_unread(wanted.start)
            if (read := self._read(share, wanted, end, wake, KEYS_READ_BYTES if is_unread else READ_MIN_BYTES)) is None:
                if not (self.awaits_store and share.partition.is_remote(wanted.start)):
                    break
                first = share.partition.log.log_start_offset  # a remote retry does not hold up local records
                continue
            if not len(read.records):
                # Compaction has removed every batch from here to the end.
                deliveries.skip(range(wanted.start, end), Loss.COMPACTED)
                continue
            is_committed = settings.isolation_level == "read_committed"
            aborted = aborted_in(share.partition, wanted.start, read) if is_committed else ()
            batches = Batches(read.records, wanted.start, aborted)
            if is_unread:
                read_keys(share, deliveries, read.records, batches)
            if share.ready() is not deliveries or self.reservation.is_released:
                break
            if taken is None:
                delivery = Delivery(
                    member_id=request.member_id,
                    left=self._left_records,
                    acquired=[],
                    spare=spare,
                    is_bulk=share.pace.is_bulk(request.max_records),
                    reserves=request.acquire_mode >= RESERVE,
                    has_company=bool(self.taken),
                )
                taken = Taken(share=share, delivery=delivery, pieces=[])
            self._acquire(taken, batches)
            share.record_bytes = len(read.records) / (read.next_offset - read.first_offset)
            share.batch_bytes = len(read.records) // len(batches)
            first = read.next_offset
            if taken.delivery.left <= 0:
                break
        return True

    def _choose_size(self, share: SharePartition, settings: ShareGroupSettings, waiting: int) -> int:
        """Limit the fetch to the member's portion. Returns how many records it may add to finish a batch."""
        portion = share.pace.portion(waiting, share.sessions, settings, self._context.loop_time())
        if portion is None or portion >= self._request.max_records:
            return spare_for(self._request.max_records)
        self._left_records = min(self._left_records, portion)
        return 0

    def _acquire(self, taken: Taken, batches: Batches) -> None:
        share, delivery = taken.share, taken.delivery
        deliveries, settings = share.stored.deliveries, share.settings
        assert deliveries is not None
        # A lock must not end while the fetch waits for its write: that delivery would count. The response restarts it.
        leaves_by_s = self._context.now_s() + REQUEST_TIMEOUT_S
        left, begin = delivery.left, batches.stretches[0][0].start
        for offsets, has_records in batches.stretches:
            if not has_records:
                pass_over(deliveries, offsets, batches)
            elif delivery.left > 0:
                deliveries.acquire(delivery, offsets, batches.end_of, settings, leaves_by_s)
        deliveries.note_acquired(delivery, share.end_offset(settings))
        added = [(max(first, begin), last) for first, last, *_ in delivery.acquired if last >= begin]
        self._left_records -= left - delivery.left
        if added:
            if not taken.pieces:
                self.taken.append(taken)
            pieces = batches.containing(added, partial(self._context.open_batches.excerpt, share))
            taken.pieces += pieces
            self.size_bytes += sum(map(len, pieces))

    def _read(
        self, share: SharePartition, wanted: range, end: Offset, wake: Wake, least_bytes: int
    ) -> ReadResult | None:
        """None if the records must wait. As in a fetch, only the first batch of a response may exceed its limits."""
        offset, reservation, is_remote = Offset(wanted.start), self.reservation, share.partition.is_remote(wanted.start)
        cold = None if is_remote else self.cold  # the aborts of an earlier read may have left the disk
        if cold is not None and cold.share is share:
            self.cold, result = None, cold.result
            if result is not None and cold.offset <= offset < result.next_offset <= end and not result.unfit_bytes:
                return result if cold.offset == offset else _from(result, offset)
            if result is not None and cold.offset == offset and not result.unfit_bytes and cold.end == end:
                return result
        reservation.take(self._max_bytes)
        room = min(reservation.size_bytes, self._max_bytes) - self.size_bytes
        known = self._context.open_batches.at(share, offset)
        known = None if known is not None and is_remote and known.header.is_transactional else known
        if known is not None and len(known.batch) <= room and known.header.next_offset <= end:
            first, following = Offset(known.header.base_offset), Offset(known.header.next_offset)
            return ReadResult(records=memoryview(known.batch), first_offset=first, next_offset=following)
        expected = int(min(len(wanted), self._left_records) * share.record_bytes * 1.1)
        # A read returns whole batches. Without room for the last one, the fetch would have to read twice more.
        size = max(0, min(room, expected + max(least_bytes, share.batch_bytes)))
        read = self._at_once(share, offset, size, end, wake)
        if read is None and cold is not None and cold.share is share and cold.offset == offset:
            read = cold.result if cold.result is not None and cold.result.unfit_bytes else None
        if read is not None and read.unfit_bytes:
            size = read.unfit_bytes
            if size > room and self.taken:
                self._left_records = 0
                return None
            if size > reservation.size_bytes and not reservation.grow(size):
                self.lacks_memory = True
                return None
            read = self._at_once(share, offset, size, end, wake) if is_remote or size <= ON_LOOP_BYTES else None
        if read is None and not is_remote:
            self.cold = ColdRead(share=share, offset=offset, end=end, max_bytes=size)
        return read

    def _at_once(self, share: SharePartition, offset: Offset, size: int, end: Offset, wake: Wake) -> ReadResult | None:
        """None if that needs the device or a download."""
        if not (partition := share.partition).is_remote(offset):
            return partition.log.reads.read(offset, max_bytes=size, end=end, min_one=False)
        try:
            read = partition.remote_tier().read(partition, offset, max_bytes=size, end=end, wake=wake)
        except ApiError as error:
            read, self.store_error = None, error
        self.awaits_store = read is None
        return read


def _from(result: ReadResult, offset: Offset) -> ReadResult:
    """Without the batches below `offset`, which another member has acquired during the read."""
    position, header = next(each for each in iter_headers(result.records) if each[1].last_offset >= offset)
    records = memoryview(result.records)[position:]
    return ReadResult(records=records, first_offset=Offset(header.base_offset), next_offset=result.next_offset)
