"""The owner of a connection's descriptor.

The handshake, the transport and the sender use the descriptor in turn. Invariant: only `AcceptedSocket.close` closes it,
and never while a thread has borrowed it, because the next connection may get its number.
"""

from __future__ import annotations

import asyncio
import fcntl
import socket
import sys
import termios
from collections.abc import Callable
from contextlib import suppress
from typing import Any, Final

from raftkafka.adapters.sockets.budget import SocketBudget
from raftkafka.adapters.sockets.poller import Callback, new_poller

SCRATCH_BYTES: Final = 64 << 10
LINGER_S: Final = 30.0
DISCARDED_MAX_BYTES: Final = 16 << 20


class SocketGroup:
    """What the sockets of one server share. It outlives the server until the last of them has closed."""

    def __init__(self, budget: SocketBudget) -> None:
        self.budget = budget
        self.poller = new_poller()
        self.scratch = memoryview(bytearray(SCRATCH_BYTES))
        """Receives the bytes that are discarded or copied at once."""
        self.encrypting: set[AcceptedSocket] = set()
        """The sockets with TLS that have more to send, and have taken all of their last step."""
        self.is_closed = False
        self._open: set[AcceptedSocket] = set()

    def add(self, accepted: AcceptedSocket) -> None:
        self._open.add(accepted)
        self.budget.add_provisional(accepted)

    def remove(self, accepted: AcceptedSocket) -> None:
        self._open.remove(accepted)
        self.budget.remove(accepted)
        if self.is_closed and not self._open:
            self.poller.close()

    def close(self) -> None:
        """Close the sockets that linger. The others belong to their protocols."""
        for each in [each for each in self._open if each.lingering is not None]:
            each.close()
        if not self.is_closed and not self._open:
            self.poller.close()
        self.is_closed = True


class AcceptedSocket:
    """One accepted socket. Its current user sets `on_abort`, to learn that the budget has closed it."""

    __slots__ = (
        "_discarded_bytes",
        "_is_closed",
        "_is_lent",
        "group",
        "is_counted",
        "lingering",
        "on_abort",
        "origin",
        "peer",
        "socket",
    )

    def __init__(self, connection: socket.socket, peer: tuple[Any, ...], group: SocketGroup) -> None:
        self.socket = connection
        self.peer = peer
        self.group = group
        self.origin = id(group), peer[0]
        self.is_counted = False
        """Whether the rate of new connections has been applied, before a TLS handshake."""
        self.on_abort: Callable[[], object] | None = None
        self.lingering: asyncio.TimerHandle | None = None
        self._is_closed = self._is_lent = False
        self._discarded_bytes = 0
        connection.setblocking(False)
        with suppress(OSError):  # on macOS this fails if the client has already reset the connection
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        group.add(self)

    def watch(self, reader: Callback, writer: Callback) -> None:
        if not self._is_closed:
            self.group.poller.watch(self.socket.fileno(), reader, writer)

    def admit(self) -> None:
        """From now on, the budget does not close this socket for another."""
        if not self._is_closed:
            self.group.budget.admit(self)

    def lend(self) -> socket.socket:
        """The socket, which stays open until `take_back`."""
        self._is_lent = True
        return self.socket

    def take_back(self) -> None:
        self._is_lent = False
        if self._is_closed:
            self.socket.close()

    def queued_bytes(self) -> int:
        """What the kernel has taken and the peer has not acknowledged. 0 if the socket is closed or does not tell."""
        with suppress(OSError, ValueError):
            return int.from_bytes(fcntl.ioctl(self.socket, termios.TIOCOUTQ, bytes(4)), sys.byteorder)
        return 0

    def shut_down(self, how: int) -> None:
        with suppress(OSError):  # the peer has reset the connection
            self.socket.shutdown(how)

    def linger(self) -> None:
        """Close after the peer. Input for a closed socket causes a reset, which could overtake the last response."""
        self.on_abort = None
        self.shut_down(socket.SHUT_WR)
        self._discard()
        if self._is_closed or self.group.is_closed:
            self.close()
            return
        self.lingering = asyncio.get_running_loop().call_later(LINGER_S, self.close)
        self.group.budget.add_lingering(self)
        self.watch(self._discard, None)

    def _discard(self) -> None:
        try:
            count = self.socket.recv_into(self.group.scratch)
            self._discarded_bytes += count
            if not count or self._discarded_bytes > DISCARDED_MAX_BYTES:
                self.close()
        except BlockingIOError:
            pass
        except OSError:
            self.close()

    def abort(self) -> None:
        if self.on_abort is not None:
            self.on_abort()
        self.close()

    def close(self) -> None:
        if self._is_closed:
            return
        self.watch(None, None)
        if self.lingering is not None:
            self.lingering.cancel()
        self._is_closed, self.on_abort, self.lingering = True, None, None
        self.group.remove(self)
        if self._is_lent:
            self.shut_down(socket.SHUT_RDWR)  # so the thread fails at once
        else:
            self.socket.close()
