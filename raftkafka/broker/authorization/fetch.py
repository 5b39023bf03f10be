"""Fetch: a session remembers partitions, so the rights to them are remembered with it. Layer 3.

Invariant: a session holds only partitions that its client may read. A request that names another one is answered without a session, and
after a change of ACLs every session starts again; the client repeats the whole request then, and learns which partitions are refused.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.broker.authorization.authorizer import Owner
from raftkafka.broker.authorization.rules import Access, topic_rows
from raftkafka.broker.partial_refusals import Proceed, after
from raftkafka.broker.services import Outcome
from raftkafka.model.api import Response
from raftkafka.model.api.fetch import Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclOperation
from raftkafka.model.topics import absent_name

_NO_SESSION: Final = -1
_rows: Final = topic_rows(AclOperation.READ, FetchPartitionResponse)


def _owner(access: Access) -> Owner:
    return access.context.principal, access.context.client_host, access.authorizer.generation


def _may_keep(access: Access, request: Fetch) -> bool:
    """An unknown id is not kept: it may belong to a topic that this node learns of later."""
    return all(
        (access.store.topic_name(each.topic_id) or absent_name(each.topic_id)) is not None
        and access.why_not_topic(AclOperation.READ, each.topic_id) is ErrorCode.NONE
        for each in request.partitions
    )


def check_fetch(access: Access, request: Fetch, proceed: Proceed) -> Outcome:
    owners = access.authorizer.fetch_sessions
    if request.session_epoch > 0:
        known = owners.get(request.session_id) == _owner(access)
        if known and _may_keep(access, request):
            return proceed(request)
        return FetchResponse(error_code=ErrorCode.FETCH_SESSION_ID_NOT_FOUND, partitions=())
    if not _may_keep(access, request):
        # Report the refusals without waiting for records.
        return _rows(access, replace(request, session_epoch=_NO_SESSION, max_wait_ms=0), proceed)

    def note(response: FetchResponse) -> Response:
        if response.session_id:
            owners.note(response.session_id, _owner(access))
        return response

    return proceed(request) if request.session_epoch < 0 else after(proceed(request), note)
