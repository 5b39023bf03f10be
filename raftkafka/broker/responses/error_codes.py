"""Finds the error code of a response, wherever its rows have it. Layer 3."""

from __future__ import annotations

from itertools import chain
from operator import attrgetter
from typing import Any, Final

from raftkafka.model.api.fetch import FetchResponse
from raftkafka.model.api.produce import ProduceResponse
from raftkafka.model.api.share_fetch import ShareFetchResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced_rows

_NONE: Final = ErrorCode.NONE
"""Looking up an enum member costs ten times as much as reading a global."""
_CODE_OF: Final = attrgetter("error_code")
_ACKNOWLEDGE_CODE_OF: Final = attrgetter("acknowledge_error_code")


def _parts(response: object) -> tuple[Any, ...]:
    for name in ("partitions", "topics", "coordinators", "groups", "members", "results", "resources"):
        parts: tuple[Any, ...] | None = getattr(response, name, None)
        if parts is not None:
            return parts
    return ()


def error_of(response: object) -> ErrorCode:
    """The error that the metrics count for a response: its own, or else the first error of its rows."""
    none = _NONE
    if type(response) is ProduceResponse:
        rows = response.partitions
        return rows[0].error_code if len(rows) == 1 else next(filter(None, map(_CODE_OF, rows)), none)
    own = getattr(response, "error_code", none)
    if own is not none:
        return ErrorCode(own)
    if type(response) is FetchResponse:
        return next(filter(None, map(_CODE_OF, response.partitions)), none)
    if type(response) is ShareFetchResponse:
        codes = chain(map(_CODE_OF, response.partitions), map(_ACKNOWLEDGE_CODE_OF, response.partitions))
        return next(filter(None, codes), none)
    for part in sliced_rows(_parts(response)):
        try:
            code = part.error_code
        except AttributeError:
            code = error_of(part)  # a topic that only groups its partitions
        if code is not none:
            return ErrorCode(code)
    return none
