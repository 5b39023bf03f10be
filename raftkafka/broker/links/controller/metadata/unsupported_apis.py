"""Tells what a source does not offer from what has failed there. Layer 3, pure.

A link needs only Metadata, ListOffsets and Fetch. Hosted services refuse other requests in many ways, and so does Kafka
with an authorizer that keeps its rules elsewhere.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.errors import ApiError, ErrorCode

_LACKING: Final = frozenset(
    {
        ErrorCode.UNSUPPORTED_VERSION,
        ErrorCode.UNKNOWN_SERVER_ERROR,
        ErrorCode.SECURITY_DISABLED,
        ErrorCode.INVALID_REQUEST,
        ErrorCode.POLICY_VIOLATION,
    }
)


def is_lacking(error: ApiError) -> bool:
    """Whether the source refuses this kind of request, so that neither waiting nor a right helps."""
    return error.code in _LACKING
