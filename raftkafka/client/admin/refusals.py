"""Turns the error codes of responses into exceptions. Layer 3."""

from __future__ import annotations

from raftkafka.model.errors import ApiError, ErrorCode


def check(code: ErrorCode, message: str | None = None) -> None:
    """Raise ApiError unless `code` is NONE."""
    if code is not ErrorCode.NONE:
        raise ApiError(code, message or "")
