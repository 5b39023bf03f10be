"""The security protocol, certificates and logins of each listener.

As in Kafka, a listener named after a protocol uses that protocol unless `listener.security.protocol.map` says
otherwise. Users that are created while the cluster runs are stored in the metadata, and log in with PLAIN as well as
with SCRAM.
"""

from __future__ import annotations

from typing import Final

from raftkafka.settings import parsers
from raftkafka.settings.sasl import OAUTHBEARER, PLAIN, OAuthSettings, SaslSettings
from raftkafka.settings.security.lookup import Keys, Lookup
from raftkafka.settings.security.server_jaas import Entry, ServerJaas
from raftkafka.settings.security.unread import account_for_java_options, account_for_unread
from raftkafka.settings.security.upgrade import report_changes
from raftkafka.settings.security_keys import SECURITY_KEYS, Fate
from raftkafka.settings.tls import ClientAuth, SecurityProtocol, TlsSettings, conflicts, tls_of

_MAP: Final = "listener.security.protocol.map"
_MECHANISMS: Final = "sasl.enabled.mechanisms"
_HANDLER: Final = "sasl.server.callback.handler.class"
_TRUST: Final = ("ssl.truststore.certificates", "ssl.truststore.location")
_OAUTH: Final = "sasl.oauthbearer"
_OAUTH_FIELDS: Final = {
    "jwks_url": "jwks.endpoint.url",
    "refresh_ms": "jwks.endpoint.refresh.ms",
    "retry_backoff_ms": "jwks.endpoint.retry.backoff.ms",
    "retry_backoff_max_ms": "jwks.endpoint.retry.backoff.max.ms",
    "audiences": "expected.audience",
    "issuer": "expected.issuer",
    "clock_skew_s": "clock.skew.seconds",
    "scope_claim": "scope.claim.name",
    "sub_claim": "sub.claim.name",
}


class ListenerSecurity:
    """Determines the protocol, certificates and login mechanisms of each listener."""

    def __init__(self, keys: Keys, controllers: set[str]) -> None:
        self._keys = keys
        self._controllers = controllers
        self._map: dict[str, str] = dict(keys.parsed(_MAP, parsers.protocol_map) or ())
        self._jaas = ServerJaas(keys)
        self._lookups: list[Lookup] = []
        self.tls: dict[str, TlsSettings] = {}
        self.sasl: dict[str, SaslSettings] = {}
        self.protocols: dict[str, SecurityProtocol] = {}

    def add(self, name: str, *, key: str = "listeners", default: str = "") -> None:
        """`default` applies if the listener is not named after a protocol."""
        protocol = self._protocol(name, default)
        if protocol is None:
            text = f"{key}: no security protocol is known for {name}; add {_MAP}={name}:PLAINTEXT"
            self._keys.error(key, text, _MAP)
            return
        self.protocols[name] = protocol
        lookup = Lookup(self._keys, name, protocol)
        self._lookups.append(lookup)
        if protocol.encrypts:
            self.tls[name] = _tls(lookup, key)
        if protocol.has_logins and name not in self._controllers:
            self.sasl[name] = self._sasl(lookup)
        for each in SECURITY_KEYS.values():
            if each.fate is Fate.CHECKED and lookup.has(each.need):
                for mechanism in lookup.mechanisms_for(each):
                    lookup.value(each.name, mechanism)

    def encrypts(self, name: str) -> bool:
        protocol = self._protocol(name, "")
        return protocol is not None and protocol.encrypts

    def finish(self) -> None:
        """Report the security keys that no listener has read. Call this after the last `add`."""
        if not any(map(self._keys.is_wrong, ("listeners", _MAP))):
            account_for_unread(self._keys, self._lookups, elsewhere={*self._map, *self._controllers})
        account_for_java_options(self._keys, self._lookups)
        report_changes(self._keys, self._lookups)

    def _protocol(self, name: str, default: str) -> SecurityProtocol | None:
        if name in self._controllers:
            default = default or SecurityProtocol.PLAINTEXT.value
        text = self._map.get(name) or (name if name in SecurityProtocol.__members__ else default)
        return SecurityProtocol(text) if text in SecurityProtocol.__members__ else None

    def _sasl(self, lookup: Lookup) -> SaslSettings:
        default = (*SaslSettings().mechanisms, *[PLAIN] * lookup.protocol.encrypts)
        mechanisms = lookup.mechanisms = lookup.value(_MECHANISMS) or default
        entries = {each: self._jaas.entries(lookup, each) for each in mechanisms}
        for each in mechanisms:
            if each not in (lookup.value(_HANDLER, each) or mechanisms):
                name = lookup.name(_HANDLER, each)
                self._keys.error(name, f"{name}: this class does not check logins with {each}; remove this line")
        lifetimes = [(each, lookup.value("connections.max.reauth.ms", each)) for each in mechanisms]
        return SaslSettings(
            mechanisms=mechanisms,
            plain_users=self._jaas.plain_users(entries.get(PLAIN, [])),
            oauth=self._oauth(lookup, entries[OAUTHBEARER]) if OAUTHBEARER in mechanisms else OAuthSettings(),
            reauth_max_ms=tuple([(each, limit) for each, limit in lifetimes if limit is not None]),
            receive_max_bytes=lookup.value("sasl.server.max.receive.size"),
        )

    def _oauth(self, lookup: Lookup, entries: list[Entry]) -> OAuthSettings:
        fields = {field: lookup.value(f"{_OAUTH}.{key}", OAUTHBEARER) for field, key in _OAUTH_FIELDS.items()}
        given = {field: value for field, value in fields.items() if value is not None}
        oauth = OAuthSettings(tls=self._jaas.issuer_tls(entries), **given)
        name = lookup.name(_MECHANISMS)
        if not oauth.jwks_url and not lookup.has_failed:
            self._keys.error(name, f"{name}: OAUTHBEARER needs the issuer's keys; set {_OAUTH}.jwks.endpoint.url")
        for claim, expected in (("audience", oauth.audiences), ("issuer", oauth.issuer)):
            waiver = f"{_OAUTH}.allow.unverified.{claim}"
            is_waived = lookup.value(waiver, OAUTHBEARER)
            if expected or is_waived or lookup.has_failed:
                continue
            remedy = f"set {_OAUTH}.expected.{claim}, or {waiver}=true"
            if is_waived is None and claim == "issuer":
                # Only the holder of the keys can sign, whereas it signs tokens for other audiences as a matter of course.
                self._keys.warning(name, f"{lookup.listener} accepts tokens of any {claim}; {remedy}")
            else:
                strict = name if is_waived is None else lookup.name(waiver, OAUTHBEARER)
                self._keys.error(strict, f"{strict}: {lookup.listener} has no {claim} to verify; {remedy}")
        return oauth


def _tls(lookup: Lookup, listed_in: str) -> TlsSettings:
    tls = tls_of(lookup.value)
    if lookup.has_failed:
        return tls
    keys, listener = lookup.keys, lookup.listener
    if not tls.keystore.is_given:
        keys.error(listed_in, f"{listed_in}: {listener} needs a certificate; set ssl.keystore.location")
    elif tls.client_auth is not ClientAuth.NONE and not tls.truststore.is_given:
        name = lookup.name("ssl.client.auth")
        keys.error(name, f"{name}: {listener} needs the certificates to trust; set ssl.truststore.location")
    if tls.truststore.pem == "":
        name = next(each for base in _TRUST for each in lookup.given(base))
        keys.error(name, f"{name}: is empty; give the certificates to trust, or remove the line to trust the system's")
    for base, text in conflicts(tls):
        keys.error(lookup.name(base), lookup.name(base) + text.removeprefix(base))
    return tls
