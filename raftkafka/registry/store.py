"""Keeps the state equal to `_schemas`, and writes to that topic. Layer 4.

Invariants: the state holds only records that were read from the leader. A caller of `catch_up` is served by a read that
was sent after its call.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.registry import SyncSchemas, SyncSchemasResponse
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NO_TOPIC_ID, TopicId
from raftkafka.model.slices import sliced
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_pairs
from raftkafka.registry.records import Record, decode
from raftkafka.registry.state import State
from raftkafka.schemas.documents import compact
from raftkafka.schemas.errors import Code, RegistryError

RECORD_MAX_BYTES: Final = 1_000_000
BEHIND_MAX_S: Final = 3_600.0
"""A state that is older is read anew, because compaction may have removed tombstones that it has not seen."""
_LOG: Final = logging.getLogger("raftkafka.registry")

Sync = Callable[[SyncSchemas], Awaitable[SyncSchemasResponse]]


@dataclass(slots=True, kw_only=True)
class Copy:
    """The state after the records below `offset`."""

    state: State = field(default_factory=State)
    topic_id: TopicId = NO_TOPIC_ID
    offset: int = 0


class Store:
    def __init__(self, sync: Sync) -> None:
        self.copy = Copy()
        self.problem: str | None = None
        """Why the last read has failed; None if it has not."""
        self._sync = sync
        self._now = asyncio.get_running_loop().time
        self.current_at = self._now()
        self._filling = self.copy
        """Replaces `copy` once it has reached the end, so that a state never goes back."""
        self._applying = asyncio.Lock()
        self._next: asyncio.Future[bool] | None = None
        self._reader = background.Single(TaskKind.SCHEMA_READS, self._read)

    def catch_up(self) -> asyncio.Future[bool]:
        """One attempt; true once the state has every acknowledged write. Callers share the future, and must not cancel it."""
        if self._next is None:
            self._next = asyncio.get_running_loop().create_future()
        self._reader.start()
        return self._next

    async def write(self, records: Sequence[Record], copy: Copy, offset: int) -> bool:
        """False if the log has grown since `copy` was at `offset`. An error other than RegistryError leaves it open."""
        changes = await in_slices(_encoded, records)
        response = await self._ask(SyncSchemas(topic_id=copy.topic_id, offset=offset, changes=changes))
        if not response.starts_over:
            # A cancelled caller must not leave the work to run without the lock.
            await asyncio.shield(self._apply(copy, response))
        return response.is_written

    async def stop(self) -> None:
        await self._reader.stop()

    async def _ask(self, request: SyncSchemas) -> SyncSchemasResponse:
        response = await self._sync(request)
        if response.error_code is not ErrorCode.NONE:
            raise ApiError(response.error_code, response.error_message or "")
        return response

    async def _read(self) -> None:
        while self._next is not None:
            waited, self._next = self._next, None
            problem: str | None = "the reader has failed; see the node's log"
            try:
                await self._read_to_end()
                problem = None
            except RaftKafkaError as error:
                problem = str(error)
            finally:
                self.problem = problem
                waited.set_result(problem is None)

    async def _read_to_end(self) -> None:
        if self._now() - self.current_at > BEHIND_MAX_S and self._filling is self.copy:
            self._filling = Copy()
        while True:
            response = await self._ask(SyncSchemas(topic_id=self._filling.topic_id, offset=self._filling.offset))
            if response.starts_over:
                self._filling = Copy(topic_id=response.topic_id)
            await self._apply(self._filling, response)
            if self._filling.offset >= response.end_offset:
                self.copy, self.current_at = self._filling, self._now()
                return

    async def _apply(self, copy: Copy, response: SyncSchemasResponse) -> None:
        async with self._applying:  # a read and a write may overlap
            await in_slices(_replay, copy, response)


def _encoded(records: Sequence[Record]) -> tuple[tuple[bytes, bytes | None], ...]:
    rows = [
        (compact(key).encode(), None if value is None else compact(value).encode()) for key, value in sliced(records)
    ]
    if any(len(key) + len(value or b"") > RECORD_MAX_BYTES for key, value in rows):
        raise RegistryError(Code.SCHEMA_TOO_LARGE, f"The record is larger than {RECORD_MAX_BYTES} bytes")
    return tuple(rows)


def _replay(copy: Copy, response: SyncSchemasResponse) -> None:
    """May pause."""
    skipped = []
    for position, header in sliced(iter_headers(response.batches)):
        try:
            rows = [] if header.is_control else decode_pairs(response.batches, position)
        except CorruptionError as error:
            raise ApiError(
                ErrorCode.CORRUPT_MESSAGE, f"{SCHEMAS_TOPIC} at offset {header.base_offset}: {error}"
            ) from None
        for offset, key, value in sliced(rows):
            if offset >= copy.offset:
                try:
                    copy.state.apply(decode(key, value))
                except ValueError as error:
                    skipped.append(f"offset {offset}: {error}")
                copy.offset = offset + 1
    if response.next_offset >= copy.offset:
        copy.offset, copy.state.link = response.next_offset, response.link
    if skipped:
        _LOG.warning(
            "skipping %d malformed or masked record(s) of %s, first at %s", len(skipped), SCHEMAS_TOPIC, skipped[0]
        )
