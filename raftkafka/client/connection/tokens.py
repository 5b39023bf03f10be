"""Exchanges a client id and its secret for a token of OAUTHBEARER (RFC 6749, section 4.4). Layer 3.

Nodes call this with what a link has stored, so it reads no file, and its errors hold no secret.
"""

from __future__ import annotations

import json
import re
import ssl
from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.client.http_request import HttpLimits, HttpRequest, send_in_thread
from raftkafka.model.api.links import SourceTokens
from raftkafka.model.errors import ConfigurationError

ANSWER_BYTES_MAX: Final = 1 << 20
_WAITS_MAX: Final = 6
"""The timeout limits each wait, as in Kafka. The whole request may take this many timeouts."""
_URL: Final = re.compile(r"https?://[!-~]+")
_QUERY: Final = re.compile(r"[?#].*")
_HEADER: Final = re.compile(r"[\w-]+:[ -~]*", re.ASCII)


def token_provider_of(tokens: SourceTokens, context: ssl.SSLContext | None) -> Callable[[], Awaitable[str]]:
    """Without a `context`, HTTPS trusts the system's authorities. This function and its result raise ConfigurationError."""
    # A link's request is checked when it is stored, long before it is sent.
    if not _URL.fullmatch(tokens.url):
        raise ConfigurationError("the URL for tokens must begin with https:// or http://, and be ASCII without spaces")
    if "@" in tokens.url.split("/")[2]:
        raise ConfigurationError("the URL for tokens must not hold a user or a password")
    if not all(_HEADER.fullmatch(f"{name}:{value}") for name, value in tokens.headers):
        raise ConfigurationError("a header of the request for tokens has an invalid character")
    if tokens.timeout_ms <= 0:
        raise ConfigurationError("the timeout of the request for tokens must be positive")

    request = HttpRequest(url=tokens.url, method="POST", headers=tokens.headers, body=tokens.body, tls=context)
    wait_s = tokens.timeout_ms / 1000
    limits = HttpLimits(total_s=_WAITS_MAX * wait_s, wait_s=wait_s, response_bytes=ANSWER_BYTES_MAX, is_direct=False)

    async def token() -> str:
        try:
            response = await send_in_thread(request, limits)
            return str(json.loads(response.successful_body())["access_token"])
        except (OSError, ValueError, KeyError, TypeError, RecursionError) as error:
            raise ConfigurationError(f"no token from {_QUERY.sub('', tokens.url)}: {error}") from error

    return token
