"""Writes the refusals and failed logins of the HTTP port to the audit log.

A client needs no login to vary its path or the name that it claims, and each variation would be a new entry. Beyond
`DETAILS_MAX` variations in a minute, the refusals of such an address are therefore only counted.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.broker.access.audit import FIELD_LENGTH_MAX, REMEMBERED_MAX, REPEATED_AFTER_S, Refusals, visitor
from raftkafka.ports.access import Caller

DETAILS_MAX: Final = 200
OMITTED: Final = "(omitted)"
"""Replaces a new path or claimed name once an address has sent `DETAILS_MAX` different ones in a minute."""


class HttpRefusals:
    """`listener` is the name of the HTTP listener, and `now` is the loop's clock."""

    def __init__(self, listener: str, now: Callable[[], float]) -> None:
        self._listener = listener
        self._now = now
        self._refusals = Refusals()
        self._details: dict[str, set[str]] = {}
        self._since = now()

    def request(self, caller: Caller, *, api: str, reason: str, claimed: str = "") -> None:
        """`api` is the method and the path. `claimed` is a user name in the request that has not been verified."""
        if caller.user is not None:
            context = visitor(self._listener, caller.address, caller.user)
            self._refusals.note(context, self._now(), api=api, reason=reason)
            return
        named = {"user": self._detail(caller.address, claimed)} if claimed else {}
        api = self._detail(caller.address, api)
        self._refusals.note(visitor(self._listener, caller.address), self._now(), api=api, reason=reason, **named)

    def login(self, address: str, *, user: str, mechanism: str, reason: str) -> None:
        context, user = visitor(self._listener, address), self._detail(address, user)
        self._refusals.login(context, self._now(), user=user, mechanism=mechanism, reason=reason)

    def handshake(self, address: str, reason: str) -> None:
        self.login(address, user="", mechanism="TLS", reason=reason)

    def _detail(self, address: str, text: str) -> str:
        if self._now() - self._since >= REPEATED_AFTER_S or len(self._details) >= REMEMBERED_MAX // DETAILS_MAX:
            self._details, self._since = {}, self._now()
        seen, text = self._details.setdefault(address, set()), text[:FIELD_LENGTH_MAX]
        if len(seen) < DETAILS_MAX:
            seen.add(text)
        return text if text in seen else OMITTED
