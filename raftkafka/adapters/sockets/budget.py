"""Limits the descriptors of the accepted sockets of a whole node.

A socket is *provisional* until a listener admits it, and again while it lingers after its close. TLS handshakes and HTTP
connections are provisional. Invariants: admitted clients take at most half of the process's descriptors. Provisional
sockets get the unused part of that half and a reserve. Beyond that, a new one replaces an old one, so another node or a
health check always finds a descriptor.

The reserve is 1/32 of the process's limit, and Raft's port has another 1/32 for its handshakes. The socket that is
replaced is a closing one, or else one of the port and address that have the most.
"""

from __future__ import annotations

import resource
import sys
from collections import defaultdict
from collections.abc import Hashable
from itertools import islice
from typing import Final, Protocol

RESERVE_DIVISOR: Final = 32
RESERVE_MIN: Final = 8
ADDRESSES_COMPARED: Final = 64
LINGERING_PER_ADDRESS_MAX: Final = 4
"""Lingering sockets count against no limit on connections."""


class Counted(Protocol):
    """A socket, as the budget sees it."""

    @property
    def origin(self) -> tuple[Hashable, str]:
        """Its port and the peer's address."""

    def abort(self) -> None:
        """Close the socket and `remove` it."""


def connections_within(descriptors: int) -> int:
    return max(1, descriptors // 2)


class _ByAddress:
    """Provisional sockets of one kind, the oldest first."""

    def __init__(self) -> None:
        self.of: dict[str, dict[Counted, None]] = {}
        self.count = 0
        self._newest = ""

    def add(self, socket: Counted) -> None:
        self._newest = socket.origin[1]
        self.of.setdefault(self._newest, {})[socket] = None
        self.count += 1

    def remove(self, socket: Counted) -> None:
        same = self.of[socket.origin[1]]
        del same[socket]
        self.count -= 1
        if not same:
            del self.of[socket.origin[1]]

    def most_expendable(self) -> Counted:
        """The oldest of the address with the most. A flood comes from one of the oldest addresses, or from the newest."""
        most = max([*islice(self.of.values(), ADDRESSES_COMPARED), self.of.get(self._newest, {})], key=len)
        return next(iter(most))


class SocketBudget:
    """The accepted sockets of a node. `descriptors` defaults to the limit of the process."""

    def __init__(self, descriptors: int | None = None, *, only_reserve: bool = False) -> None:
        if descriptors is None:
            limit = resource.getrlimit(resource.RLIMIT_NOFILE)[0]
            descriptors = sys.maxsize if limit == resource.RLIM_INFINITY else limit
        self._admitted_max = 0 if only_reserve else connections_within(descriptors)
        self._reserve = max(RESERVE_MIN, descriptors // RESERVE_DIVISOR)
        self._admitted: set[Counted] = set()
        self._provisional: dict[Counted, _ByAddress] = {}
        self._ports: defaultdict[Hashable, _ByAddress] = defaultdict(_ByAddress)
        self._lingering = _ByAddress()

    def __len__(self) -> int:
        return len(self._admitted) + len(self._provisional)

    @property
    def room(self) -> int:
        """How many more clients may be admitted."""
        return max(0, self._admitted_max - len(self._admitted))

    def add_provisional(self, socket: Counted) -> None:
        port = self._provisional[socket] = self._ports[socket.origin[0]]
        port.add(socket)

    def add_lingering(self, socket: Counted) -> None:
        self.remove(socket)
        self._provisional[socket] = self._lingering
        self._lingering.add(socket)
        if len(same := self._lingering.of[socket.origin[1]]) > LINGERING_PER_ADDRESS_MAX:
            next(iter(same)).abort()

    def admit(self, socket: Counted) -> None:
        """The caller checks `room`, unless the peer is a node."""
        self.remove(socket)
        self._admitted.add(socket)

    def remove(self, socket: Counted) -> None:
        self._admitted.discard(socket)
        if (kind := self._provisional.pop(socket, None)) is not None:
            kind.remove(socket)

    def enforce(self) -> None:
        """Close the excess: lingering sockets, then those of the port with the most, so that a flood displaces itself."""
        while len(self._provisional) > self.room + self._reserve:
            kind = self._lingering if self._lingering.count else max(self._ports.values(), key=lambda each: each.count)
            kind.most_expendable().abort()
