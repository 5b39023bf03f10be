"""Assembles the API and its dependencies on the first request."""

from __future__ import annotations

from starlette.requests import Request
from starlette.types import Receive, Scope, Send

from raftkafka.console.api.endpoint import Api
from raftkafka.console.api.table import ROUTES
from raftkafka.console.callers import Callers
from raftkafka.console.node import ConsoleNode
from raftkafka.ports.access import CALLER, Caller


class Served:
    def __init__(self, node: ConsoleNode) -> None:
        self._callers = Callers(node)
        self._api = Api(ROUTES)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        caller: Caller = scope["state"][CALLER]
        with self._callers.serving(caller) as context:
            answer = await self._api.answer(Request(scope, receive), caller, context)
            await answer(scope, receive, send)

    async def stop(self) -> None:
        await self._api.stop()
        await self._callers.stop()
