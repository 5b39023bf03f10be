"""Serves producers that keep sending plain frames without their transports and their jobs (ADR 43).

Layer 4. One compiled call receives from all readable sockets, appends, and sends the responses that need no wait. A
socket returns to its connection with the first frame that needs anything else, and at the end of each period.
Invariants: while a socket is here, its transport does not read and its job leaves the ring alone. The logs, the responses
and the metrics are the same as without this module.
"""

from __future__ import annotations

import asyncio
import os
import select
from collections.abc import Sequence
from operator import itemgetter
from typing import TYPE_CHECKING, Final, Protocol

from raftkafka.broker.produce.plain_writes import PlainWrites, count_answered
from raftkafka.broker.turns import TURN_S
from raftkafka.listeners.clients.outlet import Outlet
from raftkafka.listeners.clients.receive_ring import ReceiveRing
from raftkafka.model.errors import StorageError
from raftkafka.model.frozen import mutable
from raftkafka.model.interpreter import require_suitable
from raftkafka.ports.probe import Probe
from raftkafka.wire.busy_poll import BusyPoll

if TYPE_CHECKING:
    from collections.abc import Callable

    from raftkafka.listeners.clients.plain_frames import PlainFrames, Unsettled
    from raftkafka.listeners.clients.responses import ResponseQueue
    from raftkafka.model.ids import TopicId

try:
    require_suitable()
    from raftkafka.compiled.append import _direct

    IS_COMPILED: Final = True
except ImportError:  # not compiled for this interpreter or system
    IS_COMPILED: Final = False  # type: ignore[misc]

SOCKETS_MAX: Final = 256
"""The limit on held bytes does not count the rings of these sockets."""
PERIOD_S: Final = 1.0
"""A socket stays no longer, so an idle one gives up its second descriptor, and the timers of its connection stay right."""
SLICE_US: Final = int(TURN_S * 1e6)

Report = tuple[int, "DirectSocket", bytes | BaseException, Sequence["Unsettled"]]
"""0 if the socket stays, 1 if it leaves, 2 if a write has failed; the socket; its unsent responses; its unsettled frames."""


class Owner(Protocol):
    """The connection of a direct socket."""

    def wake(self) -> None: ...

    def on_released(self) -> None: ...

    def on_bug(self) -> None: ...


class Exchange(Protocol):
    """The part of `exchange.Exchange` that decides whether plain frames may be served."""

    def plain_until(self, end: float) -> tuple[PlainFrames, int] | None: ...

    def is_full(self) -> bool: ...


@mutable
class DirectSocket:
    """`_visits.h` reads the attributes from `socket` on by name, and sets the `unread_bytes` of the ring."""

    all: DirectSockets
    owner: Owner
    exchange: Exchange
    plain: PlainFrames
    socket: int
    view: memoryview
    ring: ReceiveRing
    writable: Callable[[str | bytes], TopicId | None]
    on_frame: Callable[[bytes, bool], None] | None
    size_max: int
    responses: ResponseQueue
    outlet: Outlet
    buffered_bytes: Callable[[], int]

    def release(self) -> None:
        self.all.release(self)


class DirectSockets:
    """One for each node. It has a descriptor and a timer only while it has sockets."""

    def __init__(
        self,
        writes: PlainWrites,
        *,
        probe: Probe,
        busy_poll: BusyPoll | None,
        in_flight_max: int,
        has_second_core: bool,
    ) -> None:
        self._writes = writes
        self._probe = probe
        self._busy_poll = busy_poll
        self._in_flight_max = in_flight_max
        self._uses_writer = has_second_core
        self._loop = asyncio.get_running_loop()
        self._sockets: dict[int, DirectSocket] = {}
        self._ready = _direct.new_ready() if IS_COMPILED else None
        self._open: tuple[select.epoll, asyncio.TimerHandle] | None = None
        self._until = 0.0

    def adopt(
        self, owner: Owner, transport: asyncio.Transport, exchange: Exchange, ring: ReceiveRing, outlet: Outlet
    ) -> DirectSocket | None:
        """Call it when the ring has no complete frame, and then pause the transport. None if the transport must go on."""
        if self._open is None:
            self._until = self._loop.time() + PERIOD_S
        original = transport.get_extra_info("socket")
        if not IS_COMPILED or original is None or len(self._sockets) >= SOCKETS_MAX:
            return None
        if (found := exchange.plain_until(self._until)) is None or (view := ring.rewound()) is None:
            return None
        try:
            socket = self._watch(original.fileno())
        except OSError:
            self._close_if_empty()
            return None  # out of descriptors; the transport needs none
        plain, size_max = found
        adopted = self._sockets[socket] = DirectSocket(
            all=self, owner=owner, exchange=exchange, plain=plain, socket=socket, view=view, ring=ring,
            writable=plain.writable, on_frame=plain.on_frame, size_max=size_max, responses=plain.responses, outlet=outlet,
            buffered_bytes=transport.get_write_buffer_size,
        )  # fmt: skip
        return adopted

    def _watch(self, original: int) -> int:
        """A transport closes its descriptor as soon as a write fails, so this class has one of its own."""
        if self._open is None:
            self._open = select.epoll(), self._loop.call_at(self._until, self._release_all)
            self._loop.add_reader(self._open[0].fileno(), self._serve)
        socket = _direct.own(original)
        try:
            self._open[0].register(socket, select.EPOLLIN)
        except OSError:
            os.close(socket)
            raise
        return socket

    def release(self, direct: DirectSocket) -> None:
        if self._open is not None and self._sockets.get(direct.socket) is direct:
            del self._sockets[direct.socket]
            self._open[0].unregister(direct.socket)
            os.close(direct.socket)
            self._close_if_empty()
            direct.owner.on_released()

    def _release_all(self) -> None:
        for each in list(self._sockets.values()):
            self.release(each)

    def _close_if_empty(self) -> None:
        if self._open is not None and not self._sockets:
            (epoll, timer), self._open = self._open, None
            self._loop.remove_reader(epoll.fileno())
            epoll.close()
            timer.cancel()

    def _serve(self) -> None:
        writes, busy_poll, began = self._writes, self._busy_poll, self._loop.time()
        if self._open is None or began >= self._until or not writes.is_open():
            self._release_all()
            return
        if busy_poll is not None:
            busy_poll.woke()
        try:
            answered, reports, has_more = _direct.serve(
                StorageError, writes.partitions, self._sockets, self._open[0].fileno(), self._ready,
                self._in_flight_max, self._uses_writer, SLICE_US, writes.now_ms(),
            )  # fmt: skip
        except Exception:  # noqa: BLE001 - responses may be lost, so no client may wait for them
            for each in list(self._sockets.values()):
                each.owner.on_bug()
            return
        count_answered(self._probe, answered, self._loop.time() - began)
        if reports:
            self._follow_up(reports, began)
        elif busy_poll is not None and not has_more:
            busy_poll.rest()

    def _follow_up(self, reports: list[Report], began: float) -> None:
        # Failed writes come last, because a failed device ends the waits of its partitions, but would not end later ones.
        if max(map(itemgetter(0), reports)) > 1:
            reports.sort(key=lambda each: each[0] > 1)
        for leaves, direct, content, unsettled in reports:
            try:
                if isinstance(content, BaseException):
                    raise content
                direct.plain.settle(content, unsettled, began)
            except Exception:  # noqa: BLE001 - a bug is logged and closes only this connection
                direct.owner.on_bug()
            if leaves or direct.exchange.is_full():
                self.release(direct)
            elif direct.responses.sendable_bytes:
                direct.owner.wake()
