"""The three forms of a security key: plain, under `listener.name.NAME.`, and under `listener.name.NAME.MECHANISM.`."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.settings.security_keys import FAMILIES, SECURITY_KEYS, Scope, SecurityKey

PREFIX: Final = "listener.name."


@frozen
class Form:
    """A key as the file spells it. `listener` and `mechanism` are empty if the prefix lacks them."""

    key: SecurityKey
    listener: str = ""
    mechanism: str = ""


def form_of(name: str, listeners: Iterable[str] = ()) -> Form | None:
    """None if this is no security key. `listeners` tell the dots in a listener's name from the one before a mechanism."""
    if not name.startswith(PREFIX):
        return Form(key=SECURITY_KEYS[name]) if name in SECURITY_KEYS else None
    rest = name.removeprefix(PREFIX)
    base = max((each for each in SECURITY_KEYS if rest.endswith(f".{each}")), key=len, default=None)
    if base is None or not (prefix := rest.removesuffix(f".{base}")):
        return None
    lengths = [len(each) for each in listeners if f"{prefix}.".lower().startswith(f"{each.lower()}.")]
    end = max(lengths, default=len(prefix.partition(".")[0]))
    return Form(key=SECURITY_KEYS[base], listener=prefix[:end], mechanism=prefix[end + 1 :])


def forms_read(key: SecurityKey, listener: str, mechanism: str = "") -> list[str]:
    """The names under which Kafka looks for the value of this listener and mechanism. The first one that is set applies."""
    of_listener = f"{PREFIX}{listener.lower()}.{key.name}"
    of_mechanism = [f"{PREFIX}{listener.lower()}.{mechanism.lower()}.{key.name}"] if mechanism else []
    return {
        Scope.NODE: [key.name],
        Scope.LISTENER: [of_listener, key.name],
        Scope.MECHANISM: [*of_mechanism, of_listener, key.name],
        Scope.MECHANISM_ONLY: of_mechanism,
    }[key.scope]


def is_about_security(name: str) -> bool:
    """True also for misspelt keys."""
    return name.startswith((*FAMILIES, PREFIX))
