"""The console of one node, as an ASGI application.

Static pages are served without importing the API. The import runs in steps of a few tens of milliseconds at most,
because the broker shares the event loop.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from http import HTTPStatus
from importlib import import_module
from typing import TYPE_CHECKING, Final

from starlette.requests import Request
from starlette.types import Receive, Scope, Send

from raftkafka.console.api.errors import HttpError, error_answer
from raftkafka.console.static_files import StaticFiles

if TYPE_CHECKING:
    from raftkafka.console.node import ConsoleNode
    from raftkafka.console.served import Served

_STEPS: Final = (
    "raftkafka.client.connection.router",
    "raftkafka.client.connection.first_contact",
    "raftkafka.client.admin",
    "raftkafka.client.connection.awaited_answers",
    "raftkafka.client.losses",
    "raftkafka.client.offsets",
    "raftkafka.client.validation",
    "raftkafka.client.consumer",
    "raftkafka.client.consumer.group.assignors",
    "raftkafka.client.consumer.group.member",
    "raftkafka.client.admin.groups",
    "raftkafka.client.admin.transactions",
    "raftkafka.console.own_broker",
    "raftkafka.console.own_admin",
    "raftkafka.console.lag",
    "raftkafka.schemas.decoder",
    "raftkafka.console.workload",
    "raftkafka.console.context",
    "raftkafka.console.api.endpoint",
    "raftkafka.console.api.cluster",
    "raftkafka.console.api.topics",
    "raftkafka.console.api.topic_changes",
    "raftkafka.console.api.group_resets",
    "raftkafka.console.api.groups",
    "raftkafka.console.matching",
    "raftkafka.console.api.browsing",
    "raftkafka.console.api.messages",
    "raftkafka.console.api.reassignments",
    "raftkafka.console.api.timeline",
    "raftkafka.console.api.rights",
    "raftkafka.console.api.transactions",
    "raftkafka.client.jobs.single_letters",
    "raftkafka.console.api.share_groups",
    "raftkafka.console.job_pages",
    "raftkafka.console.api.upkeep",
    "raftkafka.console.api.links",
    "raftkafka.console.api.schemas",
    "raftkafka.console.api.quotas",
    "raftkafka.console.api.backup",
    "raftkafka.console.api.table",
    "raftkafka.console.served",
)
"""In dependency order, so that each step imports little. A package loads all that its `__init__` imports in one step."""


class Console:
    """Call `stop` once no more requests can arrive."""

    def __init__(self, node: ConsoleNode) -> None:
        self._node = node
        self._files = StaticFiles()
        self._loading = asyncio.Lock()
        self._served: Served | None = None

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        request = Request(scope, receive)
        answer: Callable[[Scope, Receive, Send], Awaitable[None]]
        if scope["path"].startswith("/api/"):
            answer = await self._api()
        else:
            found = self._files.answer(request)
            answer = found or error_answer(HttpError(HTTPStatus.NOT_FOUND, "NOT_FOUND", "there is no such page"))
        await answer(scope, receive, send)

    async def stop(self) -> None:
        served, self._served = self._served, None
        if served is not None:
            await served.stop()

    async def _api(self) -> Served:
        async with self._loading:
            if self._served is None:
                for name in _STEPS:
                    import_module(name)
                    await asyncio.sleep(0)
                from raftkafka.console.served import Served

                self._served = Served(self._node)
            return self._served
