"""Exchanges a client id and its secret for a token of OAUTHBEARER (RFC 6749, section 4.4). Layer 3.

Nodes call this with what a link has stored, so it reads no file, and its errors hold no secret.
"""

from __future__ import annotations

import asyncio
import json
import re
import ssl
from collections.abc import Awaitable, Callable
from http.client import HTTPException
from typing import Final
from urllib.request import Request, urlopen

from raftkafka.model.api.links import SourceTokens
from raftkafka.model.errors import ConfigurationError

ANSWER_BYTES_MAX: Final = 1 << 20
_URL: Final = re.compile(r"https?://[!-~]+")
_QUERY: Final = re.compile(r"[?#].*")
_HEADER: Final = re.compile(r"[\w-]+:[ -~]*", re.ASCII)


def token_provider_of(tokens: SourceTokens, context: ssl.SSLContext | None) -> Callable[[], Awaitable[str]]:
    """Without a `context`, HTTPS trusts the system's authorities. This function and its result raise ConfigurationError."""
    # The errors of urllib would quote what these checks refuse.
    if not _URL.fullmatch(tokens.url):
        raise ConfigurationError("the URL for tokens must begin with https:// or http://, and be ASCII without spaces")
    if "@" in tokens.url.split("/")[2]:
        raise ConfigurationError("the URL for tokens must not hold a user or a password")
    if not all(_HEADER.fullmatch(f"{name}:{value}") for name, value in tokens.headers):
        raise ConfigurationError("a header of the request for tokens has an invalid character")
    if tokens.timeout_ms <= 0:
        raise ConfigurationError("the timeout of the request for tokens must be positive")

    def fetch() -> str:
        try:
            request = Request(tokens.url, tokens.body)  # noqa: S310 - the scheme was checked
            for name, value in tokens.headers:
                request.add_unredirected_header(name, value)
            with urlopen(request, timeout=tokens.timeout_ms / 1000, context=context) as answer:  # noqa: S310
                return str(json.loads(answer.read(ANSWER_BYTES_MAX))["access_token"])
        except (OSError, ValueError, KeyError, TypeError, RecursionError, HTTPException) as error:
            raise ConfigurationError(f"no token from {_QUERY.sub('', tokens.url)}: {error}") from error

    async def token() -> str:
        return await asyncio.to_thread(fetch)

    return token
