"""Finds an API or an error code by any of the names that Kafka's clients use for it."""

from __future__ import annotations

import difflib
from collections.abc import Mapping
from typing import Final

from raftkafka.model.api import Request, requests
from raftkafka.model.api.facts import ServedBy
from raftkafka.model.errors import ErrorCode
from raftkafka.testing.errors import ClusterError

ErrorName = str | int | type[Exception]
"""Kafka's name or number of an error code, or its exception class in kafka-python or aiokafka."""

_ERROR_ALIASES: Final = {
    "NOT_LEADER_FOR_PARTITION": ErrorCode.NOT_LEADER_OR_FOLLOWER,
    "MSG_SIZE_TOO_LARGE": ErrorCode.MESSAGE_TOO_LARGE,
    "UNKNOWN_TOPIC_OR_PART": ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
}


def api_named(api: str | int) -> type[Request]:
    """`OffsetCommit`, `offset_commit` and 8 name the same API. Raises ClusterError."""
    by_name = {each.__name__: each for each in requests().values()}
    found = _by_name("API", api, by_name) if isinstance(api, str) else requests().get(api)
    if found is None:
        raise ClusterError(f"unknown API {api!r}")
    if found.facts.served_by is ServedBy.CONNECTION:
        raise ClusterError(f"{found.__name__} is part of a connection's handshake and cannot be failed or delayed")
    return found


def error_named(error: ErrorName) -> ErrorCode:
    """Raises ClusterError."""
    if callable(code_of := getattr(error, "code", None)):  # a KafkaError of confluent-kafka
        error = code_of()
    if isinstance(error, str):
        code = _by_name("error", error, {**ErrorCode.__members__, **_ERROR_ALIASES})
    else:
        try:
            code = ErrorCode(error if isinstance(error, int) else getattr(error, "errno", -2))
        except ValueError:
            raise ClusterError(f"{error!r} is not an error code that this broker sends") from None
    if code is ErrorCode.NONE:
        raise ClusterError("NONE is not an error")
    return code


def _by_name[T](kind: str, name: str, known: Mapping[str, T]) -> T:
    spellings = {_letters(each): each for each in known}
    if _letters(name) in spellings:
        return known[spellings[_letters(name)]]
    close = difflib.get_close_matches(_letters(name), spellings, n=1)
    raise ClusterError(f"unknown {kind} {name!r}" + (f"; did you mean {spellings[close[0]]!r}?" if close else ""))


def _letters(name: str) -> str:
    return name.replace("_", "").replace("-", "").lower()
