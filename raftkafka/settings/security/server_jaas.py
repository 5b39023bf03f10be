"""The login modules of a listener's mechanisms, from `sasl.jaas.config` or from a JAAS file.

As in Kafka, a mechanism's own setting comes first, then the file's section `LISTENER.KafkaServer`, then `KafkaServer`.
Invariant: a module or an option that might restrict logins, and is not implemented, stops the start.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen
from raftkafka.settings import tls
from raftkafka.settings.files import java_options
from raftkafka.settings.files.findings import Finding, Level
from raftkafka.settings.sasl import OAUTHBEARER, PLAIN
from raftkafka.settings.security import jaas
from raftkafka.settings.security.jaas import LoginModule
from raftkafka.settings.security.logins import PACKAGE
from raftkafka.settings.security.lookup import Keys, Lookup

KEY: Final = "sasl.jaas.config"
SECTION: Final = "KafkaServer"

_USER: Final = "user_"
_PLAIN: Final = f"{PACKAGE}.plain.PlainLoginModule"
_SCRAM: Final = f"{PACKAGE}.scram.ScramLoginModule"
_OAUTH: Final = f"{PACKAGE}.oauthbearer.OAuthBearerLoginModule"
_KERBEROS: Final = "com.sun.security.auth.module.Krb5LoginModule"
_OWN_LOGIN: Final = "username|password|serviceName|debug"
"""Options for the broker's own login to other brokers, which the cluster secret replaces."""
_OPTIONS: Final = {
    _PLAIN: re.compile(rf"(?s){_OWN_LOGIN}|{_USER}.*"),
    _SCRAM: re.compile(rf"(?s){_OWN_LOGIN}|tokenauth|{_USER}.*"),
    _OAUTH: re.compile(
        rf"(?s){_OWN_LOGIN}|clientId|clientSecret|scope|extension_.*|unsecuredLogin.*|{'|'.join(map(re.escape, tls.KEYS))}"
    ),
    _KERBEROS: re.compile(r"(?s).*"),
}
_BY_NAME: Final = {name: full for full in _OPTIONS for name in (full, full.rpartition(".")[2])}
_SOURCE: Final = f"-D{java_options.JAAS_FILE}"


@frozen
class Entry:
    """A login module, and where it is: under the key `setting`, or else in the JAAS file `path`."""

    module: LoginModule
    setting: str = ""
    path: str = ""

    @property
    def kind(self) -> str | None:
        return _BY_NAME.get(self.module.name)


class ServerJaas:
    """Reads the JAAS file at most once, and only if a mechanism has no setting of its own."""

    def __init__(self, keys: Keys) -> None:
        self._keys = keys

    def entries(self, lookup: Lookup, mechanism: str) -> list[Entry]:
        """The modules that apply to this mechanism. Those that are not supported are reported."""
        if lookup.given(KEY, mechanism):
            found = list(self._of_setting(lookup.name(KEY, mechanism), lookup.value(KEY, mechanism)))
        else:
            found = self._of_file(lookup.listener)
        for entry in found:
            for level, text in objections(entry.module):
                self._say(entry, level, text)
        return found

    def plain_users(self, entries: list[Entry]) -> tuple[tuple[str, str], ...]:
        """The options `user_NAME="password"`. The first module that has a user decides."""
        users: dict[str, str] = {}
        for entry in entries:
            for option, password in entry.module.options.items():
                if entry.kind == _PLAIN and option.startswith(_USER):
                    users.setdefault(option.removeprefix(_USER), password)
        if users and entries[0].path:
            self._keys.changed(
                "", f"the {PLAIN} users in {entries[0].path} can log in; earlier releases did not read it", widens=True
            )
        return tuple(users.items())

    def issuer_tls(self, entries: list[Entry]) -> tls.TlsSettings | None:
        """How to connect to the issuer of tokens: the options `ssl.*` of the module, if it has any."""
        entry = next((each for each in entries if each.kind == _OAUTH), None)
        if entry is None or entry.module.options.keys().isdisjoint(tls.KEYS):
            return None

        def value(option: str) -> Any:
            try:
                return tls.KEYS[option](entry.module.options[option]) if option in entry.module.options else None
            except ValueError as error:
                self._say(entry, Level.ERROR, f"the option {option}: {error}")
                return None

        settings = tls.tls_of(value)
        for _, text in tls.conflicts(settings):
            self._say(entry, Level.ERROR, f"the option {text}")
        self._keys.changed(
            entry.setting, f"the ssl options of the {OAUTHBEARER} module now apply to the issuer's URL", widens=True
        )
        return settings

    def _of_setting(self, name: str, text: str | None) -> Iterator[Entry]:
        if text is None:
            return
        try:
            module = jaas.parse_value(text)
        except ValueError as error:
            self._keys.error(name, f"{name}: {error}")
            return
        if options := jaas.changed_options(text):
            reason = "quotes and backslashes are now read as Java reads them"
            self._keys.changed(name, f"{name}: {reason}, which changes the value of {', '.join(options)}")
        yield Entry(module=module, setting=name)

    def _of_file(self, listener: str) -> list[Entry]:
        if self._file is None:
            return []
        path, sections = self._file
        own = f"{listener.lower()}.{SECTION}"
        for name in sections:
            if name != own and name.lower() == own.lower():
                self._of_line(path, sections[name][0].line, Level.ERROR, f"the section {name} must be spelt {own}")
        if own not in sections and SECTION not in sections:
            self._of_line(
                path, 0, Level.WARNING, f"there is no section {SECTION} or {own}, so {listener} does not use this file"
            )
        return [Entry(module=each, path=path) for each in section_of(sections, listener)]

    @cached_property
    def _file(self) -> tuple[str, Mapping[str, tuple[LoginModule, ...]]] | None:
        properties = java_options.system_properties(self._keys.surroundings.environment)
        path = None
        try:
            path = java_options.jaas_path(properties)
            if path is not None:
                return path, jaas.parse_file(self._keys.surroundings.read(path), source=path, properties=properties)
        except OSError as error:
            self._keys.unavailable("", f"{_SOURCE} names {path}, which cannot be read: {error.strerror}")
        except (ValueError, ConfigurationError) as error:
            self._keys.error("", f"{_SOURCE}: {error}")
        return None

    def _say(self, entry: Entry, level: Level, text: str) -> None:
        if entry.path:
            self._of_line(entry.path, entry.module.line, level, text)
        elif level is Level.ERROR:
            self._keys.error(entry.setting, f"{entry.setting}: {text}")
        else:
            self._keys.warning(entry.setting, f"{entry.setting}: {text}")

    def _of_line(self, path: str, line: int, level: Level, text: str) -> None:
        self._keys.add(Finding(file=path, line=line, level=level, text=text))


def section_of(sections: Mapping[str, tuple[LoginModule, ...]], listener: str) -> tuple[LoginModule, ...]:
    return sections.get(f"{listener.lower()}.{SECTION}", sections.get(SECTION, ()))


def as_settings(modules: Sequence[LoginModule]) -> dict[str, str]:
    """The values of `sasl.jaas.config`, by mechanism, that have the effect of this section."""
    found: dict[str, str] = {}
    for mechanism, kind in ((PLAIN, _PLAIN), (OAUTHBEARER, _OAUTH)):
        if own := [each for each in modules if _BY_NAME.get(each.name) == kind]:
            options = {name: value for each in reversed(own) for name, value in each.options.items()}
            found[mechanism] = jaas.format_value(replace(own[0], options=options))
    return found


def objections(module: LoginModule) -> Iterator[tuple[Level, str]]:
    """What a node cannot do for this module (ERROR), and what has no effect in Kafka either (WARNING)."""
    name, options, kind = module.name, module.options, _BY_NAME.get(module.name)
    if kind is None:
        yield Level.ERROR, f"{name}: Java classes cannot be loaded; use {_PLAIN}, or create users with rk user set"
        return
    for option in options:
        if not _OPTIONS[kind].fullmatch(option):
            yield Level.ERROR, f"the option {option} of {name} is not implemented; correct or remove it"
    if kind == _KERBEROS:
        yield Level.WARNING, f"{name} has no effect: GSSAPI is not enabled"
    if kind == _SCRAM and any(each.startswith(_USER) for each in options):
        yield Level.WARNING, f"the options {_USER}NAME of {name} define no users; create them with rk user set"
