"""The shortcut of a Produce: one compiled call takes a plain frame from the receive buffer to the logs and its response.

Layer 4. A Kafka frame is plain if each of its rows can be appended without a decision (ADR 43). Every other frame is left
untouched for the dispatch, which is the general way and the twin of this one.
Invariant: the logs, the responses and the metrics are the same on both paths.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.produce.commits import Commits
from raftkafka.broker.requests.plain_writes import API, FailedRows, PlainWrites
from raftkafka.compiled import COMPILED
from raftkafka.listeners.clients.produce_round import STEP_COST, ProduceStep
from raftkafka.listeners.clients.responses import ResponseQueue
from raftkafka.model.api.produce import Produce, ProducePartitionResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode, StorageError
from raftkafka.ports.probe import Probe
from raftkafka.record.packed import unfold_by_library
from raftkafka.replica.append_state import IS_COMPILED, AppendState
from raftkafka.wire.kafka import produce
from raftkafka.wire.session import Incoming

if IS_COMPILED:
    from raftkafka.compiled.append._append import append_frame, settle_rows

REST_FRAMES: Final = 16
"""After records were decompressed in vain, so many requests go straight to the dispatch, which has threads for them."""

_Rows = list[tuple[Partition, int, int | StorageError, AppendState]]
_Unsettled = tuple[int, int, int, _Rows]
_Errors = dict[int, tuple[ErrorCode, str | None]]

_NONE: Final = ErrorCode.NONE
READY: Final = Incoming(0, Produce.api_key, 0, "", None, None, None)
"""The queue needs a request only for its API and its size."""


def is_available() -> bool:
    return IS_COMPILED and COMPILED.get()


class ProduceShortcut:
    """The shortcut of one connection. `wake` tells the connection that a response has become ready, and `close` closes it."""

    __slots__ = ("_close", "_context", "_hooks", "_resting", "now", "probe", "responses", "wake", "writes")

    READY: Final = READY

    def __init__(
        self,
        writes: PlainWrites,
        context: RequestContext,
        *,
        responses: ResponseQueue,
        probe: Probe,
        wake: Callable[[], None],
        close: Callable[[], None],
    ) -> None:
        self.writes = writes
        self.responses = responses
        self.probe = probe
        self.wake = wake
        self.now = asyncio.get_running_loop().time
        self._close = close
        self._context = context
        self._resting = 0
        writable, may_continue = partial(writes.writable, context), partial(writes.may_continue, context)
        self._hooks = writable, may_continue, unfold_by_library, writes.room, StorageError

    def take(self, view: memoryview, size_max: int, frames_max: int, step: ProduceStep) -> tuple[int, bytes]:
        """Serve the leading plain frames. Return their size, and the responses that follow those in the queue."""
        writes, context, size = self.writes, self._context, len(view)
        if self._resting:
            self._resting -= 1
            return 0, b""
        quotas = writes.quotas
        if is_metered := quotas.active and quotas.limits_writes(context):
            if not quotas.has_headroom(context, size):
                return 0, b""
            spent_s = quotas.spent_s()
        at = batch_bytes = 0
        ready, watcher, on_final = b"", writes.watcher, None
        while at < size and frames_max > 0 and step.cost < STEP_COST:
            if not (taken := append_frame(self._hooks, context.client_id, view, at, size_max, step.now_ms)):
                if taken is False:
                    self._resting, step.cost = REST_FRAMES, STEP_COST
                break
            if watcher is not None:
                on_final = watcher.appended(context, bytes(view[at : taken[0]]))
            at, response, more_bytes, more_cost, unsettled = taken
            frames_max -= 1
            step.frames += 1
            batch_bytes += more_bytes
            step.cost += more_cost
            if unsettled is None:
                ready += response
                step.answered += 1
                if on_final is not None:
                    on_final(())
                continue
            if ready:
                self.responses.add(READY, (ready,))
                ready = b""
            if not self._settle(response, unsettled, step.began, on_final):
                break
        if is_metered and at:
            quotas.charge(context, batch_bytes, quotas.spent_s() - spent_s)
        return at, ready

    def detach(self) -> None:
        """The responses are dropped, and `take` is not called again. Frames that wait must not keep the connection."""
        self.wake = self._close = lambda: None
        del self._hooks, self._context

    def _settle(
        self, response: bytes, unsettled: _Unsettled, began: float, on_final: Callable[[FailedRows], None] | None
    ) -> bool:
        """Announce the rows of a frame, and queue its response. False if a write has failed."""
        version, acks, timeout_ms, rows = unsettled
        answer = _Answer(self, response, version, began, rows)
        if on_final is not None:
            answer.on_final = partial(_show_failed, on_final, rows)
        # Failures come last, because a failed device ends the waits of its partitions, but would not end later ones.
        has_failed = settle_rows(answer, rows, acks < 0, Partition.announce)
        if acks > 0:
            answer.await_due_syncs()
        if has_failed:
            for partition, position, outcome, _ in rows:
                if not isinstance(outcome, int):
                    partition.appender.note_failed_write(outcome)
                    refusal = partition.write_failed(outcome)
                    answer.fail(position, refusal.code, refusal.message)
        answer.queue(timeout_ms / 1000)
        if has_failed and not acks:
            self._close()  # so that the producer refreshes its metadata
        return not has_failed


def _show_failed(answered: Callable[[FailedRows], None], rows: _Rows, errors: _Errors) -> None:
    keys = {position: partition.topic_partition for partition, position, _, _ in rows}
    failed = [
        ProducePartitionResponse(
            topic_id=keys[at].topic_id, partition=keys[at].partition, error_code=code, error_message=message
        )
        for at, (code, message) in errors.items()
    ]
    answered(tuple(failed))


class _Answer(Commits):
    """The response to one frame. It is encoded as a success, and rows that fail are replaced."""

    __slots__ = ("_began", "_content", "_errors", "_frames", "_slot", "_version", "on_final")

    def __init__(self, frames: ProduceShortcut, content: bytes, version: int, began: float, rows: _Rows) -> None:
        Commits.__init__(self, frames.writes.waiting)
        self._rows = rows
        self._frames = frames
        self._content = content
        self._version = version
        self._began = began
        self._errors: _Errors = {}
        self.on_final: Callable[[_Errors], None] | None = None

    def fail(self, position: int, code: ErrorCode, message: str | None) -> None:
        self._errors[position] = code, message

    def await_due_syncs(self) -> None:
        """As `await_due_sync`, for all rows."""
        for partition, position, outcome, state in self._rows:
            if state.wants_sync and isinstance(outcome, int):
                self.open += partition.await_due_sync(outcome, self, position)

    def queue(self, timeout_s: float) -> None:
        responses = self._frames.responses
        if self.open:
            self._slot = responses.reserve(READY, None, self.open)
            self._all.add(self, timeout_s)
        elif content := self._final():
            responses.add(READY, (content,))

    def _finish(self) -> None:
        self._frames.responses.fill(self._slot, (self._final(),))
        self._frames.wake()

    def _final(self) -> bytes:
        """Count the request, and return its response, which is empty with acks=0."""
        if self.on_final is not None:
            self.on_final(self._errors)
        frames, errors = self._frames, self._errors if self._content else None
        frames.probe.request(API, errors[min(errors)][0] if errors else _NONE, frames.now() - self._began)
        return produce.with_errors(self._content, self._version, errors) if errors else self._content
