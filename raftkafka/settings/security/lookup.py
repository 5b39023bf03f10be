"""Finds the value of a security key for one listener, with Kafka's precedence, and records which keys were read."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Protocol

from raftkafka.settings.files.findings import Finding
from raftkafka.settings.files.properties import Property
from raftkafka.settings.files.surroundings import Surroundings
from raftkafka.settings.parsers import Parser
from raftkafka.settings.security.key_forms import forms_read
from raftkafka.settings.security_keys import SECURITY_KEYS, Need, Scope, SecurityKey
from raftkafka.settings.tls import SecurityProtocol


class Keys(Protocol):
    """The keys of a file and a collector for findings; see `reading.Reading`."""

    found: dict[str, Property]
    surroundings: Surroundings

    def parsed(self, name: str, parser: Parser) -> Any: ...

    def is_wrong(self, name: str) -> bool: ...

    def error(self, name: str, text: str, *others: str) -> None: ...

    def warning(self, name: str, text: str) -> None: ...

    def note(self, name: str, text: str) -> None: ...

    def changed(self, name: str, text: str, *, widens: bool = False) -> None: ...

    def dropped(self, name: str, text: str) -> None: ...

    def unavailable(self, name: str, text: str) -> None: ...

    def add(self, finding: Finding) -> None: ...


class Lookup:
    """`read` has the names whose values apply to the listener, and `overridden` those that yield to a longer form."""

    def __init__(self, keys: Keys, listener: str, protocol: SecurityProtocol) -> None:
        self.keys = keys
        self.listener = listener
        self.protocol = protocol
        self.mechanisms: tuple[str, ...] = ()
        self.read: set[str] = set()
        self.overridden: set[str] = set()

    @property
    def has_failed(self) -> bool:
        """Whether a value is invalid. Rules about several values would then judge its default."""
        return any(self.keys.is_wrong(name) for name in self.read)

    def has(self, need: Need) -> bool:
        answers: Mapping[Need, bool] = {
            Need.NOTHING: True,
            Need.TLS: self.protocol.encrypts,
            Need.SASL: bool(self.mechanisms),
            Need.TLS_OR_SASL: self.protocol.encrypts or bool(self.mechanisms),
            Need.OAUTHBEARER: Need.OAUTHBEARER.value in self.mechanisms,
        }
        return answers[need]

    def mechanisms_for(self, key: SecurityKey) -> tuple[str, ...]:
        """The mechanisms for which the key has a value of its own; only "" if the listener has one value."""
        if key.scope in (Scope.NODE, Scope.LISTENER):
            return ("",)
        return (Need.OAUTHBEARER.value,) if key.need is Need.OAUTHBEARER else self.mechanisms

    def given(self, base: str, mechanism: str = "") -> list[str]:
        """The forms of this key in the file, in order of precedence."""
        names = [each for each in forms_read(SECURITY_KEYS[base], self.listener, mechanism) if each in self.keys.found]
        if base == "ssl.client.auth" and self.protocol.has_logins:
            # KIP-684: clients that log in need a certificate only if their own listener says so.
            return [each for each in names if each != base]
        return names

    def name(self, base: str, mechanism: str = "") -> str:
        """The form that applies, or the plain one if the file has none."""
        return next(iter(self.given(base, mechanism)), base)

    def value(self, base: str, mechanism: str = "") -> Any:
        """The parsed value; None if the file has none, or if an error was reported."""
        names, parse = self.given(base, mechanism), SECURITY_KEYS[base].parse
        if not names or parse is None:
            return None
        self.read.add(names[0])
        self.overridden.update(names[1:])
        return self.keys.parsed(names[0], parse)
