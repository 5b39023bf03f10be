"""Routes a request to its handler, and applies metrics, rights, quotas and `NodesOnly`, in this order.

Invariant: the metrics count the response as the client gets it, whatever has refused the request or some of its rows.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from raftkafka.broker.responses.error_codes import error_of
from raftkafka.broker.responses.pending import Outcome, Pending, adapted, mapped, outcome_of
from raftkafka.handlers.requests.client_quotas import ClientQuotas, with_throttle
from raftkafka.handlers.requests.nodes_only import NodesOnly
from raftkafka.handlers.requests.services import Routes
from raftkafka.model.api import Request, name_of, response_of
from raftkafka.model.api.share_fetch import ShareFetch
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.probe import Probe

Serve = Callable[[RequestContext, Request], Outcome]


def routing_table(routes: Routes) -> dict[type[Request], Callable[[RequestContext, Any], Outcome]]:
    return {kind: adapted(handler, is_pure=kind.facts.only_reads) for kind, handler in _guarded(routes).items()}


def _guarded(routes: Routes) -> Routes:
    nodes = NodesOnly()
    return {kind: nodes.guarded(kind, handler) for kind, handler in routes.items()}


class Dispatch:
    """Called by connections. A response that is ready is returned directly, without creating a task.

    `authorize` puts the check of a client's rights in front of a function. It is None on a node without an authorizer.
    """

    def __init__(
        self,
        routes: Routes,
        *,
        client_quotas: ClientQuotas,
        probe: Probe,
        now: Callable[[], float],
        authorize: Callable[[Serve], Serve] | None = None,
    ) -> None:
        self._probe = probe
        self._now = now
        self._quotas = client_quotas
        self._handlers = {
            kind: (name_of(kind), handler, response_of(kind), kind.facts.only_reads)
            for kind, handler in _guarded(routes).items()
        }
        self._authorized = None if authorize is None else authorize(self._serve)

    def __call__(self, context: RequestContext, request: Request) -> Outcome:
        """The response, a pending response, or None for acks=0.

        Raises:
            ApiError: the request is refused as a whole; UNSUPPORTED_VERSION if the API has no handler.
        """
        try:
            api, handler, response_type, is_pure = self._handlers[type(request)]
        except KeyError:
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, f"{type(request).__name__} is not served here") from None
        if context.kafka_version >= 0:
            self._probe.kafka_request(api, 1)
        began = self._now()
        outcome: Any
        try:
            if self._authorized is not None:
                outcome = self._authorized(context, request)
            elif self._quotas.active:
                outcome = self._serve(context, request)
            else:
                outcome = handler(context, request)
        except ApiError as error:
            self._counted(api, began, error)
            raise
        if type(outcome) is response_type:
            self._probe.request(api, error_of(outcome), self._now() - began)
        elif type(outcome) is Pending or type(outcome := outcome_of(outcome, is_pure)) is Pending:
            outcome.map(partial(self._counted, api, began), also_on_refusal=True)
        else:
            self._counted(api, began, outcome)
        return outcome  # type: ignore[no-any-return]

    def _serve(self, context: RequestContext, request: Request) -> Outcome:
        """Call the handler. Nodes are never throttled."""
        _, handler, response_type, is_pure = self._handlers[type(request)]
        outcome: Any
        if self._quotas.active and not context.is_node:
            metered = partial(self._metered, context, adapted(handler, is_pure=is_pure))
            outcome, throttle_ms = self._quotas.timed(context, metered, request)
            if throttle_ms:
                outcome = with_throttle(outcome, throttle_ms)
        else:
            outcome = handler(context, request)
        return outcome if type(outcome) is response_type else outcome_of(outcome, is_pure)

    def _counted(self, api: str, began: float, response: Any) -> Any:
        self._probe.request(api, error_of(response), self._now() - began)
        return response

    def _metered(
        self, context: RequestContext, handler: Callable[[RequestContext, Any], Outcome], request: Request
    ) -> Outcome:
        """Call the handler within the client's quotas."""
        quotas = self._quotas
        if isinstance(request, ShareFetch):
            return mapped(handler(context, quotas.bounded(context, request)), partial(quotas.on_fetched, context))
        return handler(context, request)
