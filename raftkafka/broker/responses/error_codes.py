"""Finds the error code of a response, wherever its rows have it. Layer 3."""

from __future__ import annotations

from functools import cache
from itertools import chain
from operator import attrgetter
from typing import Final

from raftkafka.model.api.fetch import FetchResponse
from raftkafka.model.api.produce import ProduceResponse
from raftkafka.model.api.share_fetch import ShareFetchResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced_sparsely

_NONE: Final = ErrorCode.NONE
"""Looking up an enum member costs ten times as much as reading a global."""
_CODE_OF: Final = attrgetter("error_code")
_ACKNOWLEDGE_CODE_OF: Final = attrgetter("acknowledge_error_code")
_ROWS_FIELDS: Final = ("partitions", "topics", "coordinators", "groups", "members", "results", "resources")


@cache
def _rows_field(kind: type) -> str | None:
    return next((name for name in _ROWS_FIELDS if hasattr(kind, name)), None)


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
    kind: type = type(response)
    field = _rows_field(kind)
    if field is None or not (parts := getattr(response, field)):
        return none
    # A topic may only group its partitions.
    code_of = _CODE_OF if hasattr(parts[0], "error_code") else error_of
    found = next(filter(None, map(code_of, sliced_sparsely(parts))), None)
    return none if found is None else ErrorCode(found)
