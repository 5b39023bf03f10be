"""Runs the registry on the current event loop. Layer 6.

Handlers run in one worker thread, each on its own draft of the state: importing a format's library or compiling a schema must not
stall the nodes that share the loop.
"""

from __future__ import annotations

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack
from typing import Final, Self

from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from raftkafka.listeners.http.limits import HttpLimits
from raftkafka.listeners.http.server import HttpServer
from raftkafka.model.settings.values import Listener
from raftkafka.registry.call import Call
from raftkafka.registry.routes import route
from raftkafka.registry.store import RECORD_MAX_BYTES, Store
from raftkafka.schemas.documents import compact
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.testing.errors import ClusterError

_HOST: Final = "127.0.0.1"
_MEDIA_TYPE: Final = "application/vnd.schemaregistry.v1+json"
_ACCEPTED: Final = (_MEDIA_TYPE, "application/vnd.schemaregistry+json", "application/json", "application/octet-stream")
_BODY_MAX_BYTES: Final = 8 * RECORD_MAX_BYTES
_LIMITS: Final = HttpLimits(head_s=60.0, idle_s=60.0, connections_max=4096)
"""Test suites rarely close their clients, and a client's pool should drop an idle connection before the server does."""


class SchemaRegistry:
    """`async with SchemaRegistry(bootstrap) as registry` serves Confluent's REST API at `registry.url`.

    Raises:
        ClusterError: on entry, if the topic `_schemas` cannot be created or read.
    """

    def __init__(self, bootstrap: str) -> None:
        self._bootstrap = bootstrap
        self._cleanup = AsyncExitStack()
        self._url: str | None = None

    @property
    def url(self) -> str:
        """`http://127.0.0.1:PORT`, with a port that was free."""
        if self._url is None:
            raise ClusterError("the schema registry is not running")
        return self._url

    async def __aenter__(self) -> Self:
        if self._url is not None:
            raise ClusterError("the schema registry is already running")
        async with AsyncExitStack() as cleanup:
            store = Store(self._bootstrap)
            try:
                await store.open(cleanup)
            except RegistryError as error:
                raise ClusterError(f"the schema registry cannot start on {self._bootstrap}: {error}") from None
            server = HttpServer(listener=Listener(name="HTTP", host=_HOST, port=0), app=_App(store), limits=_LIMITS)
            await server.start()
            cleanup.push_async_callback(server.stop)
            self._url = f"http://{_HOST}:{server.port}"
            self._cleanup = cleanup.pop_all()
        return self

    async def __aexit__(self, *_: object) -> None:
        self._url = None
        await self._cleanup.aclose()


class _App:
    def __init__(self, store: Store) -> None:
        self._store = store
        self._worker = ThreadPoolExecutor(1, thread_name_prefix="schema-registry")

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        try:
            status, answer = 200, await self._answer(Request(scope, receive))
        except RegistryError as error:
            status, answer = error.code.status, {"error_code": error.code, "message": str(error)}
        except ClientDisconnect:
            return
        if answer is None:
            response = Response(status_code=204)
        else:
            response = Response(
                answer if isinstance(answer, bytes) else compact(answer), status, media_type=_MEDIA_TYPE
            )
        await response(scope, receive, send)

    async def stop(self) -> None:
        # Wait for the handler of a cancelled request without blocking the loop.
        await asyncio.wrap_future(self._worker.submit(lambda: None))
        self._worker.shutdown()

    async def _answer(self, request: Request) -> object:
        handler, path = route(request.method, request.scope["raw_path"].decode("latin-1"))
        call = Call(path=path, query=request.query_params, content=await _content(request))
        # A request that changes nothing needs no broker, so serializers keep working during an outage.
        draft = self._store.state.draft()
        answer = await asyncio.wrap_future(self._worker.submit(handler, draft, call))
        if draft.proposed:
            async with self._store.writing():
                # Decide again: another request may have taken the id or version in the meantime.
                draft = self._store.state.draft()
                answer = await asyncio.wrap_future(self._worker.submit(handler, draft, call))
                await self._store.write(draft.proposed)
        return answer


async def _content(request: Request) -> bytes:
    content = bytearray()
    async for chunk in request.stream():
        content += chunk
        if len(content) > _BODY_MAX_BYTES:
            raise RegistryError(Code.SCHEMA_TOO_LARGE, f"The request is larger than {_BODY_MAX_BYTES} bytes")
    if content and request.headers.get("content-type", _MEDIA_TYPE).partition(";")[0].strip().lower() not in _ACCEPTED:
        raise RegistryError(Code.UNSUPPORTED_MEDIA_TYPE, f"Content-Type must be {_MEDIA_TYPE} or application/json")
    return bytes(content)
