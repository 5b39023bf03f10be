"""Limits the descriptors of the accepted sockets of a whole node. Layer 3.

A socket is *provisional* until a listener admits it, and again while it lingers after its close. TLS handshakes and HTTP
connections are provisional. Invariants: admitted clients take at most half of the process's descriptors. Provisional
sockets get the unused part of that half and a reserve. Beyond that, a new one replaces an old one, so another node or a
health check always finds a descriptor.
"""

from __future__ import annotations

import resource
import sys
from collections.abc import Hashable
from itertools import islice
from typing import Final, Protocol

RESERVE_DIVISOR: Final = 32
RESERVE_MIN: Final = 8
ORIGINS_COMPARED: Final = 64


class Counted(Protocol):
    """A socket, as the budget sees it."""

    @property
    def origin(self) -> Hashable:
        """Its server and the peer's address."""

    def abort(self) -> None:
        """Close the socket and `remove` it."""


def connections_within(descriptors: int) -> int:
    return max(1, descriptors // 2)


class SocketBudget:
    """The accepted sockets of a node. `descriptors` defaults to the limit of the process."""

    def __init__(self, descriptors: int | None = None, *, only_reserve: bool = False) -> None:
        if descriptors is None:
            limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
            descriptors = sys.maxsize if limit == resource.RLIM_INFINITY else limit
        self._admitted_max = 0 if only_reserve else connections_within(descriptors)
        self._reserve = max(RESERVE_MIN, descriptors // RESERVE_DIVISOR)
        self._admitted: set[Counted] = set()
        self._provisional: dict[Hashable, dict[Counted, None]] = {}
        self._provisional_count = 0

    def __len__(self) -> int:
        return len(self._admitted) + self._provisional_count

    @property
    def room(self) -> int:
        """How many more clients may be admitted."""
        return max(0, self._admitted_max - len(self._admitted))

    def add_provisional(self, socket: Counted) -> None:
        self.remove(socket)
        self._provisional.setdefault(socket.origin, {})[socket] = None
        self._provisional_count += 1

    def admit(self, socket: Counted) -> None:
        """The caller checks `room`, unless the peer is a node."""
        self.remove(socket)
        self._admitted.add(socket)

    def remove(self, socket: Counted) -> None:
        self._admitted.discard(socket)
        if socket in (same := self._provisional.get(socket.origin, {})):
            del same[socket]
            self._provisional_count -= 1
            if not same:
                del self._provisional[socket.origin]

    def enforce(self) -> None:
        """Close the excess. The origin with the most sockets loses its oldest, so a flood displaces only itself."""
        while self._provisional_count > self.room + self._reserve:
            most = max(islice(self._provisional.values(), ORIGINS_COMPARED), key=len)
            next(iter(most)).abort()
