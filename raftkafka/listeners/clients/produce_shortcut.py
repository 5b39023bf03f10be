"""Serves plain Produce frames of a Kafka connection in one compiled call, from the receive buffer to the responses.

Layer 4. A frame is plain if it has no transactional id and no compressed batch, and if each of its rows could be appended
without a decision (ADR 43). Every other frame is left untouched for the dispatch, which is the Python twin of this path.
Invariant: the logs, the responses and the metrics are the same on both paths.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.produce.commits import Commits
from raftkafka.broker.produce.plain_writes import API, FailedRows, PlainWrites, WriteWatcher, count_answered
from raftkafka.compiled import COMPILED, load
from raftkafka.listeners.clients.responses import ResponseQueue
from raftkafka.model.api.produce import Produce, ProducePartitionResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode, StorageError
from raftkafka.ports.probe import Probe
from raftkafka.wire.kafka import produce
from raftkafka.wire.session import Incoming

Unsettled = tuple[int, int, int, int, int, list[tuple[Partition, int, int | StorageError]]]
"""A frame with rows that are not committed: the start and the end of its response, its version, acks and timeout in ms,
and these rows. A row has its partition, its position in the response, and the offset after it or the error of its write.
"""

_Errors = dict[int, tuple[ErrorCode, str | None]]

_NONE: Final = ErrorCode.NONE
READY: Final = Incoming(0, Produce.api_key, 0, "", None, None, None)
"""The queue needs a request only for its API and its size."""

_IS_COMPILED = load("append._frames")
if _IS_COMPILED:
    from raftkafka.compiled.append import _frames


def is_available() -> bool:
    return _IS_COMPILED and COMPILED.get()


class ProduceShortcut:
    """`wake` tells the connection that a response has become ready, and `close` closes it."""

    __slots__ = (
        "_close",
        "_watched",
        "is_plain",
        "now",
        "on_frame",
        "probe",
        "responses",
        "wake",
        "writable",
        "writes",
    )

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
        self.is_plain = _frames.is_plain
        """Whether the bytes begin with a complete frame that has the form of a plain one."""
        self._close = close
        self.writable = writes.writable_by(context)
        self._watched: list[Callable[[FailedRows], None]] = []
        self.on_frame = None if writes.watcher is None else partial(_show, writes.watcher, context, self._watched)
        """The compiled code calls it with each frame that it has taken, and with whether that frame is settled."""

    def take(self, view: memoryview, size_max: int, frames_max: int, began: float) -> tuple[int, bytes]:
        """Serve the leading plain frames, up to about 64 rows and 1 MiB, and return their size. It does not pause."""
        writes = self.writes
        if not self.is_plain(view) or not writes.is_open():
            return 0, b""
        consumed, frames, content, unsettled = _frames.append_frames(
            StorageError, writes.partitions, self.writable, self.on_frame, view, size_max, frames_max, writes.now_ms()
        )
        if unsettled:
            self.settle(content, unsettled, began)
        count_answered(self.probe, frames - len(unsettled or ()), self.now() - began)
        return consumed, b"" if unsettled else content

    def detach(self) -> None:
        """The responses are dropped, and `take` is not called again. Frames that wait must not keep the connection."""
        self.wake = self._close = lambda: None
        del self.writable, self.on_frame

    def settle(self, content: bytes, unsettled: Sequence[Unsettled], began: float) -> None:
        """Queue the responses to frames that were appended."""
        queued, announced = 0, None
        for start, stop, version, acks, timeout_ms, rows in unsettled:
            if start > queued:
                self.responses.add(READY, (content[queued:start],))
            queued = stop
            self.probe.kafka_request(API, 1)
            answer = _Answer(self, content[start:stop], version, began)
            if self._watched:
                answer.on_final = partial(_show_failed, self._watched.pop(0), rows)
            failed = []
            for partition, position, outcome in rows:
                if isinstance(outcome, StorageError):
                    failed.append((partition, position, outcome))
                    continue
                if partition is not announced:
                    (announced := partition).announce()
                if acks < 0 and (partition.leader or partition).high_watermark < outcome:
                    answer.await_commit(partition, position, outcome)
            # Last, because a failed device ends the waits of its partitions, but would not end later ones.
            for partition, position, error in failed:
                partition.log.note_failed_write(error)
                refusal = partition.write_failed(error)
                answer.fail(position, refusal.code, refusal.message)
            answer.queue(timeout_ms / 1000)
            if failed and not acks:
                self._close()  # so that the producer refreshes its metadata
        if queued < len(content):
            self.responses.add(READY, (content[queued:],))


def _show(
    watcher: WriteWatcher,
    context: RequestContext,
    waiting: list[Callable[[FailedRows], None]],
    frame: bytes,
    is_settled: bool,
) -> None:
    answered = watcher.appended(context, frame)
    if is_settled:
        answered(())
    else:
        waiting.append(answered)


def _show_failed(
    answered: Callable[[FailedRows], None], rows: Sequence[tuple[Partition, int, object]], errors: _Errors
) -> None:
    keys = {position: partition.topic_partition for partition, position, _ in rows}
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

    def __init__(self, frames: ProduceShortcut, content: bytes, version: int, began: float) -> None:
        Commits.__init__(self, frames.writes.waiting)
        self._frames = frames
        self._content = content
        self._version = version
        self._began = began
        self._errors: _Errors = {}
        self.on_final: Callable[[_Errors], None] | None = None

    def fail(self, position: int, code: ErrorCode, message: str | None) -> None:
        self._errors[position] = code, message

    def queue(self, timeout_s: float) -> None:
        responses = self._frames.responses
        if self._open:
            self._slot = responses.reserve(READY, None, len(self._open))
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
