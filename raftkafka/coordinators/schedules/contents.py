"""Finds the keys, values and headers of a schedule's next records in its log.

The records that are due together lie in different batches, and a batch can only be verified and decompressed
whole. So its first read notes the places of its records that come soon, and each of these is then read by itself.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.schedules.waiting import Entry
from raftkafka.coordinators.schedules.picking import Body, Picker
from raftkafka.coordinators.schedules.places import Place, Places, Run
from raftkafka.coordinators.schedules.reading import read_committed, read_several, section_of, visit_batches
from raftkafka.coordinators.schedules.scratch import Scratches
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.due_times import DueTimes, due_times
from raftkafka.record.header import BatchHeader, read_header
from raftkafka.storage.read.planned_read import ReadResult

RUN_BYTES: Final = 128 << 10
"""A run has this much of the log, or one larger batch."""
RUN_UNPACKED_BYTES: Final = 1 << 20
"""A run also ends with the batch that brings its decompressed records to this size."""
RUNS_AT_ONCE: Final = 16
LOOKED_AHEAD: Final = 64
"""The runs of so many of the next records are read together."""
SOON_MS: Final = 3_600_000
SOON_MS_PER_BYTE: Final = 32
"""A record comes soon if it is within both limits. A short run is cheaper to read again than to remember for long."""


class Contents:
    """One leadership's reads of one partition. They raise ApiError."""

    def __init__(self, partition: Partition, scratches: Scratches) -> None:
        self._partition = partition
        self._scratch = scratches.beside(partition.log.directory)
        self._picker = Picker(partition.log.reads, self._scratch)
        self.places = Places(self._scratch)
        self._held: dict[int, Body] = {}
        """The last result, because the target first checks a batch and then gets it."""
        self._run_offsets = 1
        """How many offsets the last run had. Records that are closer than this probably share a run."""

    async def of(self, entries: Sequence[Entry], *, now_ms: int, bytes_max: int | None = None) -> list[Body]:
        """The bodies of the first of these sorted entries that fit `bytes_max`, and at least one."""
        offsets = [offset for _, offset in entries]
        if bytes_max is not None or not all(each in self._held for each in offsets):
            places = await self._locate(offsets, (entries[0][0], max(now_ms, entries[-1][0])), bytes_max)
            del offsets[len(places) :]
            self._held = await self._picker.pick(places)
            await self._read_whole([each for each in offsets if each not in self._held])
        return [self._held[each] for each in offsets]

    async def entry_at(self, offset: int) -> Entry:
        """Raises OFFSET_OUT_OF_RANGE if no client's record has this offset."""
        partition = self._partition
        if not partition.log.log_start_offset <= offset < partition.log.log_end_offset:
            why = "its log ends before that" if offset >= partition.log.log_end_offset else "that offset is deleted"
            raise ApiError(
                ErrorCode.OFFSET_OUT_OF_RANGE, f"{partition} has no scheduled record at offset {offset}: {why}"
            )
        header, _, times = await self._batch_at(offset)
        return times.times_ms[offset - header.base_offset], offset

    def end_round(self) -> None:
        self._held = {}
        self._scratch.yield_to_logs()

    async def _locate(self, offsets: list[int], due_ms: tuple[int, int], bytes_max: int | None) -> list[Place]:
        """The places of the first records that fit. All records are due within `due_ms`."""
        places: list[Place] = []
        size = 0
        for at, offset in enumerate(offsets):
            while (place := self.places.find(offset)) is None:
                await self._note_runs(offsets[at : at + LOOKED_AHEAD], due_ms)
                runner.progressed()
            size += place.size
            if places and bytes_max is not None and size > bytes_max:
                break
            places.append(place)
        return places

    async def _note_runs(self, offsets: Iterable[int], due_ms: tuple[int, int]) -> None:
        """Read several runs side by side. Afterwards the lowest of these offsets that had no place has one."""
        ends: dict[int, int | None] = {}
        following = 0
        for offset in sorted(offsets):
            if offset >= following and len(ends) < RUNS_AT_ONCE and self.places.find(offset) is None:
                ends[offset] = self.places.make_room(offset)
                following = offset + self._run_offsets
        reads = await read_several(self._partition, ends, max_bytes=RUN_BYTES)
        for offset, read in sorted(reads.items()):
            if self.places.find(offset) is not None:
                continue
            if read.unfit_bytes:
                # Large batches are read one by one, which bounds the memory.
                large = await read_committed(self._partition, offset, max_bytes=read.unfit_bytes, end=ends[offset])
                await self._note_run(offset, large, due_ms)
            else:
                await self._note_run(offset, read, due_ms)

    async def _note_run(self, offset: int, read: ReadResult, due_ms: tuple[int, int]) -> None:
        last_ms = due_ms[1] + min(SOON_MS, SOON_MS_PER_BYTE * len(read.records))
        run = Run(read.first_offset, read.position, first_ms=due_ms[0], last_ms=last_ms)
        unpacked, unpacked_bytes = bytearray(), 0

        def note(position: int, header: BatchHeader, section: memoryview) -> bool:
            nonlocal unpacked_bytes
            run.add(position, header, section, unpacked)
            unpacked_bytes += len(section)
            return unpacked_bytes < RUN_UNPACKED_BYTES

        def keep_unpacked() -> None:
            """One function does both, so that a cancellation cannot leave an extent without a run."""
            run.extent = self._scratch.put(unpacked, self._partition.log.directory)
            self.places.add(run)

        await visit_batches(read.records, note)
        if run.place_of(offset) is None:
            raise self._no_record(offset)
        if unpacked:
            await in_slices(keep_unpacked)
        else:
            self.places.add(run)
        self._run_offsets = run.end - run.start

    async def _read_whole(self, offsets: list[int]) -> None:
        """Get the records that their places did not yield from their batches. This read reports a damaged log."""
        missing = sorted(offsets, reverse=True)
        while missing:
            header, section, times = await self._batch_at(missing[-1])
            while missing and missing[-1] < header.next_offset:
                offset = missing.pop()
                self._held[offset] = Body(times.body(section, offset - header.base_offset), header.compression)
            runner.progressed()

    async def _batch_at(self, offset: int) -> tuple[BatchHeader, memoryview, DueTimes]:
        """The header, the records and the due times of the batch with this offset."""
        read = await read_committed(self._partition, offset, max_bytes=1)
        if len(read.records) and not (header := read_header(read.records)).is_control:
            section = await section_of(read.records, 0, header)
            times = due_times(section)
            if 0 <= offset - header.base_offset < len(times.times_ms):
                return header, section, times
        raise self._no_record(offset)

    def _no_record(self, offset: int) -> ApiError:
        return ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, f"{self._partition} has no scheduled record at offset {offset}")
