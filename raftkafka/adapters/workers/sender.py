"""Implements `ports.sender` in threads. `SENDER` is None on systems without epoll.

A thread sends what the socket takes, and returns. The loop then waits until the socket has room, so a slow client takes
no thread. Invariant (I15): a region is sent from its file only within TRUSTED_S of its verification, and never after
the file has shrunk. Otherwise the regions are read into memory and verified there, once.

If the system refuses a thread, the transport sends the response. It cannot send a region, so it then closes the
connection.
"""

from __future__ import annotations

import asyncio
import errno
import math
import os
import select
import signal
import socket
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Final, NoReturn
from weakref import WeakValueDictionary, finalize

from raftkafka.adapters.sockets.poller import EpollPoller
from raftkafka.adapters.workers.threads import Workers, threads_for_cores
from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import TRUSTED_S, FileRegion
from raftkafka.ports.disk import RunRead
from raftkafka.ports.sender import FramePart, Progress, Sender

STEP_BYTES: Final = 4 << 20
"""After sending this much, a connection lets others have the thread."""
BUFFERS_MAX: Final = 256
"""In one system call."""
REPORT_S: Final = 0.25
"""The progress is reported at most this often."""

_SIGPIPE: Final = (signal.SIGPIPE,)


class _Senders(EpollPoller):
    """The threads of one loop, and its sockets that wait for room.

    The loop owns this object through the poller's reader, so the threads stop when the loop closes. A caller therefore
    asks `senders` each time and does not keep the result.
    """

    def __init__(self) -> None:
        super().__init__()
        self.workers = Workers(threads_for_cores(), "send", keeps_one=True)
        finalize(self, self.workers.close, wait=False)


_by_loop: WeakValueDictionary[int, _Senders] = WeakValueDictionary()
"""By the id of the loop, which the poller keeps alive."""
os.register_at_fork(after_in_child=_by_loop.clear)


def senders() -> _Senders:
    """Those of the running loop. Raises OSError if the process has no descriptor left for the first call."""
    key = id(asyncio.get_running_loop())
    found = _by_loop.get(key)
    if found is None:
        found = _by_loop[key] = _Senders()
    return found


class Sending:
    """The sending of some frames. It releases their buffers and regions before it reports its end.

    A thread uses it from `_submit` until `_after_step`, and the loop at all other times.
    """

    def __init__(self, connection: socket.socket, parts: Sequence[FramePart], progress: Progress, /) -> None:
        self._socket = connection
        self._progress = progress
        self._parts = list(parts)
        self._regions = [each for each in parts if type(each) is FileRegion]
        self._expires_at = min([each.verified_at for each in self._regions], default=math.inf) + TRUSTED_S
        self._at = 0  # the part that is sent next
        self._at_byte = 0  # within that part
        self._unsent_bytes = self._reported_bytes = sum(map(len, parts))
        self._report_at = time.monotonic() + REPORT_S
        self._is_full = False
        self._error: OSError | None = None
        self._submit()

    # In a thread

    def _step(self) -> None:
        # An application that runs a node may not ignore this signal, and sendfile has no flag that suppresses it.
        signal.pthread_sigmask(signal.SIG_BLOCK, _SIGPIPE)
        # sendfile has no MSG_MORE, so without the cork each region would end with a short packet.
        is_corked = len(self._regions) > 1
        stop_bytes, self._is_full = max(0, self._unsent_bytes - STEP_BYTES), False
        if is_corked:
            self._set_cork(1)
        try:
            while self._unsent_bytes > stop_bytes and not self._is_full:
                self._send_next()
        except BlockingIOError:
            self._is_full = True
        except OSError as error:
            self._error = error.with_traceback(None)  # the traceback would keep the regions, and so their files
        if is_corked and (self._error or not self._unsent_bytes):
            self._set_cork(0)

    def _set_cork(self, value: int) -> None:
        with suppress(OSError):  # it is not a TCP socket
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, value)

    def _send_next(self) -> None:
        while self._at_byte >= len(self._parts[self._at]):
            self._at_byte -= len(self._parts[self._at])
            self._at += 1
        if time.monotonic() >= self._expires_at:
            self._fail_as_stale()
        part = self._parts[self._at]
        wanted, sent = self._send_region(part) if isinstance(part, FileRegion) else self._send_buffers()
        self._at_byte += sent
        self._unsent_bytes -= sent
        self._is_full = sent < wanted

    def _send_region(self, region: FileRegion) -> tuple[int, int]:
        wanted, sent = min(region.size - self._at_byte, STEP_BYTES), 0
        if not region.truncated[0]:
            sent = os.sendfile(self._socket.fileno(), region.descriptor, region.position + self._at_byte, wanted)
        if not sent or region.truncated[0]:
            self._fail_as_stale()
        return wanted, sent

    def _send_buffers(self) -> tuple[int, int]:
        buffers: list[memoryview] = []
        wanted, start = 0, self._at_byte
        for at in range(self._at, min(self._at + BUFFERS_MAX, len(self._parts))):
            part = self._parts[at]
            if isinstance(part, FileRegion) or wanted == STEP_BYTES:
                break
            buffers.append(memoryview(part)[start : start + STEP_BYTES - wanted])
            wanted += len(buffers[-1])
            start = 0
        return wanted, self._socket.sendmsg(buffers, (), socket.MSG_MORE if wanted < self._unsent_bytes else 0)

    def _fail_as_stale(self) -> NoReturn:
        """An error of the socket comes first, so that no region is read again for a client that has left."""
        self._socket.send(b"")
        raise OSError(errno.ESTALE, os.strerror(errno.ESTALE))

    # On the loop

    def _submit(self) -> None:
        try:
            senders().workers.run(self._step, self._after_step)
        except RuntimeError as refusal:
            raise OSError(errno.EAGAIN, os.strerror(errno.EAGAIN)) from refusal

    def _after_step(self, fault: BaseException | None) -> None:
        error, self._error = self._error, None
        try:
            if fault is not None:
                raise fault
            if not self._unsent_bytes or (error and (isinstance(error, ConnectionError) or not self._regions)):
                failure: Exception | None = error
            else:
                self._go_on(reads_regions=error is not None)
                return
        except Exception as refusal:  # noqa: BLE001 - the connection must not wait for ever
            failure = refusal.with_traceback(None)
        self._end(failure)

    def _go_on(self, *, reads_regions: bool) -> None:
        if self._unsent_bytes < self._reported_bytes and time.monotonic() >= self._report_at:
            self._reported_bytes, self._report_at = self._unsent_bytes, time.monotonic() + REPORT_S
            self._progress(self._unsent_bytes, None)
        if reads_regions:
            # The regions that were sent are verified too, because the socket still refers to their pages.
            stretches = [(each.file, each.position, each.size, each.rules) for each in self._regions]
            self._regions[0].disk.read_runs(stretches).add_done_callback(self._continue_from_memory)
        elif self._is_full:
            senders().watch(self._socket.fileno(), None, self._on_writable)
        else:
            self._submit()

    def _on_writable(self) -> None:
        try:
            senders().watch(self._socket.fileno(), None, None)
            self._submit()
        except OSError as refusal:
            self._end(refusal.with_traceback(None))

    def _continue_from_memory(self, reading: asyncio.Future[list[RunRead | StorageError]]) -> None:
        try:
            reads = iter(reading.result())
            self._parts = [_records(each, next(reads)) if type(each) is FileRegion else each for each in self._parts]
            self._regions, self._expires_at = [], math.inf
            self._submit()
        except Exception as failure:  # noqa: BLE001 - the connection must not wait for ever
            self._end(failure.with_traceback(None))  # the traceback would keep the regions, and so their files

    def _end(self, failure: Exception | None) -> None:
        self._parts, self._regions = [], []
        self._progress(self._unsent_bytes, failure)


def _records(region: FileRegion, read: RunRead | StorageError) -> FramePart:
    """Raises `StorageError` unless `read` has found the batches of the region again."""
    if isinstance(read, StorageError):
        raise read
    if region.truncated[0] or len(read[1]) != region.size:
        change = "truncated" if region.truncated[0] else "damaged"
        raise StorageError(f"{region.file.path} was {change} before its records were sent")
    return read[1]


SENDER: Final[Sender | None] = Sending if hasattr(select, "epoll") else None
