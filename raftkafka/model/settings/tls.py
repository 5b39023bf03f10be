"""TLS of one listener, or of a client, in Kafka's keys. Layer 0."""

from __future__ import annotations

from enum import Enum
from pathlib import Path

from raftkafka.model.frozen import frozen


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
    """`ssl.client.auth`: whether clients present a certificate."""

    NONE = "none"
    REQUESTED = "requested"
    REQUIRED = "required"


@frozen
class StoreSettings:
    """A keystore or truststore: a file, or PEM in the settings themselves."""

    location: Path | None = None  # ssl.keystore.location, ssl.truststore.location
    password: str | None = None  # ssl.keystore.password, ssl.truststore.password
    pem: str = ""  # ssl.keystore.certificate.chain with ssl.keystore.key, ssl.truststore.certificates

    @property
    def is_given(self) -> bool:
        return self.location is not None or bool(self.pem)


@frozen
class TlsSettings:
    keystore: StoreSettings = StoreSettings()
    key_password: str | None = None  # ssl.key.password
    truststore: StoreSettings = StoreSettings()
    client_auth: ClientAuth = ClientAuth.NONE  # ssl.client.auth
    protocols: tuple[str, ...] = ("TLSv1.2", "TLSv1.3")  # ssl.enabled.protocols
    ciphers: tuple[str, ...] = ()  # ssl.cipher.suites; empty: those of OpenSSL
    principal_mapping_rules: str = "DEFAULT"  # ssl.principal.mapping.rules
    checks_host: bool = True  # ssl.endpoint.identification.algorithm is https
