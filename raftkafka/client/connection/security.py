"""TLS and login options, named as in Kafka's Python clients."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from ssl import SSLContext
from typing import TYPE_CHECKING, Any, Final, TypedDict, cast

from raftkafka.client.types import TokenProvider
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.settings.tls import SecurityProtocol, StoreSettings, TlsSettings

if TYPE_CHECKING:
    from raftkafka.client.connection.login import Login


class SecurityOptions(TypedDict, total=False):
    """The keyword arguments of every client for TLS and logins. They have kafka-python's names.

    `security_protocol` is PLAINTEXT (the default), SSL, SASL_PLAINTEXT or SASL_SSL.

    TLS trusts the CAs in `ssl_cafile`, by default the system's, and checks the broker's host name unless
    `ssl_check_hostname` is False. `ssl_certfile` and `ssl_keyfile` hold the client certificate, and `ssl_password`
    decrypts its key. `ssl_context` replaces all other `ssl_` options.

    `sasl_mechanism` is SCRAM-SHA-512 (the default), SCRAM-SHA-256, PLAIN or OAUTHBEARER. The last one calls
    `sasl_oauth_token_provider` instead of using a user name and password. That function is called for each login, so it
    should keep its token. If it raises, that connection fails, and the client tries again.
    """

    security_protocol: str
    ssl_context: SSLContext | None
    ssl_check_hostname: bool
    ssl_cafile: str | None
    ssl_certfile: str | None
    ssl_keyfile: str | None
    ssl_password: str | None
    sasl_mechanism: str
    sasl_plain_username: str | None
    sasl_plain_password: str | None
    sasl_oauth_token_provider: TokenProvider | None


@frozen
class ClientSecurity:
    tls: SSLContext | None = None
    login: Login | None = None


OPEN: Final = ClientSecurity()
"""Neither encrypted nor logged in."""


def client_security(options: SecurityOptions, *, protocol: str | None = None) -> ClientSecurity:
    """Validate the options. `protocol` is the prefix of the bootstrap servers, if any.

    Raises:
        TypeError: an option is unknown.
        ConfigurationError: options conflict, or a file cannot be read.
    """
    given = cast(Mapping[str, Any], options)
    for name in given:
        if name not in SecurityOptions.__annotations__:
            raise TypeError(f"got an unexpected keyword argument {name!r}")
    if not given and protocol in (None, "PLAINTEXT"):
        return OPEN
    name = str(given.get("security_protocol") or protocol or SecurityProtocol.PLAINTEXT.value).upper()
    if name not in SecurityProtocol.__members__:
        raise ConfigurationError(
            f"security_protocol must be one of {', '.join(SecurityProtocol.__members__)}, not {name}"
        )
    if protocol is not None and protocol != name:
        raise ConfigurationError(f"bootstrap_servers says {protocol}://, and security_protocol is {name}")
    chosen = SecurityProtocol[name]
    _check_needed(given, chosen)
    return ClientSecurity(
        tls=_context(given) if chosen.encrypts else None, login=_login(given) if chosen.has_logins else None
    )


def _check_needed(given: Mapping[str, Any], protocol: SecurityProtocol) -> None:
    """Reject options that the protocol would ignore: the connection would silently be unprotected."""
    for name, value in given.items():
        if value is None or name in {"security_protocol", "ssl_check_hostname"}:
            continue
        wanted = protocol.encrypts if name.startswith("ssl_") else protocol.has_logins
        if not wanted:
            better = "SSL or SASL_SSL" if name.startswith("ssl_") else "SASL_SSL or SASL_PLAINTEXT"
            raise ConfigurationError(f"{name} is set, but security_protocol is {protocol.value}, not {better}")


def _context(given: Mapping[str, Any]) -> SSLContext:
    context = given.get("ssl_context")
    if context is not None:
        if not isinstance(context, SSLContext):
            raise ConfigurationError(f"ssl_context must be an ssl.SSLContext, not {type(context).__name__}")
        return context
    # Imported on first use: the certificate library loads more slowly than everything else here.
    from raftkafka.client.connection.tls import client_context

    def path(name: str) -> Path | None:
        return Path(given[name]) if given.get(name) else None

    if given.get("ssl_keyfile") and not given.get("ssl_certfile"):
        raise ConfigurationError("ssl_keyfile is set without ssl_certfile")
    return client_context(
        TlsSettings(
            truststore=StoreSettings(location=path("ssl_cafile"), setting="ssl_cafile"),
            keystore=StoreSettings(
                location=path("ssl_certfile"), key_location=path("ssl_keyfile"), setting="ssl_certfile"
            ),
            key_password=given.get("ssl_password"),
            checks_host=given.get("ssl_check_hostname", True),
        )
    )


def _login(given: Mapping[str, Any]) -> Login:
    from raftkafka.client.connection.login import DEFAULT_MECHANISM, Login

    return Login(
        mechanism=str(given.get("sasl_mechanism") or DEFAULT_MECHANISM).upper(),
        user=given.get("sasl_plain_username"),
        password=given.get("sasl_plain_password"),
        token=given.get("sasl_oauth_token_provider"),
    )
