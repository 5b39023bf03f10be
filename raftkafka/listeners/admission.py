"""Decides which connections a listener serves.

Invariant: a client is admitted only within the total limit, the limit of its address, and the node's descriptors. No limit
counts or refuses a connection that has proved the cluster secret. So above the limits, the listener of the nodes keeps a
few *candidates*, which may do nothing but prove it.

A new candidate displaces the oldest of the address with the most, so a flood cannot occupy all slots.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Final, Protocol

from raftkafka.adapters.sockets.budget import SocketBudget
from raftkafka.listeners.address_overrides import AddressOverrides
from raftkafka.settings.address_limits import AddressLimit

CANDIDATES_MAX: Final = 64
"""Of those that have not begun their proof, and again of those that have."""


class Closable(Protocol):
    """A connection, as its listener sees it."""

    def close(self) -> None: ...
    def abort(self) -> None: ...


class Limits(Protocol):
    @property
    def connections_max(self) -> int: ...
    @property
    def connections_per_ip_max(self) -> int: ...


class Census:
    """The admitted connections of the listeners that share their limits."""

    def __init__(self) -> None:
        self.addresses: dict[Closable, str] = {}
        self.per_address: Counter[str] = Counter()
        self._half_closed: dict[str, dict[Closable, None]] = {}

    def add(self, connection: Closable, address: str) -> None:
        self.addresses[connection] = address
        self.per_address[address] += 1

    def note_half_closed(self, connection: Closable) -> None:
        """It only waits for responses. Most such clients have left, which TCP does not tell, so it yields to a new one."""
        if (address := self.addresses.get(connection)) is not None:
            self._half_closed.setdefault(address, {})[connection] = None

    def displace(self, address: str | None) -> None:
        """Abort a half-closed connection, if there is one. None stands for any address."""
        found = next(iter(self._half_closed.values()), None) if address is None else self._half_closed.get(address)
        if found:
            self.remove(oldest := next(iter(found)))
            oldest.abort()

    def remove(self, connection: Closable) -> None:
        if (address := self.addresses.pop(connection, None)) is None:
            return
        self.per_address[address] -= 1
        if not self.per_address[address]:
            del self.per_address[address]
        if (half_closed := self._half_closed.get(address)) is not None:
            half_closed.pop(connection, None)
            if not half_closed:
                del self._half_closed[address]


class _Candidates:
    """A bounded set that always takes a new connection, so no flood can keep it occupied."""

    def __init__(self) -> None:
        self.addresses: dict[Closable, str] = {}

    def add(self, connection: Closable, address: str) -> None:
        """The address with the most candidates loses its oldest to make room."""
        addresses = self.addresses
        if len(addresses) >= CANDIDATES_MAX:
            counts = Counter(addresses.values())
            del addresses[oldest := max(addresses, key=lambda each: counts[addresses[each]])]
            oldest.abort()
        addresses[connection] = address


class Admission:
    """The limits of one listener."""

    def __init__(
        self,
        limits: Limits,
        census: Census,
        sockets: SocketBudget,
        *,
        overrides: Sequence[AddressLimit] = (),
        serves_nodes: bool = False,
    ) -> None:
        self.census = census
        self.sockets = sockets
        self.overrides = AddressOverrides(overrides)
        self._limits = limits
        self._serves_nodes = serves_nodes
        self._silent = _Candidates()
        self._proving = _Candidates()

    def configure(self, limits: Limits, overrides: Sequence[AddressLimit]) -> None:
        """As in Kafka, lower limits close no connection."""
        self._limits = limits
        self.overrides.replace(overrides)

    def make_room(self, address: str) -> bool:
        """Whether another client from `address` fits, if need be in place of a half-closed one."""
        census, most = self.census, self._most_from(address)
        if census.per_address[address] >= most:
            census.displace(address)
        elif self._is_full():
            census.displace(None)
        return census.per_address[address] < most and not self._is_full()

    def close_excess(self, is_barred: Callable[[str], bool]) -> None:
        """Close the clients above the limits, the newest first, on all listeners that share the census."""
        census = self.census
        newest_first = list(census.addresses.items())[::-1]
        for connection, address in newest_first:
            if is_barred(address) or census.per_address[address] > self._most_from(address):
                census.remove(connection)
                connection.abort()
        for connection in list(census.addresses)[self._limits.connections_max :]:
            census.remove(connection)
            connection.abort()

    def add_candidate(self, connection: Closable, address: str) -> bool:
        """False if this listener has no candidates."""
        if self._serves_nodes:
            self._silent.add(connection, address)
        return self._serves_nodes

    def note_proving(self, connection: Closable) -> None:
        """A candidate has asked for the mechanism of the cluster secret. No ordinary client displaces it any more."""
        if (address := self._silent.addresses.pop(connection, None)) is not None:
            self._proving.add(connection, address)

    def remove(self, connection: Closable) -> None:
        self._silent.addresses.pop(connection, None)
        self._proving.addresses.pop(connection, None)
        self.census.remove(connection)

    def _is_full(self) -> bool:
        return len(self.census.addresses) >= self._limits.connections_max or not self.sockets.room

    def _most_from(self, address: str) -> int:
        own = self.overrides.of(address)
        return self._limits.connections_per_ip_max if own is None else own
