"""Reaches a schema registry over HTTP, with the retries of `client/http_retries.py`.

Invariants: the login goes only to the given URLs, because no redirect is followed. A request that changes something is
repeated only if the registry cannot have carried it out.
"""

from __future__ import annotations

import asyncio
import logging
import re
import ssl
from base64 import b64encode
from contextlib import nullcontext
from http import HTTPStatus
from pathlib import Path
from typing import Final
from urllib.parse import SplitResult, quote, unquote, urlsplit

from raftkafka._input_files import SETTINGS, bounded_path
from raftkafka.client.http_failures import ServiceError, ask, without_secrets
from raftkafka.client.http_proxies import proxy_of
from raftkafka.client.http_request import HttpLimits, HttpRequest, HttpResponse, trusting
from raftkafka.client.http_retries import REAL_TIME, Retries, Timing
from raftkafka.model.errors import ConfigurationError
from raftkafka.schemas.client import Transport, refusal_in
from raftkafka.schemas.errors import Code, RegistryError

_log = logging.getLogger("raftkafka.network")

REQUESTS_MAX: Final = 8
ANSWER_BYTES_MAX: Final = 8 << 20
_MEDIA_TYPE: Final = "application/vnd.schemaregistry.v1+json"
_WITH_RETRIES: Final = 1.3
"""A call with its retries takes at most this many timeouts. By default that is less than `rk` and the console wait."""
_LAST_ATTEMPT: Final = 0.1
"""No attempt begins with less than this share of the timeout."""


def http_transport(
    url: str, *, user_info: str = "", ca_file: Path | None = None, timeout_s: float = 10, timing: Timing = REAL_TIME
) -> Transport:
    """`url` is one URL or several with commas, which together get `timeout_s` for an attempt. `user_info` is `USER:PASSWORD`.

    Raises ConfigurationError. The transport raises RegistryError in place of any status but 2xx.
    """
    bases = [urlsplit(each) for each in url.split(",")]
    for base in bases:
        if (proxy := proxy_of(base.geturl())) is not None:
            _log.warning("the schema registry at %s is reached through the proxy %s; see no_proxy", base.netloc, proxy)
    return _Registry(bases, user_info, _tls_context(bases, ca_file), timeout_s, timing).call


class _Registry:
    """The URLs of one registry.

    Each call has a back-off of its own, because one broken schema must not delay the others. Only what concerns all
    requests makes a URL pause: a `Retry-After`, and a refused login.
    """

    def __init__(
        self, bases: list[SplitResult], user_info: str, tls: ssl.SSLContext | None, timeout_s: float, timing: Timing
    ) -> None:
        self._bases = bases
        self._pauses = {base: Retries(timing=timing) for base in bases}
        self._headers = [("Accept", f"{_MEDIA_TYPE}, application/json"), ("Content-Type", _MEDIA_TYPE)]
        if user_info:
            self._headers.append(("Authorization", f"Basic {b64encode(user_info.encode()).decode()}"))
        self._tls = tls
        self._timeout_s = timeout_s
        self._timing = timing
        self._turns = asyncio.Semaphore(REQUESTS_MAX)

    async def call(self, method: str, target: str, body: bytes) -> tuple[int, bytes]:
        _check_below_base(target)
        now, timeout_s = self._timing.now, self._timeout_s
        deadline = now() + _WITH_RETRIES * timeout_s
        failures: list[tuple[HttpRequest, ServiceError]] = []

        async def attempt() -> HttpResponse:
            """Ask the URLs in turn, until one gives an answer that the others would give too."""
            each_s = min(timeout_s, max(deadline - now(), _LAST_ATTEMPT * timeout_s)) / len(self._bases)
            failures.clear()
            for base in list(self._bases):
                path = quote(base.path.rstrip("/") + target, safe="/%?&=:*+,@")
                url = f"{base.scheme}://{base.netloc}{path}"
                request = HttpRequest(url=url, method=method, headers=self._headers, body=body, tls=self._tls)
                try:
                    return await self._ask(base, request, each_s)
                except ServiceError as failure:
                    is_refusal = failure.is_final and _status_of(failure) >= HTTPStatus.BAD_REQUEST
                    if is_refusal or (method != "GET" and failure.may_have_acted):
                        raise _error_of(request, failure) from None
                    failures.append((request, failure))
                # The next request tries this URL last.
                self._bases.remove(base)
                self._bases.append(base)
            failures.sort(key=lambda each: (each[1].is_final, each[1].retry_after_s))
            raise failures[0][1]

        try:
            response = await Retries(timing=self._timing).run(
                attempt, within_s=(_WITH_RETRIES - _LAST_ATTEMPT) * timeout_s
            )
        except ServiceError:
            raise _error_of(*failures[0]) from None
        return response.status, response.body

    async def _ask(self, base: SplitResult, request: HttpRequest, timeout_s: float) -> HttpResponse:
        pause = self._pauses[base]
        if pause.failure is not None and (pause_s := pause.pause_s):
            # The call waits for the end of the pause, if it has the time.
            raise ServiceError(
                str(pause.failure), response=pause.failure.response, retry_after_s=pause_s, may_have_acted=False
            )
        limits = HttpLimits(total_s=timeout_s, wait_s=timeout_s, response_bytes=ANSWER_BYTES_MAX, is_outside=True)
        try:
            response = await ask(request, limits, turns=self._turns)
        except ServiceError as failure:
            if (failure.retry_after_s and not failure.is_final) or _status_of(failure) == HTTPStatus.UNAUTHORIZED:
                pause.failed(failure)
            raise
        if not pause.pause_s:  # a request beside this one may have begun a pause
            pause.succeeded()
        return response


def _status_of(failure: ServiceError) -> int:
    return 0 if failure.response is None else failure.response.status


def _error_of(request: HttpRequest, failure: ServiceError) -> RegistryError:
    """The registry's own refusal of the request, or else an error that names the registry."""
    registry, status = f"The registry at {urlsplit(request.url).netloc}", _status_of(failure)
    if failure.response is None or status < HTTPStatus.BAD_REQUEST:
        return RegistryError(Code.FORWARDING_FAILED, f"{registry} cannot be reached: {failure}")
    if status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN):
        advice = "check schema.registry.basic.auth.user.info"
        return RegistryError(Code.FORWARDING_FAILED, f"{registry} refuses the node: {failure}; {advice}")
    if not failure.is_final:
        # A 500 may concern this request alone.
        code = Code.STORE_FAILED if status == HTTPStatus.INTERNAL_SERVER_ERROR else Code.FORWARDING_FAILED
        return RegistryError(code, f"{registry} has failed: {failure}")
    if (refusal := refusal_in(status, failure.response.body)) is not None:
        return RegistryError(refusal.code, without_secrets(str(refusal), request))
    return RegistryError(Code.FAILED, f"{registry} has refused the request: {failure}")


def _tls_context(bases: list[SplitResult], ca_file: Path | None) -> ssl.SSLContext | None:
    if not any(each.scheme == "https" for each in bases):
        return None
    try:
        with nullcontext() if ca_file is None else bounded_path(ca_file, SETTINGS) as checked:
            return trusting(checked)
    except OSError as error:
        # OpenSSL finds nothing in other forms of text, and does not say why.
        remedy = "; it must be PEM in UTF-8, with LF or CRLF line ends" if isinstance(error, ssl.SSLError) else ""
        raise ConfigurationError(
            f"cannot load the schema registry's CA file {ca_file}: {error.strerror}{remedy}"
        ) from None


def _check_below_base(target: str) -> None:
    """A caller must not reach other paths of the server with our login."""
    path = unquote(target.partition("?")[0])
    if not target.startswith("/") or ".." in re.split(r"[/;\\]", path):
        raise RegistryError(Code.NOT_FOUND, "HTTP 404 Not Found")
