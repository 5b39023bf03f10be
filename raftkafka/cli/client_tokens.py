"""Gets the tokens of OAUTHBEARER from where a client's properties say. Layer 5.

A token is read from a file, or a client id and its secret are exchanged for one (RFC 6749, section 4.4).
"""

from __future__ import annotations

import asyncio
import json
import ssl
from base64 import b64encode
from collections.abc import Awaitable, Callable, Mapping
from http.client import HTTPException
from typing import Final
from urllib.parse import quote_plus, urlencode
from urllib.request import Request, urlopen

from raftkafka.cli.client_properties import ClientProperties
from raftkafka.model.text_files import text_of

_PREFIX: Final = "sasl.oauthbearer"
_URL: Final = f"{_PREFIX}.token.endpoint.url"
_CLIENT_ID: Final = (f"{_PREFIX}.client.credentials.client.id", f"{_PREFIX}.client.id")
_SECRET: Final = (f"{_PREFIX}.client.credentials.client.secret", f"{_PREFIX}.client.secret")
_SCOPE: Final = f"{_PREFIX}.scope"
_ENCODES: Final = f"{_PREFIX}.header.urlencode"
_TIMEOUTS: Final = ("sasl.login.connect.timeout.ms", "sasl.login.read.timeout.ms")
_KAFKAS_CLASS: Final = r"org\.apache\.kafka\..*\."
_ONLY: Final = {
    # key: the values that describe what happens anyway
    f"{_PREFIX}.method": "oidc",
    f"{_PREFIX}.grant.type": "client_credentials",
    f"{_PREFIX}.metadata.authentication.type": "none",
    f"{_PREFIX}.jwt.retriever.class": f"{_KAFKAS_CLASS}(?:Default|ClientCredentials|File)JwtRetriever",
    f"{_PREFIX}.jwt.validator.class": f"{_KAFKAS_CLASS}(?:Default|Client)JwtValidator",
    f"{_PREFIX}.config": "",
    f"{_PREFIX}.extensions": "",
    "enable.sasl.oauthbearer.unsecure.jwt": "false|f|0",
}
_REMEDY: Final = f"tokens come from {_URL}, as a file or for a client id and its secret"
_TIMEOUT_MS: Final = 10_000
_TIMEOUT_MS_MAX: Final = 2**31 - 1
_ANSWER_BYTES_MAX: Final = 1 << 20

TOKEN_KEYS: Final = (_URL, *_CLIENT_ID, *_SECRET, _SCOPE, _ENCODES, *_TIMEOUTS, *_ONLY)


def token_provider(properties: ClientProperties, jaas: Mapping[str, str]) -> Callable[[], Awaitable[str]]:
    """`jaas` has the options of the login module. This function and its result raise ConfigurationError."""
    assertions = {key: "" for key in properties.untaken if key.startswith(f"{_PREFIX}.assertion.")}
    for key, unless in (_ONLY | assertions).items():
        properties.refuse(key, _REMEDY, unless=unless)
    if any(name.startswith("extension_") for name in jaas):
        raise properties.error("sasl.jaas.config", "SASL extensions (extension_*) are not supported; remove them")
    url = properties.take(_URL) or ""
    if not url.startswith(("https://", "http://", "file:")):
        raise properties.error(_URL, "has to name where tokens come from, with https:// or file:")
    headers, body = ({}, None) if url.startswith("file:") else _exchange(properties, jaas)
    context = _context(properties, jaas) if url.startswith("https:") else None
    timeout_s = _timeout_ms(properties) / 1000

    def fetch() -> str:
        try:
            request = Request(url, body)  # noqa: S310 - the scheme was checked
            for name, value in headers.items():
                request.add_unredirected_header(name, value)
            with urlopen(request, timeout=timeout_s, context=context) as answer:  # noqa: S310
                content: bytes = answer.read(_ANSWER_BYTES_MAX)
            return text_of(content).strip() if body is None else str(json.loads(content)["access_token"])
        except (OSError, ValueError, KeyError, TypeError, HTTPException) as error:
            raise properties.error(_URL, f"no token from {url}: {error}") from error

    async def token() -> str:
        return await asyncio.to_thread(fetch)

    return token


def _exchange(properties: ClientProperties, jaas: Mapping[str, str]) -> tuple[dict[str, str], bytes]:
    """The headers and the body of the request. As in Kafka, a property overrides the option of the login module."""
    client = [properties.take(*_CLIENT_ID) or jaas.get("clientId", "")]
    client.append(properties.take(*_SECRET) or jaas.get("clientSecret", ""))
    if properties.take_flag(_ENCODES, default=False):
        client = [quote_plus(each) for each in client]
    scope = properties.take(_SCOPE) or jaas.get("scope")
    headers = {"Authorization": f"Basic {b64encode(':'.join(client).encode()).decode()}", "Accept": "application/json"}
    return headers, urlencode({"grant_type": "client_credentials"} | ({"scope": scope} if scope else {})).encode()


def _context(properties: ClientProperties, jaas: Mapping[str, str]) -> ssl.SSLContext | None:
    """Kafka takes the `ssl.*` of the token endpoint from the login module, and librdkafka has `https.ca.*`."""
    from raftkafka.cli.client_tls import authorities_of, context_of, context_trusting
    from raftkafka.model.settings.tls import TlsSettings

    if options := {name: value for name, value in jaas.items() if name.startswith("ssl.")}:
        inner = ClientProperties(options, properties.surroundings)
        context = context_of(inner)
        if inner.untaken:
            raise properties.error("sasl.jaas.config", f"the option {inner.untaken[0]} is not supported; remove it")
        return context
    authorities = authorities_of(properties, "https.ca")
    return context_trusting(TlsSettings(), authorities) if authorities else None


def _timeout_ms(properties: ClientProperties) -> int:
    """One limit serves for connecting and for reading, so the longer one applies."""
    given = {key: text for key in _TIMEOUTS if (text := properties.take(key))}
    for key, text in given.items():
        if not (text.isdecimal() and len(text) <= len(str(_TIMEOUT_MS_MAX)) and 0 < int(text) <= _TIMEOUT_MS_MAX):
            raise properties.error(key, f"must be a number from 1 to {_TIMEOUT_MS_MAX}")
    return max(map(int, given.values()), default=_TIMEOUT_MS)
