"""What the result or the exception of a handler means for its record."""

from __future__ import annotations

from collections.abc import Callable
from inspect import isasyncgen, isawaitable, iscoroutine, isgenerator

from raftkafka.client.share.errors import RejectRecord
from raftkafka.client.types import ShareRecord
from raftkafka.model.api.share_fetch import AcknowledgeType, Failure

Handler = Callable[[ShareRecord], object]


def verdict_on_result(result: object) -> int:
    """For a thread that no task has waited for. Work that it has returned is not run."""
    if iscoroutine(result):
        result.close()
    is_unfinished = isawaitable(result) or isgenerator(result) or isasyncgen(result)
    return AcknowledgeType.RELEASE if is_unfinished else AcknowledgeType.ACCEPT


def verdict_on(error: BaseException) -> int:
    return AcknowledgeType.REJECT if isinstance(error, RejectRecord) else AcknowledgeType.RELEASE


def failure_of(error: BaseException) -> Failure:
    """The class is named as in a traceback, but raftkafka's own rejection needs no module."""
    kind = type(error)
    is_plain = kind is RejectRecord or kind.__module__ in ("builtins", "__main__")
    try:
        text = str(error)
    except Exception:  # noqa: BLE001 - `__str__` is the application's code
        text = "<exception str() failed>"
    return Failure(type=kind.__qualname__ if is_plain else f"{kind.__module__}.{kind.__qualname__}", text=text).cut()
