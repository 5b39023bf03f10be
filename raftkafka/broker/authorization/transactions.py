"""Rules for requests of transactional producers: WRITE on the transactional id, and the rights to what they write. Layer 3."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.broker.authorization.rules import Access, on_each
from raftkafka.broker.partial_refusals import Proceed, after
from raftkafka.broker.services import Outcome
from raftkafka.model.api.transactions import (
    AddOffsetsToTxn,
    AddOffsetsToTxnResponse,
    AddPartitionsToTxn,
    AddPartitionsToTxnResponse,
    DescribedTransaction,
    EndTxn,
    EndTxnResponse,
    ListTransactions,
    ListTransactionsResponse,
    TxnPartitionResult,
    TxnTopicResult,
    WriteTxnMarkers,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType

_NONE = ErrorCode.NONE


def _why_not(access: Access, transactional_id: str) -> ErrorCode:
    return access.why_not(AclOperation.WRITE, AclResourceType.TRANSACTIONAL_ID, transactional_id)


def check_add_partitions(access: Access, request: AddPartitionsToTxn, proceed: Proceed) -> Outcome:
    """One unauthorized topic fails the whole request."""
    code = _why_not(access, request.transactional_id)
    refused = {
        each.name: access.why_not(AclOperation.WRITE, AclResourceType.TOPIC, each.name) for each in request.topics
    }
    if code is _NONE and not any(refused.values()):
        return proceed(request)
    return AddPartitionsToTxnResponse(
        topics=tuple(
            [
                TxnTopicResult(
                    name=topic.name,
                    partitions=tuple(
                        [
                            TxnPartitionResult(
                                partition=each,
                                error_code=code or refused[topic.name] or ErrorCode.OPERATION_NOT_ATTEMPTED,
                            )
                            for each in topic.partitions
                        ]
                    ),
                )
                for topic in request.topics
            ]
        )
    )


def check_add_offsets(access: Access, request: AddOffsetsToTxn, proceed: Proceed) -> Outcome:
    code = _why_not(access, request.transactional_id) or access.why_not(
        AclOperation.READ, AclResourceType.GROUP, request.group_id
    )
    return proceed(request) if code is _NONE else AddOffsetsToTxnResponse(error_code=code)


def check_list(access: Access, request: ListTransactions, proceed: Proceed) -> Outcome:
    """Ids that the client may not describe are left out."""

    def visible(response: ListTransactionsResponse) -> ListTransactionsResponse:
        seen = [
            each
            for each in response.transactions
            if access.may(AclOperation.DESCRIBE, AclResourceType.TRANSACTIONAL_ID, each.transactional_id)
        ]
        return replace(response, transactions=tuple(seen))

    return after(proceed(request), visible)


check_describe: Final = on_each(
    "transactional_ids",
    "transactions",
    lambda access, name: access.why_not(AclOperation.DESCRIBE, AclResourceType.TRANSACTIONAL_ID, name),
    lambda name, code: DescribedTransaction(transactional_id=name, error_code=code),
)


def check_end(access: Access, request: EndTxn, proceed: Proceed) -> Outcome:
    code = _why_not(access, request.transactional_id)
    return proceed(request) if code is _NONE else EndTxnResponse(error_code=code)


def check_markers(access: Access, request: WriteTxnMarkers, proceed: Proceed) -> Outcome:
    """For operators, and for callers that may act as a broker."""
    if not access.may(AclOperation.ALTER, AclResourceType.CLUSTER, CLUSTER_NAME):
        access.demand(AclOperation.CLUSTER_ACTION)
    return proceed(request)
