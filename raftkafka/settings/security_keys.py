"""What happens to each of Kafka's security keys: one row per key.

Invariant: a security setting is applied, or stops the start, or gets a message that says why it has no effect.
`lookup` reads only the forms that a row allows, and `unread` accounts for all other lines of the file.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.settings import tls
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.parsers import Parser
from raftkafka.settings.security import logins


class Fate(Enum):
    """APPLIED: has Kafka's meaning. CHECKED: any value but those that describe what a node does anyway stops the
    start. IDLE: configures something that a node never does.
    """

    APPLIED = "applied"
    CHECKED = "checked"
    IDLE = "no effect"


class Scope(Enum):
    """The prefixes under which Kafka reads a key. MECHANISM includes the shorter forms, and MECHANISM_ONLY does not."""

    NODE = "none"
    LISTENER = "listener"
    MECHANISM = "listener, mechanism"
    MECHANISM_ONLY = "mechanism only"


class Need(Enum):
    """What a listener must have for a key to matter."""

    NOTHING = "any protocol"
    TLS = "TLS"
    SASL = "SASL"
    TLS_OR_SASL = "TLS or SASL"
    OAUTHBEARER = "OAUTHBEARER"


@frozen
class SecurityKey:
    """One row of the table of security keys. `parse` is None if no listener reads the key. `guards`: a node that missed
    the key would be more open than the file says. `default` is for the manual.
    """

    name: str
    fate: Fate
    scope: Scope
    need: Need
    parse: Parser | None
    meaning: str
    default: str
    guards: bool


_PARSERS: Final = {**tls.KEYS, **logins.KEYS}
_Row = tuple[str, str, str]
"""Names, default and meaning. A name that ends in `!` guards."""


def _rows(fate: Fate, scope: Scope, need: Need, *rows: _Row) -> Iterator[SecurityKey]:
    for names, default, meaning in rows:
        for marked in names.split():
            name = marked.removesuffix("!")
            yield SecurityKey(
                name=name,
                fate=fate,
                scope=scope,
                need=need,
                parse=None if fate is Fate.IDLE or scope is Scope.NODE else _PARSERS[name],
                meaning=meaning or BY_NAME[name].meaning,
                default=default,
                guards=fate is Fate.CHECKED or marked != name,
            )


# fmt: off
_TABLE: Final = (
    *_rows(
        Fate.APPLIED, Scope.NODE, Need.NOTHING,
        ("authorizer.class.name!", "", ""),
        ("super.users", "", ""),
        ("allow.everyone.if.no.acl.found!", "false", ""),
        ("connections.max.idle.ms", "600000", ""),
        ("connection.failed.authentication.delay.ms", "100", ""),
        ("security.inter.broker.protocol", "", "brokers connect to each other on the listener with this protocol"),
    ),
    *_rows(
        Fate.APPLIED, Scope.LISTENER, Need.TLS,
        ("ssl.keystore.location", "", "file with the node's certificate and key"),
        ("ssl.truststore.location!", "", "file with the trusted certificate authorities"),
        ("ssl.keystore.password ssl.key.password ssl.truststore.password", "", "passwords for the keystore, the truststore and the key"),
        ("ssl.keystore.certificate.chain ssl.keystore.key ssl.truststore.certificates!", "", "PEM text to use instead of files"),
        ("ssl.client.auth!", "none", "whether client certificates are `required` or `requested`; `SASL_SSL` listeners read it only with their prefix"),
        ("ssl.principal.mapping.rules!", "DEFAULT", "rules that map certificate names to users"),
        ("ssl.enabled.protocols!", "TLSv1.2,TLSv1.3", "allowed TLS versions; older versions in the list stay off"),
        ("ssl.protocol", "TLSv1.3", "newest TLS version that a node offers when it connects to another"),
        ("ssl.cipher.suites!", "", "allowed ciphers, by standard or OpenSSL name; default: OpenSSL's"),
        ("ssl.endpoint.identification.algorithm!", "https", "host name verification between nodes (empty disables it)"),
        ("ssl.allow.dn.changes ssl.allow.san.changes", "true", "whether a reloaded certificate may have another subject, or fewer host names"),
    ),
    *_rows(
        Fate.APPLIED, Scope.LISTENER, Need.SASL,
        ("sasl.enabled.mechanisms!", "SCRAM-SHA-256,SCRAM-SHA-512", "allowed mechanisms, which may include `PLAIN` (a default with TLS) and `OAUTHBEARER`"),
        ("sasl.server.max.receive.size!", "524288", ""),
    ),
    *_rows(Fate.APPLIED, Scope.MECHANISM, Need.SASL, ("connections.max.reauth.ms!", "0", "")),
    *_rows(
        Fate.APPLIED, Scope.MECHANISM_ONLY, Need.SASL,
        ("sasl.jaas.config", "", "the mechanism's [login module](#jaas)"),
    ),
    *_rows(
        Fate.APPLIED, Scope.MECHANISM, Need.OAUTHBEARER,
        ("sasl.oauthbearer.jwks.endpoint.url!", "", "`https:` or `file:` URL of the token issuer's keys"),
        ("sasl.oauthbearer.jwks.endpoint.refresh.ms", "3600000", "how long the issuer's keys are cached"),
        ("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", "100", "first delay after a failed attempt to fetch the keys"),
        ("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "10000", "limit of that delay, which doubles"),
        ("sasl.oauthbearer.expected.audience! sasl.oauthbearer.expected.issuer!", "", "required claim values"),
        ("sasl.oauthbearer.allow.unverified.audience sasl.oauthbearer.allow.unverified.issuer", "", "without an expected value, `true` accepts any and `false` stops the start; unset is `false` for the audience, and `true` with a warning for the issuer"),
        ("sasl.oauthbearer.clock.skew.seconds!", "30", "allowed clock difference between issuer and broker"),
        ("sasl.oauthbearer.scope.claim.name", "scope", "claim that holds the scopes"),
        ("sasl.oauthbearer.sub.claim.name!", "sub", "claim that holds the user"),
    ),
    *_rows(
        Fate.CHECKED, Scope.LISTENER, Need.TLS,
        ("ssl.keystore.type ssl.truststore.type", "", "`JKS`, `PKCS12` or `PEM`; the type is recognized by the file's content"),
        ("ssl.keymanager.algorithm ssl.trustmanager.algorithm ssl.provider ssl.secure.random.implementation", "", "the JDK's own names, such as `PKIX`, `SunJSSE` and `SHA1PRNG`; OpenSSL does the work"),
        ("ssl.engine.factory.class", "", "`DefaultSslEngineFactory`"),
    ),
    *_rows(Fate.CHECKED, Scope.LISTENER, Need.NOTHING, ("principal.builder.class", "", "`DefaultKafkaPrincipalBuilder`")),
    *_rows(Fate.CHECKED, Scope.LISTENER, Need.TLS_OR_SASL, ("security.providers", "", "empty")),
    *_rows(
        Fate.CHECKED, Scope.MECHANISM_ONLY, Need.SASL,
        ("sasl.server.callback.handler.class", "", "the mechanism's `PlainServerCallbackHandler`, `ScramServerCallbackHandler` or `OAuthBearerValidatorCallbackHandler`"),
        ("sasl.login.class sasl.login.callback.handler.class", "", "Kafka's own classes"),
    ),
    *_rows(Fate.CHECKED, Scope.LISTENER, Need.SASL, ("sasl.client.callback.handler.class", "", "Kafka's own classes")),
    *_rows(
        Fate.CHECKED, Scope.MECHANISM, Need.OAUTHBEARER,
        ("sasl.oauthbearer.jwt.validator.class", "", "`DefaultJwtValidator` or `BrokerJwtValidator`"),
        ("sasl.oauthbearer.jwt.retriever.class", "", "Kafka's own classes"),
    ),
    *_rows(
        Fate.IDLE, Scope.MECHANISM, Need.NOTHING,
        (
            (
                "sasl.mechanism.inter.broker.protocol sasl.mechanism.controller.protocol "
                "sasl.login.connect.timeout.ms sasl.login.read.timeout.ms "
                "sasl.login.retry.backoff.ms sasl.login.retry.backoff.max.ms "
                "sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds "
                "sasl.login.refresh.window.factor sasl.login.refresh.window.jitter "
                "sasl.oauthbearer.token.endpoint.url sasl.oauthbearer.scope "
                "sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.client.credentials.client.secret "
                "sasl.oauthbearer.assertion.algorithm sasl.oauthbearer.assertion.file "
                "sasl.oauthbearer.assertion.template.file sasl.oauthbearer.assertion.private.key.file "
                "sasl.oauthbearer.assertion.private.key.passphrase "
                "sasl.oauthbearer.assertion.claim.aud sasl.oauthbearer.assertion.claim.exp.seconds "
                "sasl.oauthbearer.assertion.claim.iss sasl.oauthbearer.assertion.claim.jti.include "
                "sasl.oauthbearer.assertion.claim.nbf.seconds sasl.oauthbearer.assertion.claim.sub"
            ),
            "", "nodes log in to each other with the cluster secret",
        ),
        (
            (
                "sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin "
                "sasl.kerberos.principal.to.local.rules sasl.kerberos.service.name "
                "sasl.kerberos.ticket.renew.jitter sasl.kerberos.ticket.renew.window.factor"
            ),
            "", "only GSSAPI uses Kerberos, and enabling GSSAPI stops the start",
        ),
        (
            (
                "delegation.token.secret.key delegation.token.master.key "
                "delegation.token.expiry.check.interval.ms delegation.token.expiry.time.ms "
                "delegation.token.max.lifetime.ms"
            ),
            "", "there are no delegation tokens: none is issued, and none logs in",
        ),
        ("early.start.listeners", "", "all listeners open together"),
        (
            (
                "sasl.mechanism sasl.mechanisms "
                "sasl.username sasl.password "
                "sasl.oauthbearer.header.urlencode ssl.ca.location"
            ),
            "", "this is a key of clients, which Kafka's brokers do not read either",
        ),
    ),
)
# fmt: on

SECURITY_KEYS: Final = {key.name: key for key in _TABLE}

FAMILIES: Final = (
    "ssl.", "sasl.", "authorizer.", "principal.", "connection.", "connections.", "security.", "delegation.", "super.", "allow.everyone.",
)  # fmt: skip
"""Every key of Kafka that begins like this has a row."""

_SECRET_WORDS: Final = (
    "password", "passphrase", "secret", "jaas", "credential", "keystore.key", "certificate", "master.key", "access.key",
    "user.info", "license",
)  # fmt: skip
_OF_PLUGINS: Final = ("rlmm.config.", "rsm.config.")


def is_secret(name: str) -> bool:
    """Whether the value of a key, with or without a prefix, may hold a secret. A plugin's parameters always may."""
    if name in BY_NAME:
        return name in {"schema.registry.basic.auth.user.info", "object.store.access.key", "object.store.secret.key"}
    is_of_plugin = name.startswith(_OF_PLUGINS) or (
        name.startswith("config.providers.") and not name.endswith(".class")
    )
    return is_of_plugin or any(word in name.lower() for word in _SECRET_WORDS)
