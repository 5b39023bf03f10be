"""Converts the security properties of Kafka's clients and of librdkafka to our clients' options.

Invariant: no security key is dropped in silence. It is applied or refused, or there is a warning if it would have no
effect in Kafka's clients either.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.terminal.output import warn

if TYPE_CHECKING:
    from raftkafka.client.connection.security import SecurityOptions
    from raftkafka.operations.client_properties.reading import ClientProperties
    from raftkafka.settings.tls import SecurityProtocol

PROTOCOL: Final = "security.protocol"
_TLS: Final = ("ssl.", "enable.ssl.")
_SASL: Final = ("sasl.", "enable.sasl.", "https.ca.")
_OF_OTHER_SETUPS: Final = re.compile(
    r"sasl\.(?:kerberos|oauthbearer\.assertion)\..*|https\.ca\.(?:location|pem)"
    r"|ssl\.ca\.certificate\.stores|ssl\.engine\.id"
)
"""librdkafka's keys for other mechanisms or operating systems."""


def is_security_key(key: str) -> bool:
    """True also for a key that only looks like one, because of its case, quotes or invisible characters."""
    return _tidied(key).startswith(("security.", *_TLS, *_SASL))


def _tidied(key: str) -> str:
    return re.sub(r"[^a-z0-9.]", "", re.sub("[_-]", ".", key.lower()))


def client_properties(given: Mapping[str, str]) -> ClientProperties:
    """The properties, with the environment and the files of this process for their placeholders."""
    from raftkafka.adapters.system.surroundings import OsSurroundings
    from raftkafka.operations.client_properties.reading import ClientProperties

    return ClientProperties(given, OsSurroundings())


def options_of(properties: Mapping[str, str]) -> SecurityOptions:
    """Empty where the properties ask for neither encryption nor a login.

    Raises:
        ConfigurationError: names the key and what is wrong with it.
    """
    return take_options(client_properties(properties))


def take_options(properties: ClientProperties) -> SecurityOptions:
    """Like `options_of`, for a caller that reads the other keys."""
    protocol = take_protocol(properties)
    options: SecurityOptions = {} if protocol.name == "PLAINTEXT" else {"security_protocol": protocol.name}
    if protocol.encrypts:
        from raftkafka.operations.client_properties.tls import context_of

        options["ssl_context"] = context_of(properties)
    if protocol.has_logins:
        from raftkafka.operations.client_properties.login import login_of

        options.update(login_of(properties))
    check_untaken(properties, protocol)
    return options


def take_protocol(properties: ClientProperties) -> SecurityProtocol:
    """The first step in reading the security keys. Raises ConfigurationError."""
    from raftkafka.settings.tls import SecurityProtocol

    _check_known(properties, [key for key in properties.untaken if is_security_key(key) and key != _tidied(key)])
    given = properties.take(PROTOCOL)
    name = "PLAINTEXT" if given is None else given.upper()
    if name not in SecurityProtocol.__members__:
        choices = ", ".join(SecurityProtocol.__members__)
        raise ConfigurationError(f"{properties.label(PROTOCOL)} must be one of {choices}, not {name or 'empty'}")
    properties.refuse("security.providers", "Java classes cannot be loaded, so remove it")
    return SecurityProtocol[name]


def check_untaken(properties: ClientProperties, protocol: SecurityProtocol) -> None:
    """The last step: refuse the unknown security keys, and warn of those without effect. Raises ConfigurationError."""
    switched_off = _TLS * (not protocol.encrypts) + _SASL * (not protocol.has_logins)
    left = [key for key in properties.untaken if is_security_key(key)]
    _check_known(properties, [key for key in left if not key.startswith(switched_off)])
    for key in left:
        reason = f"{PROTOCOL} is {protocol.name}" if key.startswith(switched_off) else "this client does not need it"
        warn(f"{properties.label(key)} has no effect, because {reason}")


def _check_known(properties: ClientProperties, keys: list[str]) -> None:
    """Refuse an unknown key: a misspelt one would leave a default in force. A broker's keys are known."""
    if not keys:
        return
    import difflib

    from raftkafka.operations.client_properties.login import LOGIN_KEYS
    from raftkafka.operations.client_properties.tls import TLS_KEYS
    from raftkafka.operations.client_properties.tokens import TOKEN_KEYS
    from raftkafka.settings.security_keys import SECURITY_KEYS

    known = (PROTOCOL, *TLS_KEYS, *LOGIN_KEYS, *TOKEN_KEYS)
    for key in keys:
        if not (key in known or key in SECURITY_KEYS or _OF_OTHER_SETUPS.fullmatch(key)):
            close = difflib.get_close_matches(_tidied(key), known, n=1, cutoff=0.8)
            what = "unknown key" if key.isascii() else f"unknown key, written as {key!a}"
            raise properties.error(key, f"{what}; did you mean '{close[0]}'?" if close else f"{what}; remove it")
