"""One run of `rk produce`: reads lines, sends their records and reports the result."""

from __future__ import annotations

import asyncio
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, aclosing, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from json import dumps
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from raftkafka.cli.commands.produce.acknowledgements import DeliveryReport
from raftkafka.cli.commands.produce.lookahead import Groups, held_back, second_reading
from raftkafka.cli.commands.produce.records import Draft, Drafts
from raftkafka.cli.commands.produce.retention import Configs, RetentionGuard
from raftkafka.cli.commands.produce.sizes import LARGE_LINE_BYTES, for_large_lines, with_remedy
from raftkafka.cli.commands.produce.text import Text
from raftkafka.client.producer.futures import claim_batch
from raftkafka.client.producer.producer import Producer
from raftkafka.client.types import BatchMetadata, Headers, RecordMetadata, WallClock
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.rate import Pace
from raftkafka.operations.terminal.live_line import LiveLine
from raftkafka.operations.terminal.output import as_json, no_partition, say, sentence
from raftkafka.operations.terminal.session import told_when_slow
from raftkafka.operations.text_formats.lines import read_descriptor, read_file

if TYPE_CHECKING:
    from raftkafka.schemas.encoder import Encoder

_PROGRESS_S: Final = 0.5


@dataclass(kw_only=True)
class Sending:
    """One run: lines go out, acknowledgements come in, the first failure ends it."""

    topic: str
    file: Path | None
    partition: int | None
    repartition: bool
    text: Text
    drafts: Drafts
    headers: Headers
    rate: float | None
    places_known: bool
    reports_places: bool
    """Whether the report will be read. Its digests cost more than sending the lines."""
    read_configs: Callable[[], Awaitable[Configs | None]] | None
    """Gets the topic's configs. It is None if its retention is not to be checked."""

    def __post_init__(self) -> None:
        self._pace = None if self.rate is None else Pace(self.rate, time.monotonic)
        self._taken = self._partitions = self._moved = 0
        self._progress = LiveLine()
        self._is_typed = self.file is None and sys.stdin.isatty()
        self._shown_at = time.monotonic()
        self._failure: BaseException | None = None
        self._guard: RetentionGuard | None = None
        self._stack = AsyncExitStack()
        self._large_producer: Producer | None = None
        """Started for the first large line. The other lines stay in requests of the usual size."""
        self._batches: dict[object, list[bytes]] = {}
        """The last lines of each batch that has no outcome yet. A callback for each line would cost more than sending it."""
        self._report = DeliveryReport(self.topic, lambda: time.monotonic() * 1000)

    async def send_all(self, encoders: AbstractAsyncContextManager[Mapping[str, Encoder]], **settings: Any) -> None:
        """Send the lines of the file, or of stdin, through a producer with these settings.

        Raises:
            ApiError: the topic or partition is not available. Later delivery failures are reported by `finish`.
            RegistryError: a subject is not available.
            OSError: the lines cannot be read.
        """
        with _source(self.file) as chunks:
            async with encoders as self.drafts.encoders, Producer(**settings) as producer, self._stack:
                # Report an unavailable topic immediately, not after the first line.
                with told_when_slow(settings["bootstrap_servers"], settings["max_block_ms"]):
                    self._partitions = await producer.partitions_for(self.topic)
                if self.partition is not None and self.partition >= self._partitions:
                    missing = no_partition(self.topic, self.partition, self._partitions)
                    raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, missing)
                try:
                    async for group in await self._guarded(self.text.groups(chunks)):
                        for part in (group,) if self._pace is None else self._pace.steps(group):
                            if self._failure is not None:
                                break
                            # A large line is a group of its own. With acks=0, its refusal would go unnoticed.
                            if len(part[0]) > LARGE_LINE_BYTES and self.places_known:
                                await self._send_alone(producer, part, settings)
                            else:
                                await self._send(producer, part)
                        if self._failure is not None:
                            break
                except RaftKafkaError as error:
                    self._failure = self._failure or error
                except ValueError as error:
                    self._failure = self._failure or RaftKafkaError(f"{self.file or 'stdin'}: {error}")
                await producer.flush()

    def finish(self, report: Path | None, *, json: bool, interrupted: bool) -> int:
        """Print the result and return the exit code."""
        self._progress.close()
        document = self._report.as_json()
        if report is not None:
            report.write_text(dumps(document) + "\n", encoding="utf-8")
        if json:
            as_json(document)
        for notice in self.drafts.notices():
            say(notice)
        if self._moved:
            say(f"{self._moved} records name a missing partition: its number is taken modulo {self._partitions}")
        unknown = self._taken - self._report.lines
        if self._failure is not None or unknown:
            reason = sentence(with_remedy(self._failure, self.topic)) if self._failure is not None else "interrupted"
            say(f"{reason} ({self._report.lines} lines acknowledged, {unknown} failed or unknown)")
            return 1
        if not json and (interrupted or not sys.stdin.isatty()):
            say(f"{self._report.lines} lines in {self._report.seconds:.2f} s")
        return 0

    async def _guarded(self, groups: Groups) -> Groups:
        """Refuse a copy that would expire, as early as the input allows. Raises ExpiryError, as the result may."""
        if self.read_configs is None:
            return groups
        new_guard = partial(
            RetentionGuard,
            self.topic,
            await self.read_configs(),
            partitions=self._partitions,
            now_ms=WallClock().now_ms,
        )
        early_guard, drafts = new_guard(), self.drafts.unencoded()
        if not early_guard.has_limits:
            return groups
        self._guard = new_guard()
        chunks = second_reading(self.file)

        async def examine(group: list[bytes]) -> bool:
            found, problem = await drafts.of(group)
            for each in found:
                early_guard.admit(each, self._place(each))
            # A pipe whose lines have no timestamps is no copy, and must not wait.
            is_live = chunks is None and bool(found) and all(each.timestamp_ms is None for each in found)
            return problem is None and not is_live

        if chunks is None:
            return await self._stack.enter_async_context(aclosing(held_back(groups, examine)))
        with suppress(ValueError):  # The second pass reports it, after it has sent the earlier lines.
            async for group in self.text.silent().groups(chunks):
                if not await examine(group):
                    break
        return groups

    async def _send_alone(self, usual: Producer, group: Sequence[bytes], settings: Mapping[str, Any]) -> None:
        """Send a large line after all earlier ones, and await its outcome: if it is refused, no later line is written."""
        await self._settle(usual)
        if self._failure is not None:
            return
        if self._large_producer is None:
            self._large_producer = await self._stack.enter_async_context(Producer(**for_large_lines(settings)))
        await self._send(self._large_producer, group)
        await self._settle(self._large_producer)

    @staticmethod
    async def _settle(producer: Producer) -> None:
        await producer.flush()
        await asyncio.sleep(0)  # runs the callbacks of the last records

    async def _send(self, producer: Producer, group: Sequence[bytes]) -> None:
        if self._pace is not None and (wait_s := self._pace.wait_s(len(group))):
            await asyncio.sleep(wait_s)
        self._show_progress()
        if self.drafts.are_plain and not self.headers:
            await self._send_group(producer, group)
        else:
            await self._send_one_by_one(producer, group)

    async def _send_group(self, producer: Producer, group: Sequence[bytes]) -> None:
        self._taken += len(group)
        await producer.ready()  # no timeout needed: the first expired record ends the command
        future = await producer.send_batch(self.topic, group, partition=self.partition)

        def done(future: asyncio.Future[BatchMetadata]) -> None:
            if self._succeeded(future):
                self._acknowledged(future.result().partition, future.result().base_offset, group)

        future.add_done_callback(done)

    async def _send_one_by_one(self, producer: Producer, group: Sequence[bytes]) -> None:
        drafts, problem = await self.drafts.of(group)
        await producer.ready()
        for each in drafts:
            partition = self._place(each)
            if self._guard is not None:
                self._guard.admit(each, partition)
            self._moved += self.partition is None and partition not in (None, each.partition)
            self._taken += 1
            try:
                future = producer.send(
                    self.topic,
                    each.value,
                    key=each.key,
                    partition=partition,
                    timestamp_ms=each.timestamp_ms,
                    headers=(*each.headers, *self.headers),
                )
            except ApiError as error:
                raise ApiError(error.code, f"line {each.number}: {error.message}") from None
            if (lines := self._batches.get(batch := claim_batch(future))) is None:
                lines = self._follow(batch, future)
            lines.append(each.line)
        if problem is not None:
            raise ValueError(problem)

    def _follow(self, batch: object, first: asyncio.Future[RecordMetadata]) -> list[bytes]:
        """A list for the lines that get consecutive offsets, from that of `first`."""
        lines: list[bytes] = []
        if batch is None:
            self._batches.clear()  # this record may come between two others of any batch
        else:
            self._batches[batch] = lines

        def done(future: asyncio.Future[RecordMetadata]) -> None:
            self._batches.pop(batch, None)
            if self._succeeded(future):
                self._acknowledged(future.result().partition, future.result().offset, lines)

        first.add_done_callback(done)
        return lines

    def _place(self, draft: Draft) -> int | None:
        """Records of one partition stay together, which keeps their order."""
        if self.partition is not None or self.repartition or draft.partition is None:
            return self.partition
        return draft.partition % self._partitions

    def _show_progress(self) -> None:
        if self._progress.visible and not self._is_typed and time.monotonic() - self._shown_at > _PROGRESS_S:
            self._shown_at = time.monotonic()
            seconds = max(self._report.seconds, _PROGRESS_S)
            self._progress.show(f"{self._report.lines:,} lines, {self._report.lines / seconds:,.0f} per second")

    def _acknowledged(self, partition: int, first_offset: int, lines: Sequence[bytes]) -> None:
        if self.places_known and self.reports_places:
            self._report.acknowledge(partition, first_offset, lines)
        else:
            self._report.count(lines)

    def _succeeded(self, future: asyncio.Future[BatchMetadata] | asyncio.Future[RecordMetadata]) -> bool:
        if future.cancelled():
            return False
        error = future.exception()
        if error is not None:
            self._failure = self._failure or error
        return error is None


@contextmanager
def _source(file: Path | None) -> Iterator[AsyncIterator[bytes]]:
    """Chunks of the file, or of stdin. A special file such as a named pipe may block, like stdin."""
    if file is not None and file.is_file():
        yield read_file(str(file))
        return
    with open(file or 0, "rb", buffering=0, closefd=file is not None) as source:
        yield read_descriptor(source.fileno())
