"""`rk consume` without a group: one consumer reads all partitions, with one write per response.

Values are read a batch at a time, at a tenth of the cost of single records. Every other output needs whole records.
"""

from __future__ import annotations

import asyncio
import sys
from bisect import bisect_left
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from itertools import groupby
from operator import attrgetter, itemgetter
from pathlib import Path
from typing import Final

from raftkafka.cli.admin import admin_of
from raftkafka.cli.commands.consume.formats import Form, Lines, lines, value_line, values
from raftkafka.cli.commands.consume.hidden import await_hidden_records
from raftkafka.cli.commands.consume.last import last_records
from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.offsets import LATEST
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.operations.terminal.escaping import for_terminal
from raftkafka.operations.terminal.output import no_partition, say
from raftkafka.operations.terminal.session import told_when_slow
from raftkafka.record.iterate import Record

_POLL_MS: Final = 500
_TOPIC_WAIT_S: Final = 1.0
"""How long to wait for a new topic to reach the broker's metadata."""
_RECORDS_PER_POLL: Final = 5_000

Write = Callable[[bytes], Awaitable[None]]


@dataclass(kw_only=True)
class Reading:
    """One run, which starts and stops `consumer`. `waiting_for` holds the bootstrap servers and the timeout in ms."""

    consumer: Consumer = field(kw_only=False)
    topic: str
    only_partition: int | None
    from_beginning: bool
    offset: int | None
    timestamp: int | None
    max_messages: int | None
    """How many records may still be written."""
    until_end: bool
    last: int | None = None
    read_committed: bool = False
    form: Form
    decoded: Lines | None = None
    waiting_for: tuple[str, int]
    is_incomplete: bool = False
    """The run has ended before committed records that an open transaction hides."""

    async def to(self, output: Path | None) -> None:
        """Write to the file, or to stdout.

        Raises:
            ApiError: the topic, partition or start offset is not available.
            OSError: the output cannot be written; BrokenPipeError if its reader has closed it.
        """
        async with self.consumer:
            partitions = await self._partitions()
            # First, so that records which arrive in between do not look hidden.
            written = await self._high_watermarks(partitions) if self.until_end and self.read_committed else {}
            with told_when_slow(*self.waiting_for):
                ends = await self.consumer.end_offsets(partitions)
            lacking = await await_hidden_records(self.consumer, ends, written, self.waiting_for)
            for each, end in written.items():
                if end > (first := max(ends[each], self.offset or 0)):
                    say(
                        f"an open transaction hides the offsets {first} to {end - 1} of {each} from read_committed; "
                        "see `rk transaction describe`"
                    )
            with told_when_slow(*self.waiting_for):
                starts = await self._starts(partitions, ends)
            last = [] if self.last is None else await last_records(self.consumer, self.last, ends)
            self.consumer.assign(partitions)
            for each, start in starts.items():
                self.consumer.seek(each, start)
            async with writing_to(output) as write:
                await self._write_in_order(write, self._counted(last))
                await self._follow(write, starts, ends)
            self.is_incomplete = lacking and self.max_messages != 0
            if self.is_incomplete:
                say(
                    "the output lacks committed records behind an open transaction; repeat the command when it has ended"
                )

    @property
    def _values_suffice(self) -> bool:
        return self.form is value_line and self.decoded is None

    def _counted[Item](self, items: list[Item]) -> list[Item]:
        """The items that may still be written, which count as written."""
        if self.max_messages is not None:
            items = items[: self.max_messages]
            self.max_messages -= len(items)
        return items

    async def _lines(self, partition: TopicPartition, records: Sequence[Record]) -> list[bytes]:
        if self.decoded:
            return await self.decoded(partition, records)
        return lines(self.form, partition, records)

    async def _write_in_order(self, write: Write, records: Sequence[tuple[TopicPartition, Record]]) -> None:
        grouped = groupby(sorted(records, key=itemgetter(0)), itemgetter(0))
        left = {each: iter(await self._lines(each, [record for _, record in pairs])) for each, pairs in grouped}
        await write(b"".join([next(left[each]) for each, _ in records]))

    async def _partitions(self) -> list[TopicPartition]:
        found = await known_partitions(self.consumer, self.topic, self.waiting_for)
        only = self.only_partition
        if only is None:
            return found
        if only >= len(found):
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, no_partition(self.topic, only, len(found)))
        return [found[only]]

    async def _high_watermarks(self, partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        async with admin_of(*self.waiting_for) as admin:
            found = await admin.list_offsets(dict.fromkeys(partitions, LATEST))
        return {each: found[each].offset for each in partitions}

    async def _starts(
        self, partitions: Sequence[TopicPartition], ends: Mapping[TopicPartition, int]
    ) -> Mapping[TopicPartition, int]:
        if self.offset is not None:
            beyond = [each for each in partitions if self.until_end and self.offset > ends[each]]
            if beyond:
                # Without a stop offset this check is not needed: the broker refuses the fetch, or the record arrives
                # later.
                where = f"{beyond[0].topic}-{beyond[0].partition} ends at {ends[beyond[0]]}"
                raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, f"{where}, before offset {self.offset}")
            return dict.fromkeys(partitions, self.offset)
        if self.from_beginning:
            return await self.consumer.beginning_offsets(partitions)
        if self.timestamp is not None:
            found = await self.consumer.offsets_for_times(dict.fromkeys(partitions, self.timestamp))
            return {each: ends[each] if place is None else place.offset for each, place in found.items()}
        return ends

    async def _follow(
        self, write: Write, starts: Mapping[TopicPartition, int], ends: Mapping[TopicPartition, int]
    ) -> None:
        """Output records until the limit or the end is reached, or the output is closed."""
        unfinished = {each for each, end in ends.items() if starts[each] < end}
        while self.max_messages != 0 and not (self.until_end and not unfinished):
            await self._write_next(write, ends if self.until_end else {})
            if self.until_end:
                # The position also passes transaction markers and compaction gaps.
                for each in [each for each in unfinished if await self.consumer.position(each) >= ends[each]]:
                    self.consumer.pause(each)
                    unfinished.remove(each)

    async def _write_next(self, write: Write, ends: Mapping[TopicPartition, int]) -> None:
        """Poll once, and write the records that precede the end of their partition, if it has one."""
        if self._values_suffice:
            for each, first, _, items in await self.consumer.poll_values(_POLL_MS):
                await write(values(self._counted(items[: max(0, ends[each] - first)] if ends else items)))
            return
        most = min(self.max_messages or _RECORDS_PER_POLL, _RECORDS_PER_POLL)
        for each, records in (await self.consumer.poll(_POLL_MS, most)).items():
            wanted = records[: bisect_left(records, ends[each], key=attrgetter("offset"))] if ends else records
            await write(b"".join(await self._lines(each, self._counted(wanted))))


async def known_partitions(consumer: Consumer, topic: str, waiting_for: tuple[str, int]) -> list[TopicPartition]:
    """Return all partitions. Unlike the client, fail quickly if the topic is missing."""
    try:
        async with asyncio.timeout(_TOPIC_WAIT_S):
            return await consumer.partitions_for(topic)
    except TimeoutError:
        # The admin client tells the cases apart: it waits for a silent cluster and fails for a missing topic.
        async with admin_of(*waiting_for) as admin:
            await admin.describe_topics([topic])
        return await consumer.partitions_for(topic)


@asynccontextmanager
async def writing_to(output: Path | None, *, appends: bool = False) -> AsyncIterator[Write]:
    """A function that writes to the file, or to stdout."""
    if output is None:
        yield _to_stdout
        return
    import aiofiles

    async with aiofiles.open(output, "ab" if appends else "wb", buffering=0) as file:
        is_terminal = await file.isatty()

        async def to_file(text: bytes) -> None:
            view = memoryview(for_terminal(text, sys.stdout.encoding) if is_terminal else text)
            while view:
                view = view[await file.write(view) :]

        yield to_file


async def _to_stdout(text: bytes) -> None:
    sys.stdout.buffer.write(text)
    sys.stdout.buffer.flush()
