"""Keeps an operator's marker out of the transactions of ids that the operator may not describe.

Such a caller cannot tell a hanging transaction from a live one, and a marker in one partition would split a live one.
A marker names only the producer, so the coordinators are asked for its transactional id.
"""

from __future__ import annotations

from typing import Final

from raftkafka.broker.inquiry import ask_nodes
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.apis.transaction_reports import TransactionReports
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api import name_of
from raftkafka.model.api.transactions import ListTransactions, ListTransactionsResponse, WriteTxnMarkers
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced
from raftkafka.model.topics import TRANSACTIONS_TOPIC

PURPOSE: Final = "transaction owners"
_NONE: Final = ErrorCode.NONE


class MarkerGuard:
    def __init__(self, services: Services) -> None:
        self._services = services
        self._node_id = services.settings.node_id
        self._own = TransactionReports(node_id=self._node_id, transactions=services.transactions, clock=services.clock)

    async def why_not(self, context: RequestContext, request: WriteTxnMarkers) -> ErrorCode:
        """NONE if the caller may describe every transactional id that has one of the request's producers."""
        if self._services.permits is None or context.is_node:
            return _NONE
        access = self._services.permits.access(context, name_of(WriteTxnMarkers))
        if access.authorizer.is_super_user(context):
            return _NONE
        if (answers := await self._listings(context, request)) is None:
            return ErrorCode.COORDINATOR_NOT_AVAILABLE

        def first_refusal() -> ErrorCode:
            names = (each.transactional_id for answer in answers for each in sliced(answer.transactions))
            codes = (access.why_not(AclOperation.DESCRIBE, AclResourceType.TRANSACTIONAL_ID, each) for each in names)
            return next(filter(None, codes), _NONE)

        return await in_slices(first_refusal)

    async def _listings(
        self, context: RequestContext, request: WriteTxnMarkers
    ) -> list[ListTransactionsResponse] | None:
        """What all coordinators know of the producers. None unless each has answered."""
        services = self._services
        producers = tuple({each.producer_id for each in request.markers if each.producer_id >= 0})
        topic = services.store.image.topic_by_name(TRANSACTIONS_TOPIC)
        if topic is None or not producers:
            return []
        leaders = {each.leader for each in topic.partitions}
        if NO_NODE in leaders:
            return None
        listing = ListTransactions(producer_id_filters=producers)
        own = await in_slices(self._own.list_transactions, context, listing)
        others = await ask_nodes(
            services.peers, leaders - {self._node_id}, listing, timeout_s=services.timeout_s, purpose=PURPOSE
        )
        answers = [own, *others.responses.values()]
        # A coordinator that has moved meanwhile may be in no answer.
        has_moved = services.store.image.topic_by_name(TRANSACTIONS_TOPIC) != topic
        return None if has_moved or others.silent or any(each.error_code for each in answers) else answers
