"""Rules for requests that write records, read them or describe topics."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.responses.partial_refusals import Proceed, after
from raftkafka.broker.responses.pending import Outcome
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.hidden_names import without_texts
from raftkafka.handlers.authorization.rules import ERRORS, Access
from raftkafka.handlers.authorization.topic_changes import why_not_create
from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import Metadata, MetadataResponse
from raftkafka.model.api.history import DescribePartitionHistory
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.api.schedules import CancelScheduled
from raftkafka.model.api.tiers import DescribeTiers, DescribeTiersResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType
from raftkafka.model.slices import sliced, sliced_rows

_READ: Final = AclOperation.READ
_WRITE: Final = AclOperation.WRITE
_TOPIC: Final = AclResourceType.TOPIC
_CLUSTER: Final = AclResourceType.CLUSTER
_TRANSACTIONAL_ID: Final = AclResourceType.TRANSACTIONAL_ID
_NONE: Final = ErrorCode.NONE
_REFUSED: Final = ERRORS[_TOPIC]


def check_cancel(access: Access, request: CancelScheduled, proceed: Proceed) -> Outcome:
    """A cancellation deletes a record, which may be another writer's."""
    if code := access.why_not_topic(AclOperation.DELETE, request.topic_id):
        return request.refusal(code)
    return after(proceed(request), without_texts) if access.is_hidden(request.topic_id) else proceed(request)


def check_fetch(access: Access, request: Request, proceed: Proceed) -> Outcome:
    """A share session and its delayed fetch outlast this check, so the handler asks each time that it reads a partition."""
    access.context.why_not_read = partial(_why_not_read, access.authorizer, access.api)
    return proceed(request)


def _why_not_read(authorizer: Authorizer, api: str, context: RequestContext, topic: str) -> ErrorCode:
    if authorizer.allows(context, _READ, _TOPIC, topic):
        return _NONE
    authorizer.refused(context, _READ, _TOPIC, topic, api=api)
    return _REFUSED


def check_init_producer_id(access: Access, request: InitProducerId, proceed: Proceed) -> Outcome:
    """A user who may write to any topic may have a producer id (KIP-679)."""
    if request.transactional_id is not None:
        code = access.why_not(_WRITE, _TRANSACTIONAL_ID, request.transactional_id)
    elif access.authorizer.allows_on_any(access.context, _WRITE, _TOPIC):
        code = _NONE
    else:
        code = access.why_not(AclOperation.IDEMPOTENT_WRITE, _CLUSTER, CLUSTER_NAME)
    return proceed(request) if code is _NONE else request.refusal(code)


def check_metadata(access: Access, request: Metadata, proceed: Proceed) -> Outcome:
    """Unauthorized topics are omitted from a request for all topics. A named one is refused whether or not it exists."""

    if request.topics is None:

        def only_visible(response: MetadataResponse) -> Response:
            return replace(response, topics=access.authorizer.visible_topics(access.context, response.topics))

        return after(proceed(request), only_visible)
    refused = {
        name for name in sliced_rows(request.topics) if access.why_not(AclOperation.DESCRIBE, _TOPIC, name) is not _NONE
    }
    if request.allow_auto_topic_creation and access.settings.auto_create_topics_enable:
        # The controller checks CREATE again, also for a topic that disappears before the handler runs.
        missing = [
            name for name in sliced_rows(request.topics) if name not in access.image.topic_ids and name not in refused
        ]
        refused |= {name for name in sliced_rows(missing) if why_not_create(access, name) is not _NONE}
    if not refused:
        return proceed(request)

    def with_refused(response: MetadataResponse) -> Response:
        found = {each.name: each for each in sliced_rows(response.topics)}
        found |= {name: request.refused_row(name, _REFUSED) for name in sliced(refused)}
        return replace(response, topics=tuple([found[name] for name in dict.fromkeys(request.topics or ())]))

    left = tuple([name for name in sliced_rows(request.topics) if name not in refused])
    return after(proceed(replace(request, topics=left)), with_refused)


def check_history(access: Access, request: DescribePartitionHistory, proceed: Proceed) -> Outcome:
    code = access.why_not(AclOperation.DESCRIBE, _TOPIC, request.topic)
    return proceed(request) if code is _NONE else request.refusal(code)


def check_tiers(access: Access, request: DescribeTiers, proceed: Proceed) -> Outcome:
    """A consumer learns why its topics cannot be read, because a Fetch response has no message."""
    if not request.topics or access.may(AclOperation.DESCRIBE, _CLUSTER, CLUSTER_NAME):
        access.demand(AclOperation.DESCRIBE)
        return proceed(request)
    names = set(sliced(request.topics))
    for name in sliced(request.topics):
        access.demand(_READ, _TOPIC, name)

    def only_reads(response: DescribeTiersResponse) -> Response:
        told = [each for each in sliced(response.problems) if each.work == "read" and each.topic in names]
        return DescribeTiersResponse(problems=tuple(told))

    return after(proceed(request), only_reads)
