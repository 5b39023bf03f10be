"""Opens the sources of links, and encrypts their credentials for the metadata.

The key derives from the cluster secret, so a copy of the metadata alone does not reveal them. A node without a
secret uses a fixed key, and goes on reading what it has sealed with that after it has got one.
"""

from __future__ import annotations

import asyncio
import hmac
import ssl
from contextlib import suppress
from functools import cache
from typing import TYPE_CHECKING, Final
from weakref import WeakValueDictionary

from raftkafka.broker.turns import in_slices
from raftkafka.model.api.links import SourceAccess, SourceTls, SourceTokens
from raftkafka.model.cluster_secret import accepted
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.shape import Shape
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.ports.source import Source

if TYPE_CHECKING:
    from raftkafka.client.connection.security import ClientSecurity
    from raftkafka.client.connection.tokens import Issuer

CLIENT_ID: Final = "raftkafka-link"
REQUEST_TIMEOUT_S: Final = 15.0
ACCESS_BYTES_MAX: Final = 512 << 10
"""With the patterns of its link, this fits in a Raft entry."""
_NONCE_BYTES: Final = 12


@cache
def _shape() -> Shape[SourceAccess]:
    return Shape(SourceAccess)


class KafkaSources:
    """Implements `ports.source.Sources`. It imports the client and the cipher on first use."""

    def __init__(self, cluster_secret: bytes) -> None:
        self._secrets = tuple(dict.fromkeys([*accepted(cluster_secret), b""]))
        self._issuers: WeakValueDictionary[tuple[str, SourceTokens], Issuer] = WeakValueDictionary()
        """By source and request. A node opens several clients for one link, and they share its token."""

    def seal(self, access: SourceAccess) -> bytes:
        return self.encrypt(cbor.encode(_shape().encode(access)))

    def encrypt(self, plain: bytes) -> bytes:
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        secret = self._secrets[0]
        if len(plain) > ACCESS_BYTES_MAX:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"the certificates exceed {ACCESS_BYTES_MAX >> 10} KiB")
        # The nonce derives from the content, so it repeats only with that.
        nonce = hmac.digest(_key(secret, b"nonce"), plain, "sha256")[:_NONCE_BYTES]
        return nonce + AESGCM(_key(secret, b"cipher")).encrypt(nonce, plain, None)

    async def open(self, bootstrap_servers: str, sealed_access: bytes) -> Source:
        # The imports, and the certificates of the system, each take longer than a turn of the loop may.
        return await asyncio.get_running_loop().run_in_executor(None, self._open, bootstrap_servers, sealed_access)

    def _open(self, bootstrap_servers: str, sealed_access: bytes) -> Source:
        from raftkafka.adapters.source.cluster import OtherCluster
        from raftkafka.adapters.source.connection import Options
        from raftkafka.client.connection.address import parse_bootstrap

        try:
            access = self._unsealed(sealed_access)
            issuer = None if access.tokens is None else self._issuer(bootstrap_servers, access.tokens)
            options = Options(
                security=_security(access, issuer),
                client_id=CLIENT_ID,
                timeout_s=REQUEST_TIMEOUT_S,
                security_option="--from-config",
                run=in_slices,
            )
            return OtherCluster(parse_bootstrap(bootstrap_servers), options)
        except ConfigurationError as error:
            raise ApiError(ErrorCode.INVALID_REQUEST, str(error)) from error

    def _issuer(self, bootstrap_servers: str, tokens: SourceTokens) -> Issuer:
        from raftkafka.client.connection.tokens import Issuer

        key = bootstrap_servers, tokens
        return self._issuers.get(key) or self._issuers.setdefault(key, Issuer(tokens, _context(tokens.tls)))

    def decrypt(self, sealed: bytes) -> bytes | None:
        from cryptography.exceptions import InvalidTag
        from cryptography.hazmat.primitives.ciphers.aead import AESGCM

        for secret in self._secrets if len(sealed) > _NONCE_BYTES else ():
            with suppress(InvalidTag):
                return AESGCM(_key(secret, b"cipher")).decrypt(sealed[:_NONCE_BYTES], sealed[_NONCE_BYTES:], None)
        return None

    def _unsealed(self, sealed: bytes) -> SourceAccess:
        if (plain := self.decrypt(sealed)) is not None:
            return _shape().decode(cbor.decode(plain, size_max=ACCESS_BYTES_MAX))
        raise ConfigurationError(
            "the link's credentials were stored with another cluster secret; give them again with rk link alter"
        )


def _key(secret: bytes, purpose: bytes) -> bytes:
    return hmac.digest(secret, b"raftkafka link " + purpose, "sha256")


def _security(access: SourceAccess, issuer: Issuer | None) -> ClientSecurity:
    from raftkafka.client.connection.login import Login
    from raftkafka.client.connection.security import ClientSecurity

    login = None
    if access.sasl_mechanism is not None:
        login = Login(mechanism=access.sasl_mechanism, user=access.user, password=access.password, token=issuer)
    return ClientSecurity(tls=_context(access.tls), login=login)


def _context(tls: SourceTls | None) -> ssl.SSLContext | None:
    if tls is None:
        return None
    from raftkafka.client.connection.tls import client_context_of
    from raftkafka.security.stores import read_keys
    from raftkafka.settings.tls import VERSIONS, StoreSettings, TlsSettings

    if not set(tls.protocols) & set(VERSIONS):
        raise ConfigurationError(f"the link's TLS versions must include one of {', '.join(VERSIONS)}")
    settings = TlsSettings(
        truststore=StoreSettings(pem="" if tls.anchors else None, setting="the link's truststore"),
        keystore=StoreSettings(setting="the link's keystore"),
        protocol=tls.protocol,
        protocols=tls.protocols,
        ciphers=tls.ciphers,
        checks_host=tls.checks_host and tls.verifies,
    )
    keys = read_keys(tls.key, source="the link's keystore") if tls.key else []
    context = client_context_of(settings, keys, tls.anchors)
    if not tls.verifies:
        context.verify_mode = ssl.CERT_NONE
    return context
