"""Logs why the node closes a client connection."""

from __future__ import annotations

import asyncio

from raftkafka.model.context import NATIVE_SOFTWARE, RequestContext
from raftkafka.model.limited_log import LimitedLog


class Complaints:
    """The log of one connection. A login that fails late may use it after the connection has ended."""

    __slots__ = ("_context", "_log", "last")

    def __init__(self, log: LimitedLog, context: RequestContext) -> None:
        self._log = log
        self._context = context
        self.last = ""

    def say(self, level: int, reason: object) -> None:
        self.last = str(reason)
        context = self._context
        names = () if context.software == NATIVE_SOFTWARE else (context.client_id, *context.software)
        client = " ".join([each for each in names if each])
        who = f"{context.client_address} ({client[:255]!r})" if client else context.client_address
        self._log.write(level, f"closing {who} on {context.listener}: {reason}", now=asyncio.get_running_loop().time())
