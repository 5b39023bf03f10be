"""One run of `rk link resend`.

Invariant: the whole file is checked before the first record is sent, because a second run would repeat that record.
"""

from __future__ import annotations

import asyncio
import json
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from raftkafka._input_files import checked_path
from raftkafka.cli.commands.produce.records import Draft, Drafts
from raftkafka.cli.commands.produce.retention import RetentionGuard, configs_of
from raftkafka.cli.commands.produce.sizes import with_remedy
from raftkafka.cli.commands.produce.text import Text
from raftkafka.client.admin.admin import Admin
from raftkafka.client.producer.producer import Producer
from raftkafka.client.types import RecordMetadata, WallClock
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.operations.terminal.output import counted, sentence
from raftkafka.operations.text_formats.lines import LINE_MAX_BYTES, read_file

_BATCH_BYTES_MAX: Final = 512 << 10
_SETTINGS: Final[dict[str, Any]] = {
    "client_id": "rk-resend",
    "max_request_size": LINE_MAX_BYTES,
    "buffer_memory": 2 * LINE_MAX_BYTES,
}


class Salvaged:
    """The records of some topics in the output of `rk link salvage`. `counts` has the acknowledged ones by topic."""

    def __init__(self, path: Path, topics: Sequence[str]) -> None:
        self._path = path
        self._failure: BaseException | None = None
        self.counts = dict.fromkeys(topics, 0)
        self.undecided = 0

    async def check(self) -> None:
        """Read the whole file. Raises RaftKafkaError and OSError."""
        os.stat(checked_path(self._path))
        if not self._path.is_file():
            raise RaftKafkaError(f"{self._path} is not a regular file")
        found = {topic async for topic, _ in self._records()}
        if missing := [each for each in self.counts if each not in found]:
            raise RaftKafkaError(f"{self._path} has no decided record of the topic {missing[0]!r}")

    async def limit_bytes(self, admin: Admin) -> int:
        """The smallest size limit of the topics, or 0 if one is unknown. Each record is then sent alone."""
        limits = await admin.describe_topic_config("max.message.bytes", self.counts)
        return min([int(limits.get(topic) or 0) for topic in self.counts])

    async def check_retention(self, admin: Admin, partitions: Mapping[str, int]) -> None:
        """Raises ExpiryError if a topic would soon delete one of the records."""
        guards = {
            topic: RetentionGuard(topic, await configs_of(admin, topic), partitions=count, now_ms=WallClock().now_ms)
            for topic, count in partitions.items()
        }
        async for topic, draft in self._records():
            guards[topic].admit(draft, _place(draft, partitions[topic]))

    async def resend(
        self, limit_bytes: int, check: Callable[[Mapping[str, int]], Awaitable[None]], **settings: Any
    ) -> None:
        """Send the records through a producer with these settings. Raises RaftKafkaError and OSError.

        `check` gets each topic's number of partitions before the first record is sent, when missing topics have been created.
        """
        # The producer does not split a batch that is refused. The other half is room for its header.
        large_bytes = min(_BATCH_BYTES_MAX, limit_bytes // 2)
        # A record may have met its topic's size limit only because it was compressed.
        async with Producer(**_SETTINGS, compression_type="zstd", batch_size=large_bytes, **settings) as producer:
            partitions = {topic: await producer.partitions_for(topic) for topic in self.counts}
            await check(partitions)
            try:
                async for topic, draft in self._records():
                    is_large = len(draft.line) > large_bytes
                    await (_settle(producer) if is_large else producer.ready())
                    if self._failure is not None:
                        break
                    if is_large:
                        await self._send_alone(producer, topic, draft, partitions[topic], settings)
                    else:
                        self._send(producer, topic, draft, partitions[topic])
                await producer.flush()
            except RaftKafkaError as error:
                self._failure = self._failure or error
        if self._failure is not None:
            produced = counted(sum(self.counts.values()), "record")
            raise RaftKafkaError(
                f"{sentence(self._failure)} (produced {produced}; a second run starts at the first line)"
            )

    async def _send_alone(
        self, producer: Producer, topic: str, draft: Draft, partitions: int, settings: Mapping[str, Any]
    ) -> None:
        """Await the outcome of a large record: if it is refused, exactly the records before it are produced."""
        sent = self._send(producer, topic, draft, partitions)
        await _settle(producer)
        if isinstance(error := sent.exception(), ApiError) and error.code is ErrorCode.MESSAGE_TOO_LARGE:
            # Compression makes random bytes a little larger.
            self._failure = None
            async with Producer(**_SETTINGS, **settings) as plain:
                self._send(plain, topic, draft, partitions)
                await _settle(plain)

    def _send(self, producer: Producer, topic: str, draft: Draft, partitions: int) -> asyncio.Future[RecordMetadata]:
        def done(future: asyncio.Future[RecordMetadata]) -> None:
            if future.cancelled():
                return
            if (error := future.exception()) is None:
                self.counts[topic] += 1
            elif self._failure is None:
                self._failure = RaftKafkaError(f"line {draft.number}: {sentence(with_remedy(error, topic))}")

        sent = producer.send(
            topic,
            draft.value,
            key=draft.key,
            partition=_place(draft, partitions),
            timestamp_ms=draft.timestamp_ms,
            headers=draft.headers,
        )
        sent.add_done_callback(done)
        return sent

    async def _records(self) -> AsyncIterator[tuple[str, Draft]]:
        drafts, number = Drafts(documents=True, key_separator=None), 0
        self.undecided = 0
        try:
            async for lines in Text(convert=True, tell=None).groups(read_file(str(self._path))):
                for text in lines:
                    number += 1
                    found, problem = await drafts.of([text])
                    if problem is not None:
                        raise ValueError(problem)
                    for draft in found:
                        topic, is_undecided = _origin(text, number)
                        if topic in self.counts and is_undecided:
                            self.undecided += 1
                        elif topic in self.counts:
                            yield topic, draft
        except ValueError as error:
            raise RaftKafkaError(f"{self._path} is not the output of `rk link salvage`: {error}") from None


def _place(draft: Draft, partitions: int) -> int | None:
    """The lost site may have added partitions. Their records are placed by their keys."""
    return draft.partition if draft.partition is not None and draft.partition < partitions else None


async def _settle(producer: Producer) -> None:
    await producer.flush()
    await asyncio.sleep(0)  # runs the callbacks of the last records


def _origin(text: bytes, number: int) -> tuple[str, bool]:
    """The topic of a line that `Drafts` has accepted, and whether its transaction was still open."""
    document = json.loads(text)
    if not isinstance(topic := document.get("topic"), str):
        raise ValueError(f'line {number} has no "topic"')
    return topic, bool(document.get("undecided"))
