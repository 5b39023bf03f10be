"""Rejects names that cannot be encoded, while the error can still reach the caller. Pure."""

from __future__ import annotations

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import NAME_MAX_CHARS


def checked_topic(name: str) -> str:
    """Check that the name fits in a request. A broker refuses an undecodable request and every request after it.

    Raises:
        TypeError: the name is not a str.
        ApiError: INVALID_TOPIC_EXCEPTION if the name is too long.
    """
    if not isinstance(name, str):
        raise TypeError(f"a topic's name must be a str, not {type(name).__name__}")
    if len(name) > NAME_MAX_CHARS:
        raise ApiError(
            ErrorCode.INVALID_TOPIC_EXCEPTION,
            f"a topic's name has at most {NAME_MAX_CHARS} characters, not {len(name)}",
        )
    return name
