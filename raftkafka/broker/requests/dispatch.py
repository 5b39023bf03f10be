"""Routes a request to its handler, and applies metrics and quotas. Layer 3."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any, Final

from raftkafka.broker.requests.client_quotas import ClientQuotas, with_throttle
from raftkafka.broker.requests.services import Outcome, Routes
from raftkafka.model.api import Request, Response, name_of
from raftkafka.model.api.fetch import Fetch, FetchResponse
from raftkafka.model.api.produce import Produce
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.probe import Probe

_NONE: Final = ErrorCode.NONE
"""Looking up an enum member costs ten times as much as reading a global."""


class Dispatch:
    """Called by connections. A response that is ready is returned directly, without creating a task."""

    def __init__(self, routes: Routes, *, client_quotas: ClientQuotas, probe: Probe, now: Callable[[], float]) -> None:
        self._probe = probe
        self._now = now
        self._quotas = client_quotas
        self._handlers = {request: (name_of(request), handler) for request, handler in routes.items()}

    def __call__(self, context: RequestContext, request: Request) -> Outcome:
        """The response, an awaitable of it, or None for acks=0.

        Raises:
            ApiError: UNSUPPORTED_VERSION if the API has no handler.
        """
        row = self._handlers.get(type(request))
        if row is None:
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, f"{type(request).__name__} is not served here")
        api, handler = row
        # Other requests may be dispatched late, when the context already describes a newer one.
        requests = context.requests if type(request) is Produce else 1
        if context.kafka_version >= 0:
            self._probe.kafka_request(api, requests)
        began = self._now()
        if self._quotas.active and not context.is_node:
            outcome: Outcome = self._quotas.timed(context, partial(self._metered, context, request, handler))
        else:
            outcome = handler(context, request)
        if requests > 1:
            if inspect.iscoroutine(outcome):  # a throttled response
                outcome = asyncio.ensure_future(outcome)
            self._count_merged(api, began, requests, outcome)
        elif not hasattr(outcome, "__await__"):
            self._probe.request(api, error_of(outcome), self._now() - began)
        elif isinstance(outcome, asyncio.Future):
            outcome.add_done_callback(partial(self._answered_later, api, began))
        elif inspect.iscoroutine(outcome):
            return self._awaited(api, began, outcome)
        return outcome

    def _count_merged(self, api: str, began: float, requests: int, outcome: Any) -> None:
        """Count each row of a merged Produce as the request that it was."""
        if isinstance(outcome, asyncio.Future):
            if not outcome.done():
                outcome.add_done_callback(partial(self._count_merged, api, began, requests))
            elif not outcome.cancelled() and outcome.exception() is None:
                self._count_merged(api, began, requests, outcome.result())
            return
        seconds = self._now() - began
        for code in [_NONE] * requests if outcome is None else [row.error_code for row in outcome.partitions]:
            self._probe.request(api, code, seconds)

    def _metered(
        self, context: RequestContext, request: Request, handler: Callable[[RequestContext, Any], Outcome]
    ) -> Outcome:
        """Call the handler within the client's quotas. Nodes are never throttled."""
        quotas = self._quotas
        if isinstance(request, Produce):
            throttle_ms = quotas.on_produce(context, request)
            produced: Any = handler(context, request)
            told: Outcome = with_throttle(produced, throttle_ms) if produced is not None and throttle_ms else produced
            return told
        if isinstance(request, Fetch):
            fetched: Any = handler(context, quotas.bounded(context, request))
            if isinstance(fetched, FetchResponse):
                return quotas.on_fetched(context, fetched)
            return self._metered_fetch(context, fetched)
        return handler(context, request)

    async def _metered_fetch(self, context: RequestContext, fetched: Awaitable[FetchResponse]) -> FetchResponse:
        return self._quotas.on_fetched(context, await fetched)

    async def _awaited(self, api: str, began: float, outcome: Awaitable[Response]) -> Response:
        response = await outcome
        self._probe.request(api, error_of(response), self._now() - began)
        return response

    def _answered_later(self, api: str, began: float, done: asyncio.Future[Response]) -> None:
        if not done.cancelled() and done.exception() is None:
            self._probe.request(api, error_of(done.result()), self._now() - began)


def _parts(response: object) -> tuple[Any, ...]:
    for name in ("partitions", "topics", "coordinators", "groups", "members", "results", "resources"):
        parts: tuple[Any, ...] | None = getattr(response, name, None)
        if parts is not None:
            return parts
    return ()


def error_of(response: object) -> ErrorCode:
    """The error that the metrics count for a response: its own, or else the first error of its rows."""
    none = _NONE
    own = getattr(response, "error_code", none)
    if own is not none:
        return ErrorCode(own)
    for part in _parts(response):
        try:
            code = part.error_code
        except AttributeError:
            code = error_of(part)  # a topic that only groups its partitions
        if code is not none:
            return ErrorCode(code)
    return none
