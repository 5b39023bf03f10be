"""The nodes' schema registry in the test's own process, so that its URL outlives any node."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from contextlib import AsyncExitStack
from typing import Final, Self

from raftkafka.client.admin.admin import Admin
from raftkafka.listeners.http.registry import LIMITS, RegistryApp
from raftkafka.listeners.http.server import HttpServer
from raftkafka.model.api.registry import SyncSchemas, SyncSchemasResponse
from raftkafka.services.registry import service
from raftkafka.services.schema_log.callers import Callers
from raftkafka.services.schema_log.log import COMMIT_S, CONFIRM_S
from raftkafka.settings.values import Listener
from raftkafka.testing.errors import ClusterError

_HOST: Final = "127.0.0.1"


class SchemaRegistry:
    """`async with SchemaRegistry(bootstrap) as registry` serves Confluent's REST API at `registry.url`.

    Raises:
        ClusterError: on entry, if the topic `_schemas` cannot be read.
    """

    def __init__(self, bootstrap: str, *, port: int = 0) -> None:
        self._listener = Listener(name="HTTP", host=_HOST, port=port)
        self._bootstrap = bootstrap
        self._cleanup = AsyncExitStack()
        self._url: str | None = None

    @property
    def url(self) -> str:
        """`http://127.0.0.1:PORT`, with the given port, or one that was free."""
        if self._url is None:
            raise ClusterError("the schema registry is not running")
        return self._url

    async def __aenter__(self) -> Self:
        if self._url is not None:
            raise ClusterError("the schema registry is already running")
        async with AsyncExitStack() as cleanup:
            nodes = await cleanup.enter_async_context(_Nodes(self._bootstrap, client_id="raftkafka-testing"))
            registry = service.RegistryService(nodes.sync)
            cleanup.push_async_callback(registry.stop)
            deadline = asyncio.get_running_loop().time() + service.TIMEOUT_S
            while not await asyncio.shield(registry.store.catch_up()):
                if asyncio.get_running_loop().time() >= deadline:
                    why = registry.store.why_unreadable()
                    raise ClusterError(f"the schema registry cannot start on {self._bootstrap}: {why}")
                await sleep(0.05)
            callers = Callers(registry=registry, authorizer=None, is_current=lambda: True)
            server = HttpServer(listener=self._listener, app=RegistryApp(callers, "HTTP"), limits=LIMITS)
            await server.start()
            cleanup.push_async_callback(server.stop)
            self._url = f"http://{_HOST}:{server.port}"
            self._cleanup = cleanup.pop_all()
        return self

    async def __aexit__(self, *_: object) -> None:
        self._url = None
        await self._cleanup.aclose()


class _Nodes(Admin):
    async def sync(self, request: SyncSchemas) -> SyncSchemasResponse:
        timeout_s = 2 * CONFIRM_S + (COMMIT_S if request.changes else 0)
        return await self._router.ask_any(request, timeout_s=timeout_s)
