"""Accounts for the security keys of a file that no listener has read.

Kafka would not read them either. Such a key stops the start if a listener could use it, has another value, and the key
is a guard or its prefix is misspelt. Every other one gets a message, so that a safe file of Kafka still starts a node.
"""

from __future__ import annotations

import difflib
from collections.abc import Iterable, Sequence, Set
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.settings.files.java_options import system_properties
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.sasl import MECHANISMS
from raftkafka.settings.security.key_forms import PREFIX, Form, form_of, forms_read
from raftkafka.settings.security.lookup import Keys, Lookup
from raftkafka.settings.security_keys import Fate, Need, Scope

_KAFKAS_MECHANISMS: Final = (*MECHANISMS, "GSSAPI")
_JAVA_OPTIONS: Final = (
    "jdk.tls.", "jdk.certpath.", "javax.net.ssl.", "com.sun.net.ssl.", "java.security.properties",
    "org.apache.kafka.sasl.", "org.apache.kafka.allowed.", "org.apache.kafka.disallowed.",
)  # fmt: skip
"""System properties that restrict TLS or logins in Kafka."""
_LIKENESS: Final = 0.8


@frozen
class _Mistake:
    """What is wrong with a prefix, and the listeners that the key may be meant for."""

    text: str
    meant: Sequence[Lookup]
    is_typo: bool = False


def account_for_unread(keys: Keys, lookups: Sequence[Lookup], *, elsewhere: Set[str]) -> None:
    """`elsewhere` has the names of listeners that other nodes of the cluster may have."""
    seen = {name for each in lookups for name in each.read | each.overridden}
    for name in keys.found:
        form = form_of(name, [*[each.listener for each in lookups], *elsewhere])
        if form is None or name in seen or name in BY_NAME or (form.key.scope is Scope.NODE and not form.listener):
            continue
        if form.key.fate is Fate.IDLE:
            keys.note(name, f"'{name}' is ignored: {form.key.meaning}")
        elif (mistake := _mistake(form, lookups, elsewhere)) is None:
            keys.note(name, f"'{name}' is ignored: {_why_not_needed(form, lookups)}")
        elif (form.key.guards or mistake.is_typo) and _would_matter(keys, name, form, mistake.meant):
            keys.error(name, f"'{name}' would be ignored: {mistake.text}")
        else:
            keys.warning(name, f"'{name}' is ignored: {mistake.text}")


def account_for_java_options(keys: Keys, lookups: Sequence[Lookup]) -> None:
    """Only a warning: other Java programs share the variables that hold these options."""
    if any(each.has(Need.TLS_OR_SASL) for each in lookups):
        for name in system_properties(keys.surroundings.environment):
            if name.startswith(_JAVA_OPTIONS):
                keys.warning("", f"the Java option -D{name} is ignored: only the ssl.* and sasl.* settings apply")


def _mistake(form: Form, lookups: Sequence[Lookup], elsewhere: Set[str]) -> _Mistake | None:
    key, listener, mechanism = form.key, form.listener.upper(), form.mechanism.upper()
    meant = [each for each in lookups if each.listener == listener or not listener]
    if not meant:
        names = [each.listener for each in lookups]
        text = f"this node has no listener {listener}, only {', '.join(names)}; correct the prefix or remove this line"
        if listener in elsewhere:
            return _Mistake(text=text, meant=())
        close = [each for each in lookups if each.listener == _closest(listener, names)]
        return _Mistake(text=text, meant=close or lookups, is_typo=bool(close))
    is_typo = (form.listener, form.mechanism) != (listener.lower(), mechanism.lower())
    if mechanism and mechanism not in _KAFKAS_MECHANISMS:
        text = f"there is no mechanism {form.mechanism}, only {', '.join(MECHANISMS).lower()}; correct the prefix"
        is_close = _closest(mechanism, MECHANISMS) is not None
        return _Mistake(text=text, meant=meant if is_close else (), is_typo=is_close)
    if mechanism and key.scope in (Scope.MECHANISM, Scope.MECHANISM_ONLY):
        meant = [each for each in meant if mechanism in each.mechanisms]
    owner = Need.OAUTHBEARER.value if key.need is Need.OAUTHBEARER else mechanism
    right = forms_read(key, listener, owner)
    written = PREFIX + ".".join(filter(None, (listener.lower(), mechanism.lower(), key.name))) if listener else key.name
    if written not in right:
        remedy = right[0] if right else f"{PREFIX}{form.listener.lower() or 'NAME'}.MECHANISM.{key.name}"
        return _Mistake(text=f"Kafka does not read the key in this form; write {remedy}", meant=meant)
    if is_typo:
        return _Mistake(text=f"a prefix must be in lower case; write {written}", meant=meant, is_typo=True)
    return None


def _closest(name: str, names: Iterable[str]) -> str | None:
    return next(iter(difflib.get_close_matches(name, names, n=1, cutoff=_LIKENESS)), None)


def _would_matter(keys: Keys, name: str, form: Form, meant: Sequence[Lookup]) -> bool:
    """Whether one of these listeners would behave differently if it read the key."""
    key, text = form.key, keys.found[name].value
    users = [each for each in meant if each.has(key.need)]
    if key.fate is Fate.CHECKED and key.parse is not None:
        try:
            key.parse(text)
        except ValueError:
            return bool(users)
        return False
    for lookup in users:
        mechanisms = lookup.mechanisms_for(key)
        for mechanism in [each for each in mechanisms if each == form.mechanism.upper()] or mechanisms:
            given = lookup.given(key.name, mechanism)
            if text != (keys.found[given[0]].value if given else key.default):
                return True
    return False


def _why_not_needed(form: Form, lookups: Sequence[Lookup]) -> str:
    need = form.mechanism.upper() or form.key.need.value
    if not form.listener:
        return "no listener has the protocol SSL" if form.key.name == "ssl.client.auth" else f"no listener uses {need}"
    lookup = next(each for each in lookups if each.listener == form.listener.upper())
    if lookup.protocol.has_logins and not lookup.mechanisms:
        return "nodes log in to each other with the cluster secret"
    return f"{lookup.listener} does not use {need}"
