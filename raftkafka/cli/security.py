"""Converts Kafka's `security.protocol`, `ssl.*` and `sasl.*` properties to our clients' options. Layer 5.

The equivalent librdkafka keys also work, so that its users can keep their files.
"""

from __future__ import annotations

import json
from base64 import b64encode
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final
from urllib.parse import urlencode

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.settings.sasl import OAUTHBEARER
from raftkafka.model.settings.tls import SecurityProtocol

if TYPE_CHECKING:
    from raftkafka.client.connection.security import SecurityOptions

_LIBRDKAFKA: Final = {
    "ssl.ca.location": "ssl.truststore.location",
    "ssl.certificate.location": "ssl.keystore.location",
    "ssl.key.location": "ssl.keystore.location",
    "sasl.mechanisms": "sasl.mechanism",
}
_TOKEN_URL: Final = "sasl.oauthbearer.token.endpoint.url"  # noqa: S105 - the name of a key
_SASL: Final = frozenset({"sasl.mechanism", "sasl.jaas.config", "sasl.username", "sasl.password", _TOKEN_URL})
_WITHOUT_EFFECT: Final = frozenset(
    {"ssl.keystore.type", "ssl.truststore.type", "ssl.protocol", "sasl.login.callback.handler.class"}
)
"""Keys that are ignored because their values are detected automatically."""
_TOKEN_TIMEOUT_S: Final = 10.0
_TOKEN_MAX_BYTES: Final = 1 << 20


def is_security_key(key: str) -> bool:
    from raftkafka.model.settings.protocols import KEYS

    key = _LIBRDKAFKA.get(key, key)
    return key == "security.protocol" or key in KEYS or key in _SASL or key in _WITHOUT_EFFECT


def options_of(properties: Mapping[str, str]) -> SecurityOptions:
    """Empty where the properties ask for neither encryption nor a login.

    Raises:
        ConfigurationError: names the key and what is wrong with it.
    """
    given = {_LIBRDKAFKA.get(key, key): value.strip() for key, value in properties.items()}
    name = given.get("security.protocol", "PLAINTEXT").upper()
    if name not in SecurityProtocol.__members__:
        raise ConfigurationError(
            f"security.protocol must be one of {', '.join(SecurityProtocol.__members__)}, not {name}"
        )
    protocol = SecurityProtocol[name]
    options: SecurityOptions = {}
    if protocol is not SecurityProtocol.PLAINTEXT:
        options["security_protocol"] = name
    if protocol.encrypts:
        options["ssl_context"] = _context(given)
    if protocol.has_logins:
        options.update(_login(given))
    return options


def _context(given: Mapping[str, str]) -> Any:
    from raftkafka.client.connection.tls import client_context
    from raftkafka.model.settings.protocols import KEYS, tls_of

    def value(key: str) -> Any:
        text = given.get(key)
        if text is None:
            return None
        try:
            return KEYS[key](text)
        except ValueError as error:
            raise ConfigurationError(f"{key}: {error}") from error

    return client_context(tls_of(value))


def _login(given: Mapping[str, str]) -> SecurityOptions:
    from raftkafka.model.settings.logins import jaas_options

    mechanism = given.get("sasl.mechanism", "GSSAPI").upper()
    if mechanism == "GSSAPI":
        raise ConfigurationError("sasl.mechanism: Kerberos (GSSAPI, Kafka's default) is not supported; name another")
    try:
        jaas = dict(jaas_options(given["sasl.jaas.config"])) if "sasl.jaas.config" in given else {}
    except ValueError as error:
        raise ConfigurationError(f"sasl.jaas.config: {error}") from error
    if mechanism == OAUTHBEARER:
        url = given.get(_TOKEN_URL, "")
        if not url.startswith(("https://", "http://", "file:")):
            raise ConfigurationError(f"{_TOKEN_URL} has to name where tokens come from, with https:// or file:")
        return {"sasl_mechanism": mechanism, "sasl_oauth_token_provider": _provider(url, jaas)}
    user = jaas.get("username", given.get("sasl.username"))
    password = jaas.get("password", given.get("sasl.password"))
    if user is None or password is None:
        text = 'ScramLoginModule required username="alice" password="her password";'
        raise ConfigurationError(f"sasl.jaas.config has to name the user, as in: {text}")
    return {"sasl_mechanism": mechanism, "sasl_plain_username": user, "sasl_plain_password": password}


def _provider(url: str, jaas: Mapping[str, str]) -> Callable[[], Any]:
    """Tokens from a file, or from an address where a client id and its secret are exchanged for one (RFC 6749, section 4.4)."""
    from urllib.request import Request, urlopen

    def fetch() -> str:
        request = Request(url)  # noqa: S310 - the scheme was checked
        if not url.startswith("file:"):
            fields = {"grant_type": "client_credentials"} | ({"scope": jaas["scope"]} if "scope" in jaas else {})
            who = f"{jaas.get('clientId', '')}:{jaas.get('clientSecret', '')}".encode()
            request.data = urlencode(fields).encode()
            request.add_header("Authorization", f"Basic {b64encode(who).decode()}")
            request.add_header("Accept", "application/json")
        try:
            with urlopen(request, timeout=_TOKEN_TIMEOUT_S) as answer:  # noqa: S310
                content: bytes = answer.read(_TOKEN_MAX_BYTES)
            return content.decode().strip() if url.startswith("file:") else str(json.loads(content)["access_token"])
        except (OSError, ValueError, KeyError) as error:
            raise ConfigurationError(f"{_TOKEN_URL}: no token from {url}: {error}") from error

    async def token() -> str:
        import asyncio

        return await asyncio.to_thread(fetch)

    return token


def client_options() -> dict[str, Any]:
    """The security options from the current command's --command-config file."""
    import click

    context = click.get_current_context(silent=True)
    properties = None if context is None else context.meta.get(COMMAND_CONFIG)
    return {**options_of(properties)} if properties else {}


COMMAND_CONFIG: Final = "raftkafka.command_config"
"""Where the context of a command keeps the properties of that file."""
