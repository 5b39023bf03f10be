"""Judges what an outside HTTP service has answered, and words its failure.

Invariant: a failure's text is one short line without the secrets of the request, even if the service repeats them.
"""

from __future__ import annotations

import asyncio
import html
import json
import re
import time
from base64 import b64decode
from collections.abc import Iterator
from contextlib import suppress
from email.utils import mktime_tz, parsedate_tz
from http import HTTPStatus
from http.client import responses
from typing import Final
from urllib.parse import parse_qsl, quote, quote_plus, unquote_plus, urlsplit

from raftkafka.client.http_proxies import proxy_of
from raftkafka.client.http_request import HttpLimits, HttpRequest, HttpResponse, NoResponseError, send
from raftkafka.model.escaping import printable

RETRY_AFTER_S_MAX: Final = 300.0
"""A longer `Retry-After` is cut to this, so that one wrong header does not turn a service off for good."""
REASON_CHARS_MAX: Final = 300
_BODY_BYTES_MAX: Final = 64 << 10
_NOT_SERVED: Final = (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS)
_OAUTH_ERROR: Final = re.compile(r"[a-z]+(_[a-z]+)+|unauthorized")
_SECRET_NAME: Final = re.compile(r"secret|password|assertion|token|key|sig|code", re.IGNORECASE)
_JWT: Final = re.compile(r"eyJ[\w.-]{16,}")
_CHARACTER: Final = re.compile(r"&#?\w{1,8};")
_PERCENT: Final = re.compile(r"%[0-9A-F]{2}")
_MARKUP: Final = re.compile(r"<(script|style)\b[^<]*|<[^<>]*>", re.IGNORECASE)


class ServiceError(Exception):
    """A request to an outside service has failed. The text says why, and does not name the service."""

    def __init__(
        self,
        reason: str,
        *,
        is_final: bool = False,
        response: HttpResponse | None = None,
        retry_after_s: float = 0.0,
        may_have_acted: bool = True,
    ) -> None:
        super().__init__(reason)
        self.is_final = is_final
        """Whether the same request would fail again."""
        self.response = response
        self.retry_after_s = retry_after_s
        self.may_have_acted = may_have_acted
        """Whether the service may have carried out the request."""


async def ask(
    request: HttpRequest, limits: HttpLimits, *, turns: asyncio.Semaphore | None = None, quotes_pages: bool = True
) -> HttpResponse:
    """Make one attempt, and return a response with a status of 2xx. Raises ServiceError.

    For `turns`, see `send`. For `quotes_pages`, see `reason_in`.
    """
    try:
        response = await send(request, limits, turns)
    except NoResponseError as error:
        reason = f"{error}{_route_of(request)}"
        raise ServiceError(reason, is_final=error.is_final, may_have_acted=error.was_sent) from None
    status = response.status
    if 200 <= status < 300:
        return response

    is_final = status not in _NOT_SERVED and status < 500
    retry_after_s = _retry_after_s(response)
    text = f"HTTP {status} {responses.get(status, '')}".rstrip()
    if reason := reason_in(response, request, quotes_pages=quotes_pages):
        text += f": {reason}"
    if retry_after_s >= 1:
        text += f" (retry after {retry_after_s:.0f} s)"
    raise ServiceError(
        text + _route_of(request),
        is_final=is_final,
        response=response,
        retry_after_s=retry_after_s,
        may_have_acted=status not in _NOT_SERVED,
    )


def reason_in(response: HttpResponse, request: HttpRequest, *, quotes_pages: bool = True) -> str:
    """The service's own words: an OAuth error (RFC 6749, section 5.2), a `message`, or the start of the body.

    Without `quotes_pages`, only an OAuth error counts. That is for a URL which a user has given to a node: the user must
    not read the pages of other servers through it.
    """
    text = response.body[:_BODY_BYTES_MAX].decode(errors="replace")
    fields: dict[str, str] = {}
    with suppress(ValueError, AttributeError, RecursionError):
        parsed = json.loads(text)
        text = json.dumps(parsed, ensure_ascii=False)  # the service's own escapes could hide a secret
        fields = {name: value for name, value in parsed.items() if isinstance(value, str)}
    if not quotes_pages and not _OAUTH_ERROR.fullmatch(fields.get("error", "")):
        return ""
    names = ("error", "error_description", "message") if quotes_pages else ("error", "error_description")
    if said := [fields[name] for name in names if fields.get(name)]:
        text = without_secrets(": ".join(said), request)
    else:
        text = _MARKUP.sub(" ", without_secrets(text, request))
        text = without_secrets(_CHARACTER.sub(lambda found: html.unescape(found[0]), text), request)
    text = " ".join(text.split())
    return printable(text[:REASON_CHARS_MAX]) + ("..." if len(text) > REASON_CHARS_MAX else "")


def without_secrets(text: str, request: HttpRequest) -> str:
    """Replace the request's secrets in their usual encodings, and any JWT."""
    forms = set()
    for secret in _secrets_of(request):
        quoted = {quote(secret, safe=""), quote_plus(secret)}
        forms |= {secret, html.escape(secret), *quoted}
        forms |= {_PERCENT.sub(lambda found: found[0].lower(), each) for each in quoted}
        forms |= {json.dumps(secret, ensure_ascii=each)[1:-1] for each in (True, False)}
    for form in sorted(forms - {""}, key=len, reverse=True):
        text = text.replace(form, "***")
    return _JWT.sub("***", text)


def _secrets_of(request: HttpRequest) -> Iterator[str]:
    for name, value in request.headers:
        if name.lower() in ("accept", "content-type"):
            continue
        credentials = value.rpartition(" ")[2]
        yield credentials.rstrip("=")
        with suppress(ValueError):
            password = b64decode(credentials).decode().partition(":")[2]
            yield password
            yield unquote_plus(password)
    for form in (urlsplit(request.url).query, (request.body or b"").decode(errors="replace")):
        yield from [value for name, value in parse_qsl(form) if _SECRET_NAME.search(name)]


def _retry_after_s(response: HttpResponse) -> float:
    """Seconds, or a date (RFC 9110, section 10.2.3). A date counts from the service's own clock, if it has sent that."""
    text = response.headers.get("retry-after", "").strip()
    if re.fullmatch(r"[0-9]+(\.[0-9]+)?", text):
        return min(float(text), RETRY_AFTER_S_MAX)
    until = _time_in(text)
    if until is None:
        return 0.0
    now = _time_in(response.headers.get("date", "")) or time.time()
    return min(max(until - now, 0.0), RETRY_AFTER_S_MAX)


def _time_in(date: str) -> float | None:
    with suppress(ValueError, OverflowError):
        if (parts := parsedate_tz(date)) is not None:
            return mktime_tz(parts)
    return None


def _route_of(request: HttpRequest) -> str:
    """A proxy answers in the place of a service that it cannot reach, so the reader must know about it."""
    with suppress(ValueError):
        if (proxy := proxy_of(request.url)) is not None:
            return f" (through the proxy {proxy}; see no_proxy)"
    return ""
