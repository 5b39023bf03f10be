"""Keeps clients from sending what only nodes may send.

Such requests change leadership or act for authenticated clients, so only an authenticated node may send them, and only
with its own id. This holds with and without an authorizer.
"""

from __future__ import annotations

import asyncio
from typing import Any, Final

from raftkafka.broker.access.audit import Refusals
from raftkafka.handlers.requests.services import Handler
from raftkafka.model.api import Request, name_of
from raftkafka.model.api.envelope import Envelope
from raftkafka.model.api.facts import SentBy, ServedBy
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId

_NODES_ONLY: Final = "only a cluster node may send this request, and only with its own id"


class NodesOnly:
    """Refuses clients, and nodes that give another node's id."""

    def __init__(self) -> None:
        self._refusals = Refusals()

    def admits(self, context: RequestContext, request: Request, broker_id: NodeId) -> bool:
        """A refusal is written to the audit log."""
        if context.is_node and context.node_id == broker_id:
            return True
        self._refusals.note(context, asyncio.get_running_loop().time(), api=name_of(type(request)), reason=_NODES_ONLY)
        return False

    def guarded(self, kind: type[Request], handler: Handler) -> Handler:
        """The handler behind this check, unless anyone may send its request."""
        if kind.facts.sent_by is SentBy.ANYONE:
            return handler

        def checked(context: RequestContext, request: Any) -> Any:
            # An envelope names a client instead of its sender.
            if self.admits(context, request, context.node_id if kind is Envelope else request.broker_id):
                return handler(context, request)
            # The controller's errors stand in its responses, and so does this one.
            if kind.facts.served_by is ServedBy.CONTROLLER:
                return request.refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, _NODES_ONLY)
            raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, _NODES_ONLY)

        return checked
