"""Separate clients per caller, so that the brokers enforce each caller's rights. Layer 4."""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from raftkafka.console.clients import Clients
from raftkafka.ports.access import Caller

if TYPE_CHECKING:
    from raftkafka.client.connection.pool import Connect

CALLERS_MAX: Final = 32
"""The maximum number of callers with open clients. The least recently used clients are closed first."""

ConnectAs = Callable[[Caller | None], "Connect"]
"""Returns the connect function for a caller. None means the node itself, acting as its operator."""


class ClientsOfCallers:
    """`own` holds the node's clients. Without `connect_as` there are no per-user rights, and all callers share them."""

    def __init__(self, address: Callable[[], tuple[str, int]], connect_as: ConnectAs | None) -> None:
        self._address = address
        self._connect_as = connect_as
        self.own = Clients(address, None if connect_as is None else connect_as(None))
        self._of: OrderedDict[tuple[str | None, str], Clients] = OrderedDict()
        self._closing: set[asyncio.Task[None]] = set()

    def of(self, caller: Caller) -> Clients:
        if self._connect_as is None:
            return self.own
        key = caller.user, caller.address
        found = self._of.pop(key, None)
        if found is None:
            found = Clients(self._address, self._connect_as(caller))
        self._of[key] = found
        if len(self._of) > CALLERS_MAX:
            task = asyncio.get_running_loop().create_task(self._of.popitem(last=False)[1].stop())
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)
        return found

    async def stop(self) -> None:
        every, self._of = [self.own, *self._of.values()], OrderedDict()
        await asyncio.gather(*[each.stop() for each in every], *self._closing)
