"""Keeps the next request of a connection in the receive buffer until the node is ready for it.

Invariant: a held request has had no effect, and no later request of its connection is read. It is decoded again
after each wait, so its topic names resolve against the newest metadata and its records need no copy.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Protocol

from raftkafka.model.api import Request
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError

_LOG = logging.getLogger("raftkafka.network")


class Gate(Protocol):
    """Decides whether a request has to wait before it is dispatched."""

    def __call__(
        self, context: RequestContext, request: Request, is_kafka: bool, names_unknown: bool, passed: int, /
    ) -> Coroutine[Any, Any, int] | None:
        """None, or a bounded wait that must not keep `request`.

        `passed` is 0 at first, and then the result of the request's previous wait. A wait that raises ApiError closes
        the connection.
        """


class Hold:
    """The wait of one connection's next request."""

    __slots__ = ("_context", "_waiting", "passed")

    def __init__(self, context: RequestContext) -> None:
        self._context = context
        self._waiting: asyncio.Task[int] | None = None
        self.passed = 0
        """The argument for the gate. The connection resets it when a request has passed."""

    def begin(self, wait: Coroutine[Any, Any, int], *, resume: Callable[[], None], give_up: Callable[[], None]) -> None:
        """Call `resume` after the wait, or `give_up` if the request cannot be served."""
        self._waiting = asyncio.ensure_future(wait)
        self._waiting.add_done_callback(partial(self._on_done, resume, give_up))

    def cancel(self) -> None:
        if self._waiting is not None:
            self._waiting.cancel()
            self._waiting = None

    def _on_done(self, resume: Callable[[], None], give_up: Callable[[], None], done: asyncio.Task[int]) -> None:
        is_wanted, self._waiting = self._waiting is done, None
        if done.cancelled():
            return
        address = self._context.client_address
        if isinstance(error := done.exception(), ApiError):
            _LOG.debug("closing %s: %s", address, error)
            give_up()
        elif error is not None:
            _LOG.error("closing %s: its request failed by a fault of this node", address, exc_info=error)
            give_up()
        elif is_wanted:
            self.passed = done.result()
            resume()
