"""TLS of one listener, or of a client, in Kafka's keys."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from enum import Enum
from pathlib import Path
from typing import Any, Final

from raftkafka.model.frozen import frozen
from raftkafka.settings import cipher_suites

TLS_1_2: Final = "TLSv1.2"
TLS_1_3: Final = "TLSv1.3"
VERSIONS: Final = (TLS_1_2, TLS_1_3)
_OLD_VERSIONS: Final = ("SSLv2Hello", "SSLv3", "TLSv1", "TLSv1.1")
"""A list may name these. They stay off, as they do in Java."""
_STORE_CONFIG: Final = re.compile(
    r"(?:listener\.name\.([^.]+)\.)?(ssl\.(?:(?:key|trust)store\.(?:location|password|type)"
    r"|key\.password|keystore\.key|keystore\.certificate\.chain|truststore\.certificates))"
)


class SecurityProtocol(Enum):
    """The protocol of a listener; see `listener.security.protocol.map`."""

    PLAINTEXT = "PLAINTEXT"
    SSL = "SSL"
    SASL_PLAINTEXT = "SASL_PLAINTEXT"
    SASL_SSL = "SASL_SSL"

    @property
    def encrypts(self) -> bool:
        return self in (SecurityProtocol.SSL, SecurityProtocol.SASL_SSL)

    @property
    def has_logins(self) -> bool:
        return self in (SecurityProtocol.SASL_PLAINTEXT, SecurityProtocol.SASL_SSL)


class ClientAuth(Enum):
    """The values of `ssl.client.auth`: whether clients present a certificate."""

    NONE = "none"
    REQUESTED = "requested"
    REQUIRED = "required"


@frozen
class StoreSettings:
    """A keystore or truststore: a file, or PEM in the settings themselves. A truststore may be a hashed directory."""

    location: Path | None = None  # ssl.keystore.location, ssl.truststore.location
    password: str | None = None  # ssl.keystore.password, ssl.truststore.password
    pem: str | None = None  # ssl.keystore.certificate.chain with ssl.keystore.key, ssl.truststore.certificates
    key_location: Path | None = None
    """A separate file with the private key, as clients other than Java's have it."""
    setting: str = ""
    """The name of this store in messages, if the user did not set it with Kafka's keys."""

    @property
    def is_given(self) -> bool:
        """True also for empty PEM text: an unfilled secret must not select the system's authorities."""
        return self.location is not None or self.pem is not None


@frozen
class TlsSettings:
    keystore: StoreSettings = StoreSettings()
    key_password: str | None = None  # ssl.key.password
    truststore: StoreSettings = StoreSettings()
    client_auth: ClientAuth = ClientAuth.NONE  # ssl.client.auth
    protocols: tuple[str, ...] = VERSIONS  # ssl.enabled.protocols
    protocol: str = TLS_1_3  # ssl.protocol: the newest version that a client offers
    ciphers: tuple[str, ...] = ()  # ssl.cipher.suites; empty: those of OpenSSL
    principal_mapping_rules: str = "DEFAULT"  # ssl.principal.mapping.rules
    checks_host: bool = True  # ssl.endpoint.identification.algorithm is https
    allows_dn_changes: bool = True  # ssl.allow.dn.changes
    allows_san_changes: bool = True  # ssl.allow.san.changes


def _words(text: str) -> tuple[str, ...]:
    return tuple([each.strip() for each in text.split(",") if each.strip()])


def _one_of(*choices: str, remedy: str = "") -> Callable[[str], str | None]:
    """Java ignores the case of such names. An empty value selects the default."""

    def parse(text: str) -> str | None:
        found = {each.lower(): each for each in choices}.get(text.strip().lower())
        if found is None and text.strip():
            raise ValueError(f"{text.strip()!r} is none of {', '.join(choices)}" + (f"; {remedy}" if remedy else ""))
        return found

    return parse


def _boolean(text: str) -> bool | None:
    found = _one_of("true", "false")(text)
    return None if found is None else found == "true"


def _client_auth(text: str) -> ClientAuth:
    found = {each.value: each for each in ClientAuth}.get(text.strip().lower())
    if found is None:
        raise ValueError(f"{text!r} is none of {', '.join(each.value for each in ClientAuth)}")
    return found


def _protocols(text: str) -> tuple[str, ...]:
    named = _words(text) or VERSIONS
    for each in named:
        if each not in VERSIONS + _OLD_VERSIONS:
            raise ValueError(f"{each!r} is no version of TLS; the choices are {', '.join(VERSIONS)}")
    if not set(named) & set(VERSIONS):
        raise ValueError(f"versions before {TLS_1_2} are not supported; add {' or '.join(VERSIONS)}")
    return tuple([each for each in named if each in VERSIONS])


def _protocol(text: str) -> str:
    named = _one_of("TLS", "SSL", *VERSIONS, "TLSv1.1", "TLSv1", "SSLv3")(text)
    return TLS_1_3 if named in (None, "TLS", "SSL", TLS_1_3) else TLS_1_2


def _ciphers(text: str) -> tuple[str, ...]:
    cipher_suites.select(_words(text))
    return _words(text)


def _algorithm(text: str) -> str:
    if text.strip().lower() not in {"", "https"}:
        raise ValueError("must be https, or empty to skip host name verification")
    return text.strip().lower()


_STORE_TYPE: Final = _one_of(
    "JKS", "PKCS12", "PEM", "JCEKS", "P12", "PFX", remedy="convert the file with keytool -importkeystore"
)
_NO_JAVA: Final = "TLS is done by OpenSSL, which cannot load Java classes: remove this line"
_FACTORIES: Final = "org.apache.kafka.common.security.ssl"

KEYS: Final[Mapping[str, Callable[[str], Any]]] = {
    "ssl.keystore.location": str.strip,
    "ssl.keystore.password": str,
    "ssl.keystore.certificate.chain": str,
    "ssl.keystore.key": str,
    "ssl.key.password": str,
    "ssl.truststore.location": str.strip,
    "ssl.truststore.password": str,
    "ssl.truststore.certificates": str,
    "ssl.client.auth": _client_auth,
    "ssl.enabled.protocols": _protocols,
    "ssl.protocol": _protocol,
    "ssl.cipher.suites": _ciphers,
    "ssl.principal.mapping.rules": str,
    "ssl.endpoint.identification.algorithm": _algorithm,
    "ssl.allow.dn.changes": _boolean,
    "ssl.allow.san.changes": _boolean,
    # The keys below have no field. Their parsers accept only the values that describe what happens anyway.
    "ssl.keystore.type": _STORE_TYPE,
    "ssl.truststore.type": _STORE_TYPE,
    "ssl.keymanager.algorithm": _one_of("SunX509", "NewSunX509", "PKIX", remedy=_NO_JAVA),
    "ssl.trustmanager.algorithm": _one_of("PKIX", "SunPKIX", "SunX509", "X509", "X.509", remedy=_NO_JAVA),
    "ssl.provider": _one_of("SunJSSE", remedy=_NO_JAVA),
    "ssl.secure.random.implementation": _one_of(
        "NativePRNG", "NativePRNGBlocking", "NativePRNGNonBlocking", "DRBG", "SHA1PRNG", remedy=_NO_JAVA
    ),
    "ssl.engine.factory.class": _one_of(f"{_FACTORIES}.DefaultSslEngineFactory", remedy=_NO_JAVA),
}
"""Every `ssl.*` key of Kafka, with its parser. A parser raises ValueError with the reason and the remedy."""


def tls_of(value: Callable[[str], Any]) -> TlsSettings:
    """`value` gives the parsed value of a key of `KEYS`, None where there is none. It is called once for every key."""
    values = {key: value(key) for key in KEYS}
    fields = {
        "key_password": values["ssl.key.password"],
        "client_auth": values["ssl.client.auth"],
        "protocols": values["ssl.enabled.protocols"],
        "protocol": values["ssl.protocol"],
        "ciphers": values["ssl.cipher.suites"],
        "principal_mapping_rules": values["ssl.principal.mapping.rules"],
        "allows_dn_changes": values["ssl.allow.dn.changes"],
        "allows_san_changes": values["ssl.allow.san.changes"],
    }
    keystore = _store(values, "ssl.keystore", ("key", "certificate.chain"))
    return TlsSettings(
        # Templates leave these keys empty for a client without a certificate, which opens nothing.
        keystore=StoreSettings(password=keystore.password) if keystore.pem == "" else keystore,
        truststore=_store(values, "ssl.truststore", ("certificates",)),
        checks_host=values["ssl.endpoint.identification.algorithm"] != "",
        **{name: found for name, found in fields.items() if found is not None},
    )


def _store(values: Mapping[str, Any], prefix: str, inline: tuple[str, ...]) -> StoreSettings:
    """An empty key yields to one that has a value. If all are empty, the store is given and empty."""
    location = values[f"{prefix}.location"]
    texts = [values[f"{prefix}.{each}"] for each in inline]
    pem: str | None = "\n".join(filter(None, texts))
    if not pem and (location or all(each is None for each in (location, *texts))):
        pem = None
    return StoreSettings(location=Path(location) if location else None, password=values[f"{prefix}.password"], pem=pem)


def store_config(name: str) -> tuple[str, str] | None:
    """The listener (empty without a prefix) and the key, if this config describes a keystore or truststore."""
    found = _STORE_CONFIG.fullmatch(name)
    return None if found is None else ((found[1] or "").lower(), found[2])


def conflicts(settings: TlsSettings) -> list[tuple[str, str]]:
    """Why these valid values cannot be used together: the key to correct, and a message that begins with it."""
    found = []
    for prefix, store, inline in (
        ("ssl.keystore", settings.keystore, "ssl.keystore.key and ssl.keystore.certificate.chain"),
        ("ssl.truststore", settings.truststore, "ssl.truststore.certificates"),
    ):
        if store.location is not None and store.pem:
            found.append((f"{prefix}.location", f"cannot be combined with {inline}; keep the file or the PEM text"))
    if not versions(settings):
        found.append(("ssl.cipher.suites", f"has no suite for {' or '.join(settings.protocols)}; add one"))
    return [(key, f"{key}: {text}") for key, text in found]


def versions(settings: TlsSettings) -> tuple[str, ...]:
    """The enabled versions that have a cipher suite, oldest first."""
    suites = cipher_suites.select(settings.ciphers)
    allowed = {TLS_1_2: suites.tls_1_2, TLS_1_3: suites.tls_1_3}
    return tuple([each for each in VERSIONS if each in settings.protocols and allowed[each] != ()])
