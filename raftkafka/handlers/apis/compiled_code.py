"""DescribeCompiledCode: the compiled modules of this node, or of all. The nodes are asked; nothing is stored."""

from __future__ import annotations

from typing import Final

from raftkafka.broker.inquiry import ask_nodes
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api.compiled_code import (
    CompiledCode,
    DescribeCompiledCode,
    DescribeCompiledCodeResponse,
    MissingModules,
)
from raftkafka.model.compiled.loader import obstacle
from raftkafka.model.compiled.status import MODULES
from raftkafka.model.context import RequestContext
from raftkafka.model.ids import NodeId
from raftkafka.ports.peer import Peers

WAIT_S: Final = 3.0


class CompiledCodeHandler:
    def __init__(self, *, node_id: NodeId, store: MetadataStore, peers: Peers) -> None:
        reason = obstacle()
        missing = () if reason is None else (MissingModules(modules=MODULES, reason=reason),)
        self._own = CompiledCode(node_id=node_id, loaded=() if missing else MODULES, missing=missing)
        self._store = store
        self._peers = peers

    async def describe(self, context: RequestContext, request: DescribeCompiledCode) -> DescribeCompiledCodeResponse:
        others = self._store.image.active() - {self._own.node_id} if request.all_nodes else ()
        answers = await ask_nodes(
            self._peers, others, DescribeCompiledCode(all_nodes=False), timeout_s=WAIT_S, purpose="compiled code"
        )
        theirs = [node for each in answers.responses.values() for node in each.nodes]
        return DescribeCompiledCodeResponse(nodes=(self._own, *theirs))


def routes(services: Services) -> Routes:
    handler = CompiledCodeHandler(node_id=services.settings.node_id, store=services.store, peers=services.peers)
    return {DescribeCompiledCode: handler.describe}
