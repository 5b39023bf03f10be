"""How clients log in at one listener, in Kafka's keys."""

from __future__ import annotations

from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.rights import SCRAM_MECHANISMS
from raftkafka.settings.tls import TlsSettings

PLAIN: Final = "PLAIN"
OAUTHBEARER: Final = "OAUTHBEARER"
MECHANISMS: Final = (*SCRAM_MECHANISMS, PLAIN, OAUTHBEARER)


@frozen
class OAuthSettings:
    """How tokens of OAUTHBEARER are checked (KIP-768)."""

    jwks_url: str = ""  # sasl.oauthbearer.jwks.endpoint.url: https://, or file: with a path
    audiences: tuple[str, ...] = ()  # sasl.oauthbearer.expected.audience
    issuer: str = ""  # sasl.oauthbearer.expected.issuer
    clock_skew_s: int = 30  # sasl.oauthbearer.clock.skew.seconds
    refresh_ms: int = 3_600_000  # sasl.oauthbearer.jwks.endpoint.refresh.ms
    retry_backoff_ms: int = 100  # sasl.oauthbearer.jwks.endpoint.retry.backoff.ms
    retry_backoff_max_ms: int = 10_000  # sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms
    scope_claim: str = "scope"  # sasl.oauthbearer.scope.claim.name
    sub_claim: str = "sub"  # sasl.oauthbearer.sub.claim.name
    tls: TlsSettings | None = None  # the ssl.* options of the login module, for an https URL; None: the system's CAs


@frozen
class SaslSettings:
    """The SASL settings of one listener. `plain_users` holds (name, password) pairs."""

    mechanisms: tuple[str, ...] = tuple(SCRAM_MECHANISMS)
    plain_users: tuple[tuple[str, str], ...] = ()
    oauth: OAuthSettings = OAuthSettings()
    reauth_max_ms: tuple[tuple[str, int], ...] = ()
    """`connections.max.reauth.ms` by mechanism, where 0 sets no limit. Other mechanisms have the node's value."""
    receive_max_bytes: int | None = None  # sasl.server.max.receive.size; None: the node's value
