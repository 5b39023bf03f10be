"""Finds the error code of a response, wherever its rows have it.

The types of the fields say where to look: every `ErrorCode`, at any depth, is an error unless `_NOT_ERRORS` lists it.

The error metric sees our response, not its translation. An error that only a Kafka codec adds, such as
GROUP_ID_NOT_FOUND in DescribeGroups from version 6 on, is not counted.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import fields, is_dataclass
from functools import partial
from operator import attrgetter
from typing import Any, Final, get_args, get_origin, get_type_hints

from raftkafka.model.api.cluster import PartitionMetadata
from raftkafka.model.api.fetch import FetchResponse
from raftkafka.model.api.links import LinkFinding
from raftkafka.model.api.produce import ProduceResponse
from raftkafka.model.api.share_fetch import ShareFetchResponse
from raftkafka.model.api.topics import CreatedTopic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced_sparsely

_NONE: Final = ErrorCode.NONE
"""Looking up an enum member costs ten times as much as reading a global."""
_CODE_OF: Final = attrgetter("error_code")
_ACKNOWLEDGE_CODE_OF: Final = attrgetter("acknowledge_error_code")

_NOT_ERRORS: Final = frozenset(
    {
        (PartitionMetadata, "error_code"),  # the partition has no leader
        (CreatedTopic, "topic_config_error_code"),  # the topic is created, but its configs are hidden
        (LinkFinding, "error_code"),  # what a check has found at the source
    }
)
"""Codes that describe something in a successful response."""

_Find = Callable[[Any], int]
"""Returns the first error in a value, or 0."""


def error_of(response: object) -> ErrorCode:
    """The error that the metrics count for a response or an ApiError: its own, or else the first error of its rows."""
    # The hot paths are written out.
    if type(response) is ProduceResponse:
        rows = response.partitions
        return rows[0].error_code if len(rows) == 1 else next(filter(None, map(_CODE_OF, rows)), _NONE)
    if type(response) is FetchResponse:
        return response.error_code or next(filter(None, map(_CODE_OF, response.partitions)), _NONE)
    if type(response) is ShareFetchResponse:
        in_rows = next(filter(None, map(_CODE_OF, response.partitions)), _NONE)
        code = response.error_code or in_rows
        return code or next(filter(None, map(_ACKNOWLEDGE_CODE_OF, response.partitions)), _NONE)
    found = _FINDERS[type(response)](response)
    return ErrorCode(found) if found else _NONE


class _Finders(dict[type, _Find]):
    """Reads the types of a response class once, on its first use."""

    def __missing__(self, kind: type) -> _Find:
        self[kind] = attrgetter("code") if issubclass(kind, ApiError) else _finder(kind) or (lambda _: 0)
        return self[kind]


_FINDERS: Final = _Finders()


def _finder(hint: Any) -> _Find | None:
    """The function for values of this type, or None if they cannot have an error."""
    if hint is ErrorCode:
        return int
    if isinstance(hint, type) and is_dataclass(hint):
        return _finder_in_fields(hint)
    find = next(filter(None, map(_finder, get_args(hint))), None)
    if find is None:
        return None
    return partial(_in_rows if get_origin(hint) is tuple else _in_optional, find)


def _finder_in_fields(kind: Any) -> _Find | None:
    hints = get_type_hints(kind)
    names = [each.name for each in fields(kind) if (kind, each.name) not in _NOT_ERRORS]
    own = [attrgetter(name) for name in names if hints[name] is ErrorCode]
    below = [
        partial(_in_field, name, find)
        for name in names
        if hints[name] is not ErrorCode and (find := _finder(hints[name]))
    ]
    finders: list[_Find] = [*own, *below]
    if len(finders) > 1:
        return partial(_in_any, finders)
    return finders[0] if finders else None


def _in_any(finders: Iterable[_Find], value: object) -> int:
    for find in finders:
        if code := find(value):
            return code
    return 0


def _in_field(name: str, find: _Find, value: object) -> int:
    return find(getattr(value, name))


def _in_rows(find: _Find, rows: tuple[object, ...]) -> int:
    return next(filter(None, map(find, sliced_sparsely(rows))), 0)


def _in_optional(find: _Find, value: object) -> int:
    return 0 if value is None else find(value)
