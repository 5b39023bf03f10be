"""Builds the error response to any request. Layer 6, pure.

Many APIs report errors per row: per partition, topic or group of the request. Clients look for the error there, so a refusal
repeats the rows of its request.
"""

from __future__ import annotations

from dataclasses import MISSING, fields
from functools import cache
from typing import Any, Final, get_args, get_type_hints

from raftkafka.model.api import Request, Response, response_of
from raftkafka.model.errors import ApiError, ErrorCode

MESSAGE: Final = "injected by the test"

_BY_TOPIC: Final = {
    **dict.fromkeys(
        ("Produce", "Fetch", "ListOffsets", "DeleteRecords", "OffsetForLeaderEpoch", "DescribeProducers"),
        ("partitions", "partitions"),
    ),
    **dict.fromkeys(
        ("Metadata", "CreateTopics", "DeleteTopics", "CreatePartitions", "OffsetCommit", "TxnOffsetCommit"),
        ("topics", "topics"),
    ),
    **dict.fromkeys(("ShareFetch", "ShareAcknowledge", "DescribeSharePartitions"), ("partitions", "partitions")),
    "AddPartitionsToTxn": ("topics", "topics"),
    **dict.fromkeys(("DescribeConfigs", "AlterConfigs", "IncrementalAlterConfigs"), ("resources", "resources")),
}
ROWS: Final = {
    **_BY_TOPIC,
    "OffsetFetch": ("groups", "groups"),
    "FindCoordinator": ("coordinator_keys", "coordinators"),
    "DescribeGroups": ("groups", "groups"),
    "ConsumerGroupDescribe": ("group_ids", "groups"),
    "ShareGroupDescribe": ("group_ids", "groups"),
    "DescribeShareGroupOffsets": ("groups", "groups"),
    "DeleteGroups": ("groups_names", "results"),
    "CreateAcls": ("creations", "results"),
    "DeleteAcls": ("filters", "filter_results"),
    "AlterClientQuotas": ("entries", "entries"),
    "DescribeTransactions": ("transactional_ids", "transactions"),
}
"""By API: the field of the request with the rows, and the field of the response that answers them."""


def names_topics(api: type[Request]) -> bool:
    return api.__name__ in _BY_TOPIC


def refused_row(api: type[Request], row: Any, code: ErrorCode) -> Any:
    """The answer to one row of a request whose API is in ROWS."""
    kind: Any = response_of(api)
    return _mirror(_row_type(kind, ROWS[api.__name__][1]), row, code)


def refusal(api: type[Request], code: ErrorCode) -> Response:
    """The response of an API without rows.

    Raises:
        ApiError: the response needs more than an error code; each protocol encodes such an error itself.
    """
    kind: Any = response_of(api)
    if any(each.default is MISSING for each in fields(kind)):
        raise ApiError(code, MESSAGE)
    response: Response = _mirror(kind, None, code)
    return response


def _mirror(kind: Any, row: Any, code: ErrorCode) -> Any:
    """A value of `kind` with the error, and with the fields that identify `row`. A row can be just a name or a number."""
    values: dict[str, Any] = {}
    for field in fields(kind):
        asked = getattr(row, field.name, None)
        if field.name == "error_code":
            values[field.name] = code
        elif field.name == "error_message":
            values[field.name] = MESSAGE
        elif field.name in ("topics", "partitions") and asked is not None:
            values[field.name] = tuple([_mirror(_row_type(kind, field.name), each, code) for each in asked])
        elif field.default is MISSING or (field.name == "topic_id" and asked is not None):
            values[field.name] = row if isinstance(row, str | int) else asked
    return kind(**values)


@cache
def _row_type(kind: Any, name: str) -> Any:
    return get_args(get_type_hints(kind)[name])[0]
