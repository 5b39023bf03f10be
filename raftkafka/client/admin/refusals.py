"""Turns the error codes of responses into exceptions."""

from __future__ import annotations

from raftkafka.model.errors import ApiError, ErrorCode


def check(code: ErrorCode, message: str | None = None) -> None:
    """Raise ApiError unless `code` is NONE."""
    if code is not ErrorCode.NONE:
        raise ApiError(code, message or "")


def is_silence(error: BaseException) -> bool:
    """Whether a call has failed for want of an answer, and was not refused."""
    unanswered = (ErrorCode.REQUEST_TIMED_OUT, ErrorCode.BROKER_NOT_AVAILABLE, ErrorCode.NOT_CONTROLLER)
    return not isinstance(error, ApiError) or error.code in unanswered
