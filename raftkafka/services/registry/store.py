"""Keeps the state equal to `_schemas`, and writes to that topic.

Invariants: the state holds only records that were read from the leader. A caller of `catch_up` is served by a read that
was sent after its call.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.registry import SyncSchemas, SyncSchemasResponse
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NO_TOPIC_ID, TopicId
from raftkafka.model.slices import pause, sliced
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_pairs
from raftkafka.schemas.documents import compact
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry.records import Record, decode
from raftkafka.services.registry.state import State

RECORD_MAX_BYTES: Final = 1_000_000
BEHIND_MAX_S: Final = 3_600.0
"""A state that is older is read again, because compaction may have removed tombstones that it has not seen."""
_UNREADABLE: Final = ProblemKey(TaskKind.SCHEMA_READS)
_LOG: Final = logging.getLogger("raftkafka.registry")

Sync = Callable[[SyncSchemas], Awaitable[SyncSchemasResponse]]
"""Reads from the leader of `_schemas`, or appends there, like `SchemaLog.sync`."""


@dataclass(slots=True, kw_only=True)
class Copy:
    """The state after the records below `offset`."""

    state: State = field(default_factory=State)
    topic_id: TopicId = NO_TOPIC_ID
    """The topic that was read. A topic of the same name that is created later has other records."""
    offset: int = 0


class Store:
    """This node's copy of `_schemas`, with the task that reads it. Reads that keep failing are a problem of the node."""

    def __init__(self, sync: Sync) -> None:
        self.copy = Copy()
        """The copy on which requests are decided."""
        self._sync = sync
        self._problems = node_problems()
        self._now = asyncio.get_running_loop().time
        self._current_at = self._now()
        """When a read last reached the end of the topic."""
        self._filling = self.copy
        """Replaces `copy` once it has reached the end, so that the state of one topic never goes back."""
        self._applying = asyncio.Lock()
        self._next: asyncio.Future[bool] | None = None
        """The outcome of the read that has been asked for, but has not been sent yet."""
        self._reader = background.Single(TaskKind.SCHEMA_READS, self._read)

    def catch_up(self) -> asyncio.Future[bool]:
        """Make one attempt to read to the end. The result is true once the state has every acknowledged write.

        Callers share the future, and must not cancel it.
        """
        if self._next is None:
            self._next = asyncio.get_running_loop().create_future()
        self._reader.start()
        return self._next

    def why_unreadable(self) -> str | None:
        """Why the last read has failed, from the node's table of problems. None if it has not."""
        problem = self._problems.get(_UNREADABLE)
        if problem is None:
            return None
        return problem.causes[0]

    async def write(self, records: Sequence[Record], copy: Copy, offset: int) -> bool:
        """Append records that were decided when `copy` was at `offset`. False if the log has grown since.

        After an error other than RegistryError, the records may have been appended.
        """
        changes = await in_slices(_encoded, records)
        response = await self._sync(SyncSchemas(topic_id=copy.topic_id, offset=offset, changes=changes))
        _raise_error_of(response)
        if not response.starts_over:
            # A cancelled caller must not leave the work to run without the lock.
            await asyncio.shield(self._apply(copy, response))
        return response.is_written

    async def stop(self) -> None:
        await self._reader.stop()
        self._problems.forget(_UNREADABLE)

    async def _read(self) -> None:
        """Serve the callers of `catch_up`. Those that call during a read get the next one."""
        while self._next is not None:
            outcome = self._next
            self._next = None
            is_current = False
            try:
                await self._read_to_end()
            except RaftKafkaError as error:
                self._note_failure(str(error))
            except Exception:
                self._note_failure("the reader has failed; see the node's log")
                raise
            else:
                is_current = True
                self._problems.solve(_UNREADABLE)
            finally:
                outcome.set_result(is_current)
            runner.progressed()

    def _note_failure(self, cause: str) -> None:
        # Not `runner.failed`: the reader's task ends whenever no caller waits, and the problem must outlast it.
        self._problems.note(_UNREADABLE, cause, grace_s=runner.GRACE_S)

    async def _read_to_end(self) -> None:
        is_too_old = self._now() - self._current_at > BEHIND_MAX_S
        if is_too_old and self._filling is self.copy:
            self._filling = Copy()
        while True:
            response = await self._sync(SyncSchemas(topic_id=self._filling.topic_id, offset=self._filling.offset))
            if response.starts_over:
                self._filling = Copy(topic_id=response.topic_id)
                if response.topic_id != self.copy.topic_id:
                    # The topic was deleted. Its ids mean other schemas now, even if these cannot be read yet.
                    self.copy = Copy()
            _raise_error_of(response)
            await self._apply(self._filling, response)
            runner.progressed()
            if self._filling.offset >= response.end_offset:
                self.copy = self._filling
                self._current_at = self._now()
                return

    async def _apply(self, copy: Copy, response: SyncSchemasResponse) -> None:
        async with self._applying:  # A read and a write may overlap.
            await in_slices(_replay, copy, response)


def _raise_error_of(response: SyncSchemasResponse) -> None:
    if response.error_code is not ErrorCode.NONE:
        raise ApiError(response.error_code, response.error_message or "")


def _encoded(records: Sequence[Record]) -> tuple[tuple[bytes, bytes | None], ...]:
    """The key and the value of each record, as they are stored. May pause."""
    rows: list[tuple[bytes, bytes | None]] = []
    for record in sliced(records):
        key = compact(record.key).encode()
        value = None if record.value is None else compact(record.value).encode()
        if len(key) + len(value or b"") > RECORD_MAX_BYTES:
            raise RegistryError(Code.SCHEMA_TOO_LARGE, f"The record is larger than {RECORD_MAX_BYTES} bytes")
        rows.append((key, value))
    return tuple(rows)


def _replay(copy: Copy, response: SyncSchemasResponse) -> None:
    """Apply the records of a response that the copy lacks. Malformed records are skipped. May pause."""
    skipped = []
    for position, header in sliced(iter_headers(response.batches)):
        if header.is_control:
            continue
        try:
            rows = decode_pairs(response.batches, position, between=pause)
        except CorruptionError as error:
            message = f"{SCHEMAS_TOPIC} at offset {header.base_offset}: {error}"
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, message) from None
        for offset, key, value in sliced(rows):
            if offset < copy.offset:
                continue
            try:
                copy.state.apply(decode(key, value))
            except ValueError as error:
                skipped.append(f"offset {offset}: {error}")
            copy.offset = offset + 1

    # The response to an overlapping read or write may have brought the copy further already.
    if response.next_offset >= copy.offset:
        copy.offset = response.next_offset
        copy.state.link = response.link
    if skipped:
        _LOG.warning(
            "skipping %d malformed or masked record(s) of %s, first at %s", len(skipped), SCHEMAS_TOPIC, skipped[0]
        )
