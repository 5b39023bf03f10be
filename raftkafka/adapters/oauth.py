"""Keeps the keys of the token issuer current, and verifies OAUTHBEARER tokens with them (KIP-768).

A login makes the node read the keys if they are older than the refresh interval, if their file has changed, or if none
of them fits its token. Invariants: one read runs at a time. Reads that fail or find nothing new are ever further apart,
so forged tokens cannot flood the issuer. After a failed read the previous keys stay in use, and a token that
they cannot judge is not called wrong: its login stays undecided, and the client tries again.
"""

from __future__ import annotations

import asyncio
import logging
import os
import ssl
import time
from math import inf
from typing import Final
from urllib.parse import urlsplit
from urllib.request import url2pathname

from raftkafka._input_files import SECRETS, read_url
from raftkafka.client.connection.tls import client_context
from raftkafka.client.http_failures import ServiceError, ask
from raftkafka.client.http_request import HttpLimits, HttpRequest
from raftkafka.client.http_retries import REAL_TIME, Retries, Timing
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import LoginUndecidedError
from raftkafka.security.key_sets import IssuerKey, read_key_set
from raftkafka.security.tokens import SignedToken, Token
from raftkafka.settings.sasl import OAuthSettings

_log = logging.getLogger("raftkafka.network")

KEYS_MAX_BYTES: Final = 1 << 20
READ_TIMEOUT_S: Final = 10.0
LOGIN_WAIT_S: Final = 4.0
"""A token that fits no key waits this long for a read. `rk` allows 5 s for its login, and must still hear the reason."""
REFRESH_WAIT_S: Final = 2.0
"""A token that fits an old key waits this long for a refresh, which may withdraw that key."""
_LIMITS: Final = HttpLimits(
    total_s=60.0, wait_s=READ_TIMEOUT_S, response_bytes=KEYS_MAX_BYTES, is_outside=True, follows_redirects=True
)


class TokenCheck:
    """Checks the tokens of one listener. Raises ConfigurationError if the stores for an https URL cannot be used."""

    def __init__(self, settings: OAuthSettings, *, timing: Timing = REAL_TIME) -> None:
        self._settings = settings
        self._now = timing.now
        url = urlsplit(settings.jwks_url)
        self._path = url2pathname(url.path) if url.scheme == "file" else None
        context: ssl.SSLContext | None = None if settings.tls is None else client_context(settings.tls)
        self._request = HttpRequest(url=settings.jwks_url, tls=context)
        self._keys: tuple[IssuerKey, ...] = ()
        self._stamp: tuple[int, int, int] | None = None
        self._reading: asyncio.Task[None] | None = None
        self._has_failed = False
        self._refresh_at = self._retry_at = -inf
        self._backoff = Backoff(
            first_s=max(settings.retry_backoff_ms, 1) / 1000, max_s=settings.retry_backoff_max_ms / 1000
        )
        self._retries = Retries(self._backoff, timing)
        self._reads_of_keys = 0
        """The reads since the keys last changed, with the read that changed them."""

    async def __call__(self, text: str) -> Token:
        """Raises LoginRefusedError, or LoginUndecidedError if the token's key may be one that is not known."""
        token = SignedToken(text)
        fits, now, stamp = token.is_signed_by(self._keys), self._now(), self._file_stamp()
        is_old = now >= self._refresh_at or stamp != self._stamp
        if self._reading is None and (is_old or (not fits and now >= self._retry_at)):
            self._reading = asyncio.create_task(self._refresh(stamp))
        if self._reading is not None:
            if not fits:
                await asyncio.wait([self._reading], timeout=LOGIN_WAIT_S)
            elif is_old and (self._path is not None or not self._has_failed):  # an issuer that is down delays no login
                await asyncio.wait([self._reading], timeout=REFRESH_WAIT_S)
        is_outdated = self._has_failed or self._reading is not None
        if is_outdated and not token.names_one_of(self._keys) and not token.is_signed_by(self._keys):
            # The client has not logged in, so the cause is only in the log.
            raise LoginUndecidedError("this node cannot read the keys of the token issuer now")
        return token.verified(self._keys, self._settings, time.time())

    async def _refresh(self, stamp: tuple[int, int, int] | None) -> None:
        settings, before = self._settings, self._keys
        try:
            self._keys, self._has_failed = await self._read(), False
        except (ServiceError, OSError, ValueError) as error:
            _log.warning("sasl.oauthbearer.jwks.endpoint.url: the keys cannot be read: %s", error)
            self._has_failed = True
        finally:
            self._reading = None
        if not any(each.algorithms for each in self._keys) and not self._has_failed:
            _log.warning("sasl.oauthbearer.jwks.endpoint.url: the key set has no key that can verify a token")
        if self._keys != before:
            self._reads_of_keys = 0
        self._reads_of_keys += 1
        self._stamp = stamp
        self._retry_at = self._now() + max(self._backoff.delay_s(self._reads_of_keys), self._retries.pause_s)
        self._refresh_at = self._retry_at if self._has_failed else self._now() + settings.refresh_ms / 1000

    def _file_stamp(self) -> tuple[int, int, int] | None:
        if self._path is None:
            return None
        try:
            status = os.stat(self._path)
        except OSError, ValueError:
            return None  # the read reports the cause
        return status.st_ino, status.st_mtime_ns, status.st_size

    async def _read(self) -> tuple[IssuerKey, ...]:
        if self._path is None:
            return await self._retries.run(self._fetch, within_s=READ_TIMEOUT_S)
        return await asyncio.to_thread(self._read_file)

    async def _fetch(self) -> tuple[IssuerKey, ...]:
        response = await ask(self._request, _LIMITS)
        try:
            return await asyncio.to_thread(read_key_set, response.body)
        except ValueError as error:
            raise ServiceError(str(error)) from None  # the answer may have been cut

    def _read_file(self) -> tuple[IssuerKey, ...]:
        return read_key_set(read_url(self._settings.jwks_url, SECRETS))
