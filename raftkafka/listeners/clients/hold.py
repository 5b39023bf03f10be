"""Keeps the next request of a connection in the receive buffer until the node is ready for it.

Layer 4. Invariant: a held request has had no effect, and no later request of its connection is read. It is decoded again
after each wait, so its topic names resolve against the newest metadata and its records need no copy.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine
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
    """One per connection. `resume` is called after each wait, and `give_up` if the request cannot be served."""

    __slots__ = ("_context", "_give_up", "_resume", "_waiting", "passed")

    def __init__(self, context: RequestContext, *, resume: Callable[[], None], give_up: Callable[[], None]) -> None:
        self._context = context
        self._resume = resume
        self._give_up = give_up
        self._waiting: asyncio.Task[int] | None = None
        self.passed = 0
        """The argument for the gate. The connection resets it when a request has passed."""

    def begin(self, wait: Coroutine[Any, Any, int]) -> None:
        self._waiting = asyncio.ensure_future(wait)
        self._waiting.add_done_callback(self._on_done)

    def cancel(self) -> None:
        if self._waiting is not None:
            self._waiting.cancel()

    def _on_done(self, done: asyncio.Task[int]) -> None:
        self._waiting = None
        if done.cancelled():
            return
        try:
            self.passed = done.result()
        except ApiError as error:
            _LOG.debug("closing %s: %s", self._context.client_address, error)
            self._give_up()
        except Exception:  # noqa: BLE001 - a bug in the gate is logged and closes only this connection
            _LOG.exception("closing %s: its request failed by a fault of this node", self._context.client_address)
            self._give_up()
        else:
            self._resume()
