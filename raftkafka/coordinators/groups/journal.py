"""Writes the membership records of one shard behind the state in memory.

A consumer group changes in memory first, and is never rolled back. Invariants: records reach the log in the
order of their changes, without gaps, so the log holds an earlier state of the memory. No response rests on a change
before it is committed (G2). Records that the log refuses wait here until it takes them. A change that cannot be
encoded would leave a gap, so the shard is loaded again from the log. That group's request fails, and the others retry.

Each group may be one request ahead of the log, so the journal stays bounded. Heartbeats that ask for nothing
still succeed.

Any prefix of the records is a safe state. The records of a small change go into one batch. A large change may span
batches, and its deciding record comes after those that it needs: the target epoch after the targets, and the group
epoch after the members of an upgrade.

The records may exceed `max.message.bytes`, because no client chooses the size of an assignment. A subscription may not.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from typing import Final

from raftkafka.broker.backlog import Backlog
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.coordinators.common.log import CoordinatorLog, Encoded, Settle, told_to_clients
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.records import GroupLogRecord
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GroupId
from raftkafka.model.slices import pause
from raftkafka.record.build import RECORD_OVERHEAD_MAX

_log = logging.getLogger("raftkafka.groups")

RECORDS_PER_BATCH: Final = 500
STEP_RECORDS_MAX: Final = 16
"""A change of up to this many records goes into one batch. The records of a larger one are safe in any prefix."""
RETRY_S: Final = 0.25

_NONE: Final = ErrorCode.NONE


class Journal:
    """A *position* counts the records that were given to `write`. `refusal` is why the log takes none at the moment."""

    def __init__(self, log: CoordinatorLog[GroupLogRecord], *, timeout_s: float) -> None:
        self.written = self.appended = self.committed = 0
        self.refusal = _NONE
        self._log = log
        self._timeout_s = timeout_s
        self._queue: deque[Sequence[GroupLogRecord] | Settle] = deque()
        self._batch: Encoded = []
        self._batch_bytes = 0
        self._waiting: deque[tuple[int, Settle]] = deque()
        self._backlog = Backlog()
        self._is_draining = self._closed = False
        self._spoiled: GroupId | None = None
        self._retry: asyncio.TimerHandle | None = None

    def write(self, records: Sequence[GroupLogRecord]) -> int:
        """Queue the records of one change, and return the position behind them."""
        if len(records) <= STEP_RECORDS_MAX:
            self._queue.append(records)
        else:
            step = STEP_RECORDS_MAX
            self._queue.extend([records[at : at + step] for at in range(0, len(records), step)])
        self.written += len(records)
        self._wake()
        return self.written

    def in_turn(self, append: Settle) -> None:
        """Call `append` between the earlier and the later records, so that it can append its own. It gets the `refusal`."""
        if self.refusal is not _NONE or not self._is_draining:
            append(self.refusal)
        else:
            self._queue.append(append)

    def once_stored[T](
        self, group: Group, response: T, failed: Callable[[ErrorCode], T], *, min_timeout_s: float = 0.0
    ) -> T | asyncio.Future[T]:
        """`response` once the group's changes so far are committed. A change that cannot be encoded is not retriable."""

        def respond(code: ErrorCode) -> T:
            if code is _NONE:
                return response
            return failed(ErrorCode.UNKNOWN_SERVER_ERROR if group.group_id == self._spoiled else code)

        return self.once_committed(group.written, respond, min_timeout_s=min_timeout_s)

    def once_committed[T](
        self, position: int, respond: Callable[[ErrorCode], T], *, min_timeout_s: float = 0.0
    ) -> T | asyncio.Future[T]:
        """The response for the outcome of the records up to `position`."""
        if position <= self.committed:
            return respond(_NONE)
        if position > self.appended and self.refusal is not _NONE:
            return respond(self.refusal)
        answer, settle = self._log.awaited(respond, timeout_s=max(self._timeout_s, min_timeout_s))
        if position <= self.appended:
            self._log.when_committed(partial(self._settle, self.appended, [settle]))
        else:
            self._waiting.append((self.written, settle))
        return answer

    def close(self) -> None:
        self._closed = True
        if self._retry is not None:
            self._retry.cancel()
        self.refusal = ErrorCode.NOT_COORDINATOR
        self._backlog.add(self._refuse_all)

    def _wake(self) -> None:
        if not self._is_draining and self._retry is None and not self._closed:
            self._is_draining = True
            self._backlog.add(self._drain)

    def _drain(self) -> None:
        queue = self._queue
        while (queue or self._batch) and not self._closed:
            entry = queue[0] if queue else None
            is_full = len(self._batch) >= RECORDS_PER_BATCH or 2 * self._batch_bytes >= self._log.append_max_bytes
            if self._batch and (entry is None or callable(entry) or is_full):
                if not self._append():
                    break
            elif callable(entry):
                queue.popleft()
                with self._contained():
                    entry(_NONE)
            elif entry is not None:
                with self._contained(partial(self._abandon, entry)):
                    self._add_to_batch(self._log.encoded_whole(entry))
                queue.popleft()
            pause()
        self._is_draining = False

    def _add_to_batch(self, rows: Encoded) -> None:
        self._batch += rows
        self._batch_bytes += sum([len(row[0] or b"") + len(row[1] or b"") + RECORD_OVERHEAD_MAX for row in rows])

    def _contained(self, on_failure: background.OnFailure | None = None) -> AbstractContextManager[None]:
        return background.contained(TaskKind.COORDINATOR_WRITE, of=self._log.partition, on_failure=on_failure)

    def _abandon(self, records: Sequence[GroupLogRecord], _: str) -> None:
        self._spoiled = records[0].group_id
        self.close()
        self._log.abandon()

    def _append(self) -> bool:
        try:
            self._log.append_whole(self._batch)
        except ApiError as error:
            code = told_to_clients(error.code)
            if code is ErrorCode.INVALID_COMMIT_OFFSET_SIZE:
                if self.refusal is _NONE:
                    _log.error("%s: consumer groups wait until segment.bytes is raised: %s", self._log.partition, error)
                code = ErrorCode.COORDINATOR_NOT_AVAILABLE
            self.refusal = code
            self._retry = asyncio.get_running_loop().call_later(RETRY_S, self._try_again)
            self._backlog.add(self._refuse_all)
            return False
        self.refusal = _NONE
        self.appended += len(self._batch)
        self._batch, self._batch_bytes = [], 0
        waiting = []
        while self._waiting and self._waiting[0][0] <= self.appended:
            waiting.append(self._waiting.popleft()[1])
        self._log.when_committed(partial(self._settle, self.appended, waiting))
        return True

    def _try_again(self) -> None:
        self._retry = None
        self._wake()

    def _settle(self, position: int, waiting: list[Settle], code: ErrorCode) -> None:
        if code is _NONE and not self._log.is_led:
            code = ErrorCode.NOT_COORDINATOR  # another broker may already lead (I2)
        if code is _NONE:
            self.committed = max(self.committed, position)
        for settle in waiting:
            settle(told_to_clients(code))
            pause()

    def _refuse_all(self) -> None:
        """Fail the requests that wait. The records stay."""
        refused = [each for each in self._queue if callable(each)] + [settle for _, settle in self._waiting]
        self._queue = deque([each for each in self._queue if not callable(each)])
        self._waiting.clear()
        code = self.refusal
        for settle in refused:
            settle(code)
            pause()
