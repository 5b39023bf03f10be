"""Keeps a context for each caller: its clients, its view of the broker, and what it has measured.

Invariant: callers whose rights may differ share no client and no measurement. ACLs may name a host, so a caller is a
user at an address.
"""

from __future__ import annotations

import asyncio
from collections import Counter, OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from raftkafka.console.clients import Clients
from raftkafka.console.context import Context
from raftkafka.console.node import ConsoleNode
from raftkafka.console.workload import Workload
from raftkafka.ports.access import Caller
from raftkafka.schemas.sandbox import Sandbox

CALLERS_MAX: Final = 32
"""Beyond this number, the least recently used contexts are closed, unless a request or a throttle still needs them."""

_Key = tuple[str | None, str]


class Callers:
    def __init__(self, node: ConsoleNode) -> None:
        self._node = node
        self._sandbox = Sandbox()
        self._workload = Workload()
        self._contexts: OrderedDict[_Key, Context] = OrderedDict()
        self._requests: Counter[_Key] = Counter()
        self._closing: set[asyncio.Task[None]] = set()

    @contextmanager
    def serving(self, caller: Caller) -> Iterator[Context]:
        """Yield the caller's context, which stays open until the request has ended."""
        key = self._key(caller)
        if key not in self._contexts:
            self._contexts[key] = self._open(Caller(user=key[0], address=key[1] or caller.address))
        self._contexts.move_to_end(key)
        self._requests[key] += 1
        try:
            yield self._contexts[key]
        finally:
            self._requests -= Counter([key])
            self._close_idle()

    async def stop(self) -> None:
        every, self._contexts = self._contexts.values(), OrderedDict()
        await asyncio.gather(*[each.stop() for each in every], *self._closing)
        self._workload.stop()
        await self._sandbox.stop()

    def _key(self, caller: Caller) -> _Key:
        """Callers share a context if the brokers cannot tell them apart, or if they can do nothing but log in."""
        if self._node.connect_as is None or (caller.user is None and self._node.facts.sessions.login_required):
            return None, ""
        return caller.user, caller.address

    def _open(self, caller: Caller) -> Context:
        node = self._node
        connect = node.connect if node.connect_as is None else node.connect_as(caller)
        clients = Clients(node.address, connect, self._workload.portions)
        return Context(node.facts, node.view_of(caller), clients, self._sandbox, self._workload)

    def _close_idle(self) -> None:
        idle = [key for key, each in self._contexts.items() if not self._requests[key] and not each.throttle.is_waiting]
        for key in idle[: max(0, len(self._contexts) - CALLERS_MAX)]:
            task = asyncio.get_running_loop().create_task(self._contexts.pop(key).stop())
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)
