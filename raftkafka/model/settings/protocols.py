"""The security protocol and certificates of each listener: `listener.security.protocol.map` and `ssl.*`.

Layer 0. As in Kafka, `listener.name.NAME.ssl...` overrides `ssl...` for that listener, and a listener named after a
protocol uses that protocol unless the map says otherwise.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Final, Protocol

from raftkafka.model.settings import logins, parsers
from raftkafka.model.settings.sasl import OAUTHBEARER, SaslSettings
from raftkafka.model.settings.tls import ClientAuth, SecurityProtocol, StoreSettings, TlsSettings
from raftkafka.model.settings.values import Listener

_PREFIXED: Final = re.compile(r"listener\.name\.[^.]+\.((?:ssl|sasl|plain)\..+)")
_MAP: Final = "listener.security.protocol.map"


def _choice(values: type[ClientAuth]) -> parsers.Parser:
    def parse(text: str) -> ClientAuth:
        found = {each.value: each for each in values}.get(text.strip().lower())
        if found is None:
            raise ValueError(f"{text!r} is none of {', '.join(each.value for each in values)}")
        return found

    return parse


def _words(text: str) -> tuple[str, ...]:
    return tuple([each.strip() for each in text.split(",") if each.strip()])


def _algorithm(text: str) -> str:
    if text.strip().lower() not in {"", "https"}:
        raise ValueError("must be https, or empty to skip host name verification")
    return text.strip().lower()


KEYS: Final[Mapping[str, parsers.Parser]] = {
    "ssl.keystore.location": lambda text: Path(text.strip()),
    "ssl.keystore.password": str,
    "ssl.keystore.certificate.chain": str,
    "ssl.keystore.key": str,
    "ssl.key.password": str,
    "ssl.truststore.location": lambda text: Path(text.strip()),
    "ssl.truststore.password": str,
    "ssl.truststore.certificates": str,
    "ssl.client.auth": _choice(ClientAuth),
    "ssl.enabled.protocols": _words,
    "ssl.cipher.suites": _words,
    "ssl.principal.mapping.rules": str,
    "ssl.endpoint.identification.algorithm": _algorithm,
}


class Keys(Protocol):
    """The keys of a file; see `reading.Reading`."""

    def parsed(self, name: str, parser: parsers.Parser) -> Any: ...

    def error(self, name: str, text: str, *others: str) -> None: ...

    def note(self, name: str, text: str) -> None: ...


def is_security_key(name: str) -> bool:
    """Whether this is a security key, with or without a listener prefix."""
    found = _PREFIXED.fullmatch(name)
    base = name if found is None else found[1]
    return base in KEYS or base in logins.KEYS or (found is not None and base == logins.JAAS)


class ListenerSecurity:
    """Determines the protocol, certificates and login mechanisms of each listener."""

    def __init__(self, keys: Keys, controllers: set[str]) -> None:
        self._keys = keys
        self._controllers = controllers
        self._map = dict(keys.parsed(_MAP, parsers.protocol_map) or ())
        self.tls: dict[str, TlsSettings] = {}
        self.sasl: dict[str, SaslSettings] = {}
        self.protocols: dict[str, SecurityProtocol] = {}

    def add(self, listener: Listener, *, key: str = "listeners", default: str = "") -> None:
        """`default` applies if the listener is not named after a protocol."""
        name = listener.name
        protocol = self._protocol(name, default)
        if protocol is None:
            text = f"{key}: no security protocol is known for {name}; add {_MAP}={name}:PLAINTEXT"
            self._keys.error(key, text, _MAP)
            return
        self.protocols[name] = protocol
        if protocol.encrypts:
            self._add_tls(key, name)
        if protocol.has_logins and name not in self._controllers:
            self._add_sasl(name, protocol)

    def _protocol(self, name: str, default: str) -> SecurityProtocol | None:
        if name in self._controllers:
            default = default or SecurityProtocol.PLAINTEXT.value
        text = self._map.get(name) or (name if name in SecurityProtocol.__members__ else default)
        return SecurityProtocol(text) if text in SecurityProtocol.__members__ else None

    def _value(self, listener: str, key: str, parser: parsers.Parser) -> Any:
        found = self._keys.parsed(f"listener.name.{listener.lower()}.{key}", parser)
        return self._keys.parsed(key, parser) if found is None else found

    def _add_tls(self, key: str, name: str) -> None:
        tls = self.tls[name] = tls_of(lambda each: self._value(name, each, KEYS[each]))
        if not tls.keystore.is_given:
            self._keys.error(key, f"{key}: {name} needs a certificate; set ssl.keystore.location", *KEYS)
        elif tls.client_auth is not ClientAuth.NONE and not tls.truststore.is_given:
            text = f"ssl.client.auth: {name} needs the certificates to trust; set ssl.truststore.location"
            self._keys.error("ssl.client.auth", text, *KEYS)

    def _add_sasl(self, name: str, protocol: SecurityProtocol) -> None:
        jaas = self._keys.parsed(f"listener.name.{name.lower()}.{logins.JAAS}", logins.plain_users)
        sasl = self.sasl[name] = logins.sasl_of(
            lambda each: self._value(name, each, logins.KEYS[each]), jaas, encrypts=protocol.encrypts
        )
        if OAUTHBEARER in sasl.mechanisms and not sasl.oauth.jwks_url:
            text = (
                "sasl.enabled.mechanisms: OAUTHBEARER needs the issuer's keys; set sasl.oauthbearer.jwks.endpoint.url"
            )
            self._keys.error("sasl.enabled.mechanisms", text, "sasl.oauthbearer.jwks.endpoint.url")


def tls_of(value: Callable[[str], Any]) -> TlsSettings:
    """`value` gives the parsed value of a key of `KEYS`, None where there is none."""
    given: dict[str, Any] = {
        "key_password": value("ssl.key.password"),
        "client_auth": value("ssl.client.auth"),
        "protocols": value("ssl.enabled.protocols"),
        "ciphers": value("ssl.cipher.suites"),
        "principal_mapping_rules": value("ssl.principal.mapping.rules"),
    }
    algorithm = value("ssl.endpoint.identification.algorithm")
    return TlsSettings(
        keystore=StoreSettings(
            location=value("ssl.keystore.location"),
            password=value("ssl.keystore.password"),
            pem="\n".join(filter(None, (value("ssl.keystore.key"), value("ssl.keystore.certificate.chain")))),
        ),
        truststore=StoreSettings(
            location=value("ssl.truststore.location"),
            password=value("ssl.truststore.password"),
            pem=value("ssl.truststore.certificates") or "",
        ),
        checks_host=algorithm != "",
        **{name: found for name, found in given.items() if found is not None},
    )
