"""Reports the valid security settings that have another effect than in earlier releases.

`rk lint` lists them all, and `node.upgrade_guard` acts on those that admit more.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final

from raftkafka.settings.sasl import PLAIN
from raftkafka.settings.security.key_forms import Form, form_of, forms_read
from raftkafka.settings.security.lookup import Keys, Lookup
from raftkafka.settings.security_keys import SECURITY_KEYS, Fate

_CLIENT_AUTH: Final = "ssl.client.auth"
_OVERRIDES: Final = "max.connections.per.ip.overrides"
_CIPHERS: Final = "ssl.cipher.suites"
_JAAS: Final = "sasl.jaas.config"
_IGNORED_IN_EVERY_FORM: Final = (
    "ssl.protocol",
    "ssl.allow.dn.changes",
    "ssl.allow.san.changes",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
    "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
)
_IGNORED_WITH_A_PREFIX: Final = ("connections.max.reauth.ms", "sasl.server.max.receive.size")
_REAUTH: Final = "connections.max.reauth.ms"
_LIMITS: Final = (*_IGNORED_WITH_A_PREFIX, "sasl.oauthbearer.clock.skew.seconds")
_TOKEN_CHECKS: Final = ("expected.audience", "expected.issuer", "jwks.endpoint.url", "sub.claim.name")


def report_changes(keys: Keys, lookups: Sequence[Lookup]) -> None:
    if _OVERRIDES in keys.found and keys.found[_OVERRIDES].value:
        keys.changed(_OVERRIDES, f"'{_OVERRIDES}' now applies; earlier releases ignored it")
    for lookup in lookups:
        for name in sorted(lookup.read):
            form = form_of(name, [lookup.listener])
            if form is None or keys.is_wrong(name):
                continue
            if _was_ignored(keys, name, form):
                keys.changed(
                    name, f"'{name}' now applies; earlier releases ignored it", widens=_widens(keys, name, form)
                )
            if form.key.name == _CIPHERS and any(each.startswith("TLS_") for each in lookup.value(_CIPHERS)):
                text = "standard names now apply, also to TLS 1.3, which a list of them turns off unless it has a suite for it"
                keys.changed(name, f"{name}: {text}")
        _of_client_auth(keys, lookup)
        (users,) = forms_read(SECURITY_KEYS[_JAAS], lookup.listener, PLAIN)
        if users in keys.found and lookup.mechanisms and PLAIN not in lookup.mechanisms:
            keys.changed(users, f"the users in '{users}' can no longer log in over HTTP, because PLAIN is not enabled")


def _was_ignored(keys: Keys, name: str, form: Form) -> bool:
    key = form.key
    if key.fate is not Fate.APPLIED or key.name == _JAAS or key.name.startswith("sasl.oauthbearer.allow."):
        return False
    if key.name in _IGNORED_IN_EVERY_FORM and key.parse is not None:
        return keys.parsed(name, key.parse) not in (None, key.parse(key.default))
    return bool(form.mechanism or (form.listener and key.name in _IGNORED_WITH_A_PREFIX))


def _widens(keys: Keys, name: str, form: Form) -> bool:
    """Whether a key that was ignored admits more than the shorter form, or the default, that applied in its place."""
    key = form.key
    if key.parse is None or not key.name.endswith((*_LIMITS, *_TOKEN_CHECKS)):
        return False
    shorter = [key.name] if key.name in _IGNORED_WITH_A_PREFIX else forms_read(key, form.listener)
    if former := next((each for each in shorter if each in keys.found), None):
        text = keys.found[former].value
    else:
        text = key.default
    try:
        before, now = key.parse(text), keys.parsed(name, key.parse)
    except ValueError:
        return False  # there is no default, or the earlier release did not start with this value
    if key.name == _REAUTH:
        before, now = before or math.inf, now or math.inf
    return bool(now > before if key.name in _LIMITS else before and now != before)


def _of_client_auth(keys: Keys, lookup: Lookup) -> None:
    """A warning at every start, as in Kafka: the file seems to demand certificates that the listener does not ask for."""
    plain = keys.found.get(_CLIENT_AUTH)
    is_sasl_ssl = lookup.protocol.encrypts and lookup.protocol.has_logins
    if is_sasl_ssl and plain is not None and plain.value.lower() != "none" and not lookup.given(_CLIENT_AUTH):
        own = forms_read(SECURITY_KEYS[_CLIENT_AUTH], lookup.listener)[0]
        # `requested` never kept a client out.
        report = keys.dropped if plain.value.strip().lower() == "required" else keys.warning
        report(
            _CLIENT_AUTH,
            f"{_CLIENT_AUTH} does not apply to the SASL_SSL listener {lookup.listener}, as in Kafka and unlike in earlier "
            f"releases; to ask for certificates there, set {own}={plain.value}",
        )
