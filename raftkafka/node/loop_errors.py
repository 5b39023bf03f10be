"""What a node does with an error that its event loop reports. Layer 5."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Any, Final

from raftkafka.broker.jobs.background import KIND
from raftkafka.broker.jobs.task_kinds import TaskKind, Unit

_log = logging.getLogger("raftkafka.node")


TRACEBACK_INTERVAL_S: Final = 10.0
"""A task that fails in each of a thousand partitions must not fill the disk with its tracebacks."""


class LoopErrors:
    """The exception handler of a node's loop. It passes every error to `on_failure`, and logs a repeated one rarely."""

    def __init__(self, on_failure: Callable[[TaskKind, BaseException | None], object]) -> None:
        self._on_failure = on_failure
        self._quiet_until: dict[tuple[TaskKind, type], float] = {}

    def __call__(self, loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        if _is_late_handshake(context):
            _log.debug("a TLS connection was closed during its handshake")
            return
        kind, error = context.get(KIND, TaskKind.OTHER), context.get("exception")
        if KIND not in context:
            loop.default_exception_handler(context)
        elif loop.time() >= self._quiet_until.get((kind, type(error)), 0.0):
            self._quiet_until[kind, type(error)] = loop.time() + TRACEBACK_INTERVAL_S
            _log.error("background task: %s, which stops its %s", context["message"], _what_stops(kind), exc_info=error)
        self._on_failure(kind, error)


def _what_stops(kind: TaskKind) -> str:
    return "own work" if kind.unit is Unit.TASK else kind.unit


def _is_late_handshake(context: dict[str, Any]) -> bool:
    """uvloop sends the last message of a TLS handshake one turn later, even if the connection has been closed since."""
    error = context.get("exception")
    is_tls = context["message"] == "Fatal error on SSL protocol"
    return is_tls and isinstance(error, RuntimeError) and str(error).endswith("the handler is closed")
