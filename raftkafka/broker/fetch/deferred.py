"""Lets threads do the reads that an attempt has deferred, so that other requests do not wait for them.

Invariant: records that a thread has read are served only if the checks that came before the read still hold.
"""

from raftkafka.broker.fetch.answer import MISSES_MAX, Deferred, FetchAnswer
from raftkafka.broker.fetch.checks import misses_tombstones
from raftkafka.broker.fetch.empty_batches import RecordSearch
from raftkafka.broker.fetch.records import GROUP_READS
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import Offset
from raftkafka.storage.read.planned_read import ReadResult, read_off_loop


class DeferredReads:
    """The deferred reads of one fetch."""

    def __init__(self, fetch: FetchAnswer) -> None:
        self._fetch = fetch
        self._misses = 0

    async def settle(self) -> None:
        """Add their entries, and then do `FetchAnswer.settle`."""
        fetch = self._fetch
        for start in range(0, len(fetch.deferred), GROUP_READS):
            if fetch.reservation.is_released:
                break
            group = fetch.deferred[start : start + GROUP_READS]
            plans = [each.planned for each in group if each.planned is not None]
            await read_off_loop(plans, as_regions=fetch.takes_regions())
            for deferred in group:
                fetch.held_bytes -= deferred.size
                if self._accept(deferred) or await self._complete(deferred):
                    fetch.entries.append(deferred.row)
        fetch.deferred = []
        fetch.reservation.shrink(fetch.held_bytes)
        await in_slices(fetch.settle)

    def _accept(self, deferred: Deferred) -> bool:
        """Take a read if it has succeeded, and the checks that came before its plan still hold."""
        fetch, row, planned = self._fetch, deferred.row, deferred.planned
        if (
            planned is None
            or deferred.leader is None
            or row.state.leader is not deferred.leader
            or deferred.is_outdated()
            or row.fetch_offset < row.state.log_start_offset
        ):
            return False
        try:
            read = planned.outcome()
        except CorruptionError, StorageError:
            return False  # `_complete` meets the error again, and deals with it
        end = fetch.checks.tell(row)
        if read is None or (read.unfit_bytes and deferred.is_first) or fetch.may_stall(row, read, end):
            return False
        fetch.take_records(row, read, end)
        return True

    async def _complete(self, deferred: Deferred) -> bool:
        """Finish a read that has failed, has no valid plan, has found a large batch or has seen its partition change.

        Returns whether the row has an entry.
        """
        fetch, row = self._fetch, deferred.row
        try:
            # Leadership may have moved during a read, and the log may have been truncated and extended. Batches of a
            # later epoch would hide from a follower that its log diverges below them.
            if not self._may_serve(deferred):
                return False
            end = Offset(fetch.checks.tell(row))
            read = None if deferred.planned is None else deferred.planned.outcome()
            if read is None or (read.unfit_bytes and deferred.is_first) or fetch.may_stall(row, read, end):
                if self._misses >= MISSES_MAX:
                    return False
                read = await self._read_again(deferred, end)
                self._misses += not len(read.records)
                if not self._may_serve(deferred):
                    return False
            fetch.take_records(row, read, fetch.checks.tell(row))
            fetch.leaves_backlog = fetch.leaves_backlog or read.next_offset < end
        except ApiError as error:
            fetch.checks.refuse(row, error.code)
        except (CorruptionError, StorageError) as error:
            deferred.partition.take_offline(error)
            fetch.checks.refuse(row, ErrorCode.KAFKA_STORAGE_ERROR)
        return True

    async def _read_again(self, deferred: Deferred, end: Offset) -> ReadResult:
        """Read without a plan. Raises as `_may_serve` and `LogReads.read_cold`."""
        fetch, offset, reads = self._fetch, deferred.local_offset, deferred.partition.log.reads

        def make_room(size_bytes: int) -> bool:
            return deferred.is_first and fetch.reservation.grow(fetch.held_bytes + size_bytes)

        if not fetch.is_follower:
            search = RecordSearch(
                reads=reads,
                end=end,
                is_live=fetch.is_live(deferred.row),
                make_room=make_room,
                may_go_on=lambda: self._may_serve(deferred),
            )
            return await search.read(offset, deferred.size)
        read = await reads.read_cold(offset, max_bytes=deferred.size, end=end, min_one=False)
        if read.unfit_bytes and self._may_serve(deferred) and make_room(read.unfit_bytes):
            return await reads.read_cold(offset, max_bytes=read.unfit_bytes, end=end, min_one=False)
        return read

    def _may_serve(self, deferred: Deferred) -> bool:
        """False if the client has gone or has asked for something else, or if a follower has to start again now.

        Raises:
            ApiError: with the code of `RowChecks.check`, or OFFSET_OUT_OF_RANGE.
        """
        fetch, row = self._fetch, deferred.row
        if deferred.is_outdated() or fetch.reservation.is_released:
            return False
        if code := fetch.checks.check_again(row):
            raise ApiError(code)
        if row.replica is not deferred.partition:
            return False
        if deferred.local_offset < row.state.log_start_offset:
            # The log has forgotten which of the deleted records were aborted.
            raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE)
        return not (fetch.is_follower and misses_tombstones(row.replica, row, fetch.table))
