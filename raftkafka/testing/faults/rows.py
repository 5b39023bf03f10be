"""Builds the responses and rows that carry an injected error. Pure.

Many APIs report errors per row: per partition, topic or group of the request. Clients look for the error there, so such
a request fails row by row.
"""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api import Request, Response, response_of
from raftkafka.model.api.facts import SentBy
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.refusals import error_fields, has_error_code, required_fields
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch
from raftkafka.model.errors import ApiError, ErrorCode

MESSAGE: Final = "injected by the test"

_OF_SESSIONS: Final = (Fetch, ShareFetch, ShareAcknowledge)
"""The error code of their responses concerns the session, and all other errors stand in rows."""


def fails_by_row(api: type[Request]) -> bool:
    if api.facts.rows is None or api.facts.sent_by is not SentBy.ANYONE:
        return False
    return api in _OF_SESSIONS or not has_error_code(response_of(api))


def names_topics(api: type[Request]) -> bool:
    rows = api.facts.rows
    return rows is not None and rows.name_topics and fails_by_row(api)


def refused_row(request: Request, row: Any, code: ErrorCode) -> Any:
    return request.refused_row(row, code, MESSAGE, in_every_row=True)


def refusal(api: type[Request], code: ErrorCode) -> Response:
    """The response of a request that fails as a whole.

    Raises:
        ApiError: the response needs more than an error code; each protocol encodes such an error itself.
    """
    kind = response_of(api)
    if required_fields(kind):
        raise ApiError(code, MESSAGE)
    return kind(**error_fields(kind, code, MESSAGE))
