"""Gets the tokens of OAUTHBEARER for a client id and its secret (RFC 6749, section 4.4), and shares them (KIP-255).

Nodes use this with what a link has stored, so it reads no file, and its errors hold no secret. Invariants: one
request is in flight at a time. A token serves all connections until it nears its end, and until its very end while the
issuer fails. Neither a failing issuer nor a broker that refuses tokens causes more requests than the back-off allows.
"""

from __future__ import annotations

import asyncio
import re
import ssl
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from raftkafka.client.connection.issued_token import IssuedToken, token_in
from raftkafka.client.http_failures import ServiceError, ask, reason_in
from raftkafka.client.http_request import TOO_LATE, HttpLimits, HttpRequest
from raftkafka.client.http_retries import BACKOFF, REAL_TIME, REFUSAL_BACKOFF, Retries, Timing
from raftkafka.client.types import NoTokenError
from raftkafka.model.api.links import SourceTokens
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ConfigurationError

ANSWER_BYTES_MAX: Final = 1 << 20
RENEWAL_WAIT_S: Final = 2.0
"""A login waits this long for the successor of a token that is still valid."""
_WAITS_MAX: Final = 6
"""The timeout limits each wait, as in Kafka. The whole request may take this many timeouts."""
_URL: Final = re.compile(r"https?://[!-~]+")
_QUERY: Final = re.compile(r"[?#].*")
_HEADER: Final = re.compile(r"[\w-]+:[ -~]*", re.ASCII)


def check_request(tokens: SourceTokens) -> None:
    """Raises ConfigurationError. A link's request is checked when it is stored, long before it is sent."""
    if not _URL.fullmatch(tokens.url):
        raise ConfigurationError("the URL for tokens must begin with https:// or http://, and be ASCII without spaces")
    if "@" in tokens.url.split("/")[2]:
        raise ConfigurationError("the URL for tokens must not hold a user or a password")
    if not all(_HEADER.fullmatch(f"{name}:{value}") for name, value in tokens.headers):
        raise ConfigurationError("a header of the request for tokens has an invalid character")
    if tokens.timeout_ms <= 0:
        raise ConfigurationError("the timeout of the request for tokens must be positive")


class Issuer:
    """A token provider that asks an issuer. Raises ConfigurationError if the request is invalid.

    Without a `context`, HTTPS trusts the system's CAs. `labeled` puts the place of the setting in front of an error's
    text. For `quotes_pages`, see `http_failures.reason_in`.
    """

    def __init__(
        self,
        tokens: SourceTokens,
        context: ssl.SSLContext | None,
        *,
        backoff: Backoff = BACKOFF,
        quotes_pages: bool = False,
        labeled: Callable[[str], str] = str,
        timing: Timing = REAL_TIME,
    ) -> None:
        check_request(tokens)
        wait_s = tokens.timeout_ms / 1000
        self._request = HttpRequest(
            url=tokens.url, method="POST", headers=tokens.headers, body=tokens.body, tls=context
        )
        self._limits = HttpLimits(
            total_s=_WAITS_MAX * wait_s,
            wait_s=wait_s,
            response_bytes=ANSWER_BYTES_MAX,
            is_outside=True,
            follows_redirects=True,
        )
        self._name = f"the issuer {_QUERY.sub('', tokens.url)}"
        self._quotes_pages = quotes_pages
        self._labeled = labeled
        self._now = timing.now
        self._retries = Retries(backoff, timing)
        self._asking: asyncio.Task[IssuedToken] | None = None
        self._token: IssuedToken | None = None
        self._refused_in_a_row = 0
        """How many of the latest tokens a broker has refused."""

    async def __call__(self) -> str:
        """The text of a token. Raises NoTokenError."""
        return (await self.token(retry_s=BACKOFF.max_s, timeout_s=self._limits.total_s)).text

    async def token(self, *, retry_s: float, timeout_s: float) -> IssuedToken:
        """The shared token. Failed requests are repeated for `retry_s`. Raises NoTokenError, after `timeout_s` at most."""
        held = self._token
        if held is not None and self._now() < held.renew_at:
            return held
        if held is not None and (left_s := held.ends_at - self._now()) > 0:
            with suppress(ServiceError):
                return await self._next(retry_s=0, timeout_s=min(RENEWAL_WAIT_S, left_s / 2, timeout_s))
            if self._now() < held.ends_at:
                return held
        try:
            return await self._next(retry_s=retry_s, timeout_s=timeout_s)
        except ServiceError as error:
            # As in Kafka, only the first login gives up. A program that has run goes on, and recovers with the issuer.
            is_final = error.is_final and self._token is None
            raise NoTokenError(self._labeled(f"no token from {self._name}: {error}"), is_final=is_final) from None

    def refused(self, token: IssuedToken) -> None:
        """A broker has refused the token. Raises NoTokenError if another login, with a new token, may succeed."""
        if not token.was_refused:
            token.was_refused = True
            self._refused_in_a_row += 1
            token.end_by(token.issued_at + REFUSAL_BACKOFF.delay_s(self._refused_in_a_row))
        if token.was_accepted:
            raise NoTokenError(f"the broker no longer accepts the token from {self._name}")

    def accepted(self, token: IssuedToken, session_s: float) -> None:
        """A broker has opened a session for the token. `session_s` is 0 for one without an end."""
        token.note_session(self._now(), session_s)

    async def _next(self, *, retry_s: float, timeout_s: float) -> IssuedToken:
        try:
            async with asyncio.timeout(timeout_s):
                return await self._retries.run(self._shared_attempt, within_s=retry_s)
        except TimeoutError:
            raise ServiceError(str(self._retries.failure or TOO_LATE)) from None

    async def _shared_attempt(self) -> IssuedToken:
        """Join the request in flight, or start one. It outlasts its callers, so a slow answer still serves the next."""
        if self._token is not None and self._now() < self._token.renew_at:
            return self._token
        loop = asyncio.get_running_loop()
        # The clients of one command may run on several loops.
        if self._asking is None or self._asking.done() or self._asking.get_loop() is not loop:
            self._asking = loop.create_task(self._attempt())
            self._asking.add_done_callback(lambda done: done.cancelled() or done.exception())
        return await asyncio.shield(self._asking)

    async def _attempt(self) -> IssuedToken:
        try:
            response = await ask(self._request, self._limits, quotes_pages=self._quotes_pages)
            token = token_in(response.body, self._now())
            if token is None:
                # Only an OAuth error is quoted: the rest of a successful answer may be a token of another kind.
                refusal = reason_in(response, self._request, quotes_pages=False)
                raise ServiceError(refusal or "its answer has no access_token", is_final=bool(refusal))
        except ServiceError as failure:
            self._retries.failed(failure)
            raise
        self._retries.succeeded()
        if self._token is not None and not self._token.was_refused:
            self._refused_in_a_row = 0
        self._token = token
        return token
