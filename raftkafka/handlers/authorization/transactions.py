"""Rules for requests of transactional producers: WRITE on the transactional id, and the rights to what they write."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.broker.responses.partial_refusals import Proceed, after
from raftkafka.broker.responses.pending import Outcome
from raftkafka.handlers.authorization.rules import Access, on_each
from raftkafka.model.api import transactions as api
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import PartitionIndex
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType
from raftkafka.model.slices import sliced_rows
from raftkafka.model.topics import INTERNAL_TOPICS

_NONE = ErrorCode.NONE


def _why_not(access: Access, transactional_id: str) -> ErrorCode:
    return access.why_not(AclOperation.WRITE, AclResourceType.TRANSACTIONAL_ID, transactional_id)


def check_add_partitions(access: Access, request: api.AddPartitionsToTxn, proceed: Proceed) -> Outcome:
    """One unauthorized topic fails the whole request."""
    code = _why_not(access, request.transactional_id)
    refused = {} if code else {each.name: _why_not_add(access, each.name) for each in sliced_rows(request.topics)}
    if code is _NONE and not any(refused.values()):
        return proceed(request)

    def why(name: str, partition: PartitionIndex) -> ErrorCode:
        topic = access.image.topic_by_name(name)
        exists = topic is not None and topic.partition(partition) is not None
        skipped = ErrorCode.OPERATION_NOT_ATTEMPTED if exists else ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return code or refused[name] or skipped

    return request.answered(why)


def _why_not_add(access: Access, topic: str) -> ErrorCode:
    if topic not in INTERNAL_TOPICS:
        return access.why_not(AclOperation.WRITE, AclResourceType.TOPIC, topic)
    # No ACL lets a client's transaction write markers into the log of a coordinator.
    access.authorizer.refused(access.context, AclOperation.WRITE, AclResourceType.TOPIC, topic, api=access.api)
    return ErrorCode.TOPIC_AUTHORIZATION_FAILED


def check_add_offsets(access: Access, request: api.AddOffsetsToTxn, proceed: Proceed) -> Outcome:
    code = _why_not(access, request.transactional_id) or access.why_not(
        AclOperation.READ, AclResourceType.GROUP, request.group_id
    )
    return proceed(request) if code is _NONE else request.refusal(code)


def check_list(access: Access, request: api.ListTransactions, proceed: Proceed) -> Outcome:
    """Ids that the client may not describe are left out.

    A reader can find a producer in a partition. If its question for that producer had no answer, it would take a live
    transaction for a hanging one. So it learns that a coordinator knows the producer, and nothing else.
    """
    tells_of_hidden = (
        access.context.kafka_version < 0
        and bool(request.producer_id_filters)
        and not request.state_filters
        and request.duration_filter_ms < 0
        and access.authorizer.allows_on_any(access.context, AclOperation.READ, AclResourceType.TOPIC)
    )

    def visible(response: api.ListTransactionsResponse) -> api.ListTransactionsResponse:
        seen = []
        for each in sliced_rows(response.transactions):
            if access.may(AclOperation.DESCRIBE, AclResourceType.TRANSACTIONAL_ID, each.transactional_id):
                seen.append(each)
            elif tells_of_hidden:
                seen.append(replace(each, transactional_id="", transaction_state=""))
        return replace(response, transactions=tuple(seen))

    return after(proceed(request), visible)


_described_ids: Final = on_each(
    lambda access, name: access.why_not(AclOperation.DESCRIBE, AclResourceType.TRANSACTIONAL_ID, name)
)


def check_describe(access: Access, request: api.DescribeTransactions, proceed: Proceed) -> Outcome:
    """Topics that the client may not describe are left out."""

    def visible(found: api.DescribedTransaction) -> api.DescribedTransaction:
        topics = [
            each
            for each in sliced_rows(found.topics)
            if access.may(AclOperation.DESCRIBE, AclResourceType.TOPIC, each.name)
        ]
        return replace(found, topics=tuple(topics))

    return after(
        _described_ids(access, request, proceed),
        lambda response: replace(response, transactions=tuple(map(visible, sliced_rows(response.transactions)))),
    )


def check_end(access: Access, request: api.EndTxn, proceed: Proceed) -> Outcome:
    code = _why_not(access, request.transactional_id)
    return proceed(request) if code is _NONE else request.refusal(code)


def check_markers(access: Access, request: api.WriteTxnMarkers, proceed: Proceed) -> Outcome:
    """For operators, and for callers that may act as a broker."""
    if not access.may(AclOperation.ALTER, AclResourceType.CLUSTER, CLUSTER_NAME):
        access.demand(AclOperation.CLUSTER_ACTION)
    return proceed(request)
