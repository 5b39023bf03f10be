"""What a node does with an error that its event loop reports."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Any, Final

from raftkafka.broker.jobs.background import KIND
from raftkafka.broker.jobs.task_kinds import TaskKind, Unit
from raftkafka.model.limited_log import KEYS_MAX, LimitedLog

_log = logging.getLogger("raftkafka.node")


TRACEBACK_INTERVAL_S: Final = 10.0
"""A task that fails in each of a thousand partitions must not fill the disk with its tracebacks."""


class LoopErrors:
    """The exception handler of a node's loop. It passes every error to `on_failure`, and logs a repeated one rarely."""

    def __init__(self, on_failure: Callable[[TaskKind, BaseException | None], object]) -> None:
        self._on_failure = on_failure
        # The burst is large, so that the failures of other tasks do not hide the one that ends the node.
        self._tracebacks = LimitedLog(
            _log, again_s=TRACEBACK_INTERVAL_S, burst=KEYS_MAX, every_s=TRACEBACK_INTERVAL_S / KEYS_MAX
        )

    def __call__(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        if _is_late_handshake(context):
            _log.debug("a TLS connection was closed during its handshake")
            return
        kind, error = context.get(KIND, TaskKind.OTHER), context.get("exception")
        if KIND not in context:
            loop.default_exception_handler(context)
        else:
            text = f"background task: {context['message']}, which stops its {_what_stops(kind)}"
            self._tracebacks.write(logging.ERROR, text, now=loop.time(), key=(kind, type(error).__name__), error=error)
        self._on_failure(kind, error)


def _what_stops(kind: TaskKind) -> str:
    return "own work" if kind.unit is Unit.TASK else kind.unit


def _is_late_handshake(context: dict[str, Any]) -> bool:
    """uvloop sends the last message of a TLS handshake one turn later, even if the connection has been closed since."""
    error = context.get("exception")
    is_tls = context["message"] == "Fatal error on SSL protocol"
    return is_tls and isinstance(error, RuntimeError) and str(error).endswith("the handler is closed")
