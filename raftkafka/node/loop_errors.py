"""What a node does with an error that its event loop reports. Layer 5."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Any

from raftkafka.broker.background import DUTY
from raftkafka.model.errors import InvariantViolationError

_log = logging.getLogger("raftkafka.node")


def handle_loop_error(
    fail: Callable[[InvariantViolationError], object], loop: asyncio.AbstractEventLoop, context: dict[str, Any]
) -> None:
    if _is_late_handshake(context):
        _log.debug("a TLS connection was closed during its handshake")
        return
    loop.default_exception_handler(context)
    if DUTY in context:
        # A broker without its fetcher or heartbeats is worse than a stopped one, so exit and get restarted.
        fail(InvariantViolationError(f"{context[DUTY]} has stopped: {context['exception']!r}"))


def _is_late_handshake(context: dict[str, Any]) -> bool:
    """uvloop sends the last message of a TLS handshake one turn later, even if the connection has been closed since."""
    error = context.get("exception")
    is_tls = context["message"] == "Fatal error on SSL protocol"
    return is_tls and isinstance(error, RuntimeError) and str(error).endswith("the handler is closed")
