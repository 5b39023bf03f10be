"""Warns when a broker is unreachable at its advertised address.

The client retries indefinitely, so a wrong `advertised.listeners` would otherwise stall it silently.
"""

from __future__ import annotations

import logging
import socket
from typing import Final

from raftkafka.client.connection.address import Address
from raftkafka.model.errors import ConfigurationError, RaftKafkaError

_log = logging.getLogger("raftkafka.client")

PATIENCE_S: Final = 3.0
"""Long enough that a broker restart causes no warning."""


class UnreachableBrokers:
    """One warning per address, until the broker is reached again."""

    def __init__(self) -> None:
        self._failing: dict[Address, float] = {}
        self._reported: set[Address] = set()

    def reached(self, address: Address) -> None:
        self._failing.pop(address, None)
        self._reported.discard(address)

    def failed(self, address: Address, error: RaftKafkaError, now: float) -> None:
        unresolved = isinstance(error.__cause__, socket.gaierror)
        since = self._failing.setdefault(address, now)
        if address in self._reported or (not unresolved and now - since < PATIENCE_S):
            return
        self._reported.add(address)
        if isinstance(error.__cause__, ConfigurationError):  # there is no token, so the address is not at fault
            _log.warning("%s", error)
        else:
            _log.warning("%s. The cluster advertises this address: see advertised.listeners of that broker", error)


def named(error: BaseException) -> str:
    """The type and text of an error from other code. Its `repr` could show a request with its secrets."""
    return f"{type(error).__name__}: {error}".removesuffix(": ")
