"""Reads a `server.properties` in one pass into settings and findings.

All errors are reported, not only the first. Invariant: a rule about several keys is skipped if one of them is
invalid, because that setting then has its default and the message would mislead.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType
from typing import Any, Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.escaping import abridged
from raftkafka.model.text_files import TextFile, decode
from raftkafka.settings import kafka_keys, parsers
from raftkafka.settings.files import aiven
from raftkafka.settings.files.findings import Finding, Level
from raftkafka.settings.files.hiding import is_pem_line, may_show, without_quotes
from raftkafka.settings.files.properties import COMMENTS, Property, natural_lines, scan
from raftkafka.settings.files.recognition import check_node_file, is_read, nearest, note_on
from raftkafka.settings.files.roles import with_roles
from raftkafka.settings.files.surroundings import NOTHING, Surroundings, UnavailableError
from raftkafka.settings.keys import KEYS, tiering
from raftkafka.settings.keys.key import Key
from raftkafka.settings.providers import Providers, has_placeholder
from raftkafka.settings.validate import advise, faults
from raftkafka.settings.values import Settings

OVERRIDE: Final = "--override"
"""Stands for the file in messages about overrides."""

Checks = Mapping[str, Callable[[str], Sequence[str]]]
"""Checks of values whose syntax a higher layer knows, by the key without a prefix. Each returns notes about an upgrade or
raises ConfigurationError, and its messages begin with that key.
"""
NO_CHECKS: Final[Checks] = MappingProxyType({})


class Reading:
    """The result of reading a settings file. `settings` are usable if no finding is an error. `found` has the effective
    properties, overrides included, with their placeholders unresolved. `changes` are notes about an upgrade.

    `is_elsewhere`: the node may have other files and variables than `surroundings`, so a missing one is only a warning.
    The setting that needs it then has its default. `origins` name the source of an override in messages, and `defaults`
    hold the values of the settings that no key sets.
    """

    def __init__(
        self,
        content: str | bytes,
        *,
        source: str,
        overrides: Mapping[str, str],
        surroundings: Surroundings = NOTHING,
        checks: Checks = NO_CHECKS,
        is_elsewhere: bool = False,
        origins: Mapping[str, str] = MappingProxyType({}),
        defaults: Settings | None = None,
    ) -> None:
        self.surroundings = surroundings
        self.changes: list[Finding] = []
        self._dropped_guards: list[str] = []
        self._wider_access: list[str] = []
        self._checks = checks
        self._is_elsewhere = is_elsewhere
        self._unavailable: set[str] = set()
        self._source = source
        self._findings: list[Finding] = []
        self._wrong: set[str] = set()
        self._overrides = overrides
        self.found: dict[str, Property] = {}
        self._origins = origins
        self.settings = defaults or Settings()
        file = self._decoded(content)
        if file is None:
            return
        self._collect(file)
        self._providers = Providers({name: each.value for name, each in self.found.items()}, surroundings)
        for name, text in self._providers.mistakes():
            self.error(name, text)
        self.settings = self._assemble(self._field_values())
        translated = self._choose_store()
        for name in self.found:
            if name in translated:
                self.note(name, f"'{name}' is used for {translated[name]}")
            else:
                self._recognise(name)
        self.settings = with_roles(self.settings, self)
        given = tuple((each.key, each.value) for each in self.found.values())
        self.settings = replace(
            self.settings,
            given=given,
            dropped_guards=tuple(self._dropped_guards),
            wider_access=tuple(self._wider_access),
        )
        self._judge()

    @property
    def findings(self) -> list[Finding]:
        """The findings in line order, without duplicates."""
        return sorted(dict.fromkeys(self._findings), key=lambda each: (each.file != self._source, each.line))

    # The interface `lookup.Keys`. The name "" stands for the file as a whole.

    def parsed(self, name: str, parser: parsers.Parser, *, is_lenient: bool = False) -> Any:
        """The parsed value of a key; None if the file does not have it, or an error was noted.

        `is_lenient`: an invalid value causes only a warning.
        """
        if name not in self.found:
            return None
        text = self._resolved(name)
        if text is None:
            return None
        try:
            self._check(name, text)
            return parser(text)
        except ValueError as error:
            # A parser's message quotes the value, and a provider's value may be a secret.
            why = without_quotes(str(error), name, text)
            if text != self.found[name].value:
                why = "the value from the config provider is not valid here"
            if is_lenient:
                self.warning(name, f"'{name}' is ignored: {why}")
            else:
                self.error(name, f"{name}: {why}")
            return None

    def is_wrong(self, name: str) -> bool:
        return name in self._wrong

    def error(self, name: str, text: str, *others: str) -> None:
        """Report an error for `name`, unless that key or one of `others` already has one."""
        if not self._wrong.isdisjoint((name, *others)):
            return
        self._wrong.add(name)
        self._say(name, Level.ERROR, text)

    def note(self, name: str, text: str) -> None:
        self._say(name, Level.NOTE, text)

    def warning(self, name: str, text: str) -> None:
        self._say(name, Level.WARNING, text)

    def changed(self, name: str, text: str, *, widens: bool = False) -> None:
        """Report that the key has another effect than in earlier releases. `widens`: it may admit more."""
        self.changes.append(self._finding(name, Level.NOTE, f"upgrade: {text}"))
        if widens:
            self._wider_access.append(text)

    def dropped(self, name: str, text: str) -> None:
        """Report a demand that earlier releases enforced, and that has no effect now."""
        self.warning(name, text)
        self._dropped_guards.append(text)

    def unavailable(self, name: str, text: str) -> None:
        """Report a missing file or variable."""
        if self._is_elsewhere:
            self._wrong.add(name)
            self._unavailable.add(name)
            self.warning(name, f"{text}; the node does not start if it is missing there as well")
        else:
            self.error(name, text)

    def add(self, finding: Finding) -> None:
        """Report a finding in another file."""
        self._findings.append(finding)

    # The steps

    def _resolved(self, name: str) -> str | None:
        text = self.found[name].value
        if not has_placeholder(text):
            return text
        self.changed(
            name, f"{name}: ${{...}} is now replaced by the provider's value; earlier releases took it literally"
        )
        try:
            return self._providers.resolve(text).strip()
        except UnavailableError as error:
            self.unavailable(name, f"{name}: {error}")
        except ValueError as error:
            self.error(name, f"{name}: {error}")
        return None

    def _check(self, name: str, text: str) -> None:
        for base, check in self._checks.items():
            try:
                for note in check(text) if name.endswith(base) else ():
                    self.changed(name, name.removesuffix(base) + note)
            except ConfigurationError as error:
                raise ValueError(str(error).removeprefix(f"{base}: ")) from None

    def _decoded(self, content: str | bytes) -> TextFile | None:
        try:
            file = TextFile(text=content) if isinstance(content, str) else decode(content)
            check_node_file(file.checked(COMMENTS))
            return file
        except ValueError as error:
            self._findings.append(Finding(file=self._source, line=0, level=Level.ERROR, text=str(error)))
            return None

    def _collect(self, file: TextFile) -> None:
        checked = file.checked(COMMENTS)
        properties, malformed = scan(checked)
        lines = natural_lines(file.text) if file.is_guessed(file.text) else []
        for line in malformed:
            self._findings.append(Finding(file=self._source, line=line.line, level=Level.ERROR, text=line.problem))
        for found in properties:
            if found.key in self._overrides:
                continue
            if (earlier := self.found.get(found.key)) is not None:
                text = f"'{found.key}' is also set on line {earlier.line}; the later value applies"
                self._findings.append(Finding(file=self._source, line=found.line, level=Level.NOTE, text=text))
            self.found[found.key] = found
            if any(file.is_guessed(each) and each in checked for each in lines[found.line - 1 : found.last_line]):
                shown = repr(found.value) if may_show(found.key, found.value) else "the value"
                text = (
                    f"{found.key}: {shown} is read as ISO 8859-1, as Java does; save the file as UTF-8 if that is wrong"
                )
                self._findings.append(Finding(file=self._source, line=found.line, level=Level.NOTE, text=text))
        self.found |= {key: Property(key=key, value=value, line=0) for key, value in self._overrides.items()}

    def _recognise(self, name: str) -> None:
        if is_read(name):
            value = self.found[name].value
            if len(value) > 1 and value[0] == value[-1] == '"':
                self.note(name, f"{name}: the quotation marks are part of the value")
            return
        note = note_on(name)
        if note is None and is_pem_line(name):
            self.error(
                name, "this line is no setting: if it continues a value, end the line before it with a backslash"
            )
        elif note is None:
            self.error(name, f"unknown key '{name}'{nearest(name)}")
        elif name in kafka_keys.UNENFORCED and self.found[name].value:
            self.warning(name, f"'{name}' is ignored: {note}; {kafka_keys.UNENFORCED[name]}")
        else:
            meant = nearest(name) if kafka_keys.is_misspelt(name) else ""
            self.note(name, f"'{name}' is ignored: {note}{meant}")

    def _field_values(self) -> dict[tuple[str, str], object]:
        values: dict[tuple[str, str], object] = {}
        winners: dict[tuple[str, str], Key] = {}
        for key in KEYS:
            if key.name not in self.found:
                continue
            value = self.parsed(key.name, key.parse, is_lenient=key.is_lenient)
            if key.name in self._wrong or (key.is_lenient and value is None):
                continue
            target = (key.section, key.field)
            if (winner := winners.get(target)) is None:
                winners[target], values[target] = key, value
            elif target == ("", "node_id"):
                if value != values[target]:
                    self.error(key.name, f"{key.name} and {winner.name} differ; one of them is enough")
            else:
                self.note(key.name, f"'{key.name}' is ignored: '{winner.name}' takes precedence")
        return values

    def _assemble(self, values: dict[tuple[str, str], object]) -> Settings:
        settings = self.settings
        # mypy cannot follow field names that come from a table; the table's own test checks name and type of every row.
        sections: dict[str, dict[str, Any]] = {}
        for (section, field), value in values.items():
            sections.setdefault(section, {})[field] = value
        top = sections.pop("", {})
        for kind in ("consumer", "share"):
            if fields := sections.pop(f"groups.{kind}", None):
                sections.setdefault("groups", {})[kind] = replace(getattr(settings.groups, kind), **fields)
        for section, fields in sections.items():
            if "election_timeout_min_ms" in fields:
                fields["election_timeout_max_ms"] = 2 * fields["election_timeout_min_ms"]
            if "flush_interval_ms" in fields:
                fields["flush_ms"] = fields["flush_interval_ms"]
            top[section] = replace(getattr(settings, section), **fields)
        return replace(settings, **top)

    def _choose_store(self) -> dict[str, str]:
        """Follow Aiven's keys if Kafka would use them and no URL is set. Return our key for each that was used."""

        def text_of(name: str) -> str:
            return self._providers.resolve(self.found[name].value).strip() if name in self.found else ""

        store = self.settings.object_store
        if not store.system_enable or store.url or self.is_wrong(tiering.URL):
            return {}
        try:
            if aiven.BACKEND not in self.found:
                raise ValueError(f"{tiering.ENABLE} needs no plug-in here, but a URL")
            store, used = aiven.translated(store, text_of, self.surroundings.read)
            for _, text in tiering.faults(store):
                raise ValueError(text)
        except (ValueError, UnavailableError) as error:
            self.warning(tiering.ENABLE, f"no topic can be tiered: {error}; set {tiering.URL}")
            return {}
        self.settings = replace(self.settings, object_store=store)
        self.note(aiven.BACKEND, f"the object store is {store.url}; objects that the plug-in has written are not read")
        return used

    def _judge(self) -> None:
        for fault in () if self._unavailable - {""} else faults(self.settings):
            # Kafka's files list the controller listener in `listeners`.
            listed = fault.key == "controller.listener" and fault.key not in self.found
            key, text = ("listeners", fault.text.partition(": ")[2]) if listed else (fault.key, fault.text)
            if self._wrong.isdisjoint((key, *fault.others)):
                self._say(key, Level.ERROR, f"listeners: {text}" if listed else text)
        if self._wrong:
            return
        for name, sentence in advise(self.settings):
            self.note(name, sentence)
        for name in ("super.users", "allow.everyone.if.no.acl.found"):
            if name in self.found and not self.settings.authorizer.enabled:
                self.note(name, f"'{name}' is ignored: without authorizer.class.name every client may do everything")
        if "zookeeper.connect" in self.found and not self.settings.voters:
            self.note("zookeeper.connect", "without controller.quorum.voters this node is a cluster of its own")

    def _say(self, name: str, level: Level, text: str) -> None:
        self._findings.append(self._finding(name, level, text))

    def _finding(self, name: str, level: Level, text: str) -> Finding:
        found = self.found.get(name)
        file = self._origins.get(name, OVERRIDE) if name in self._overrides else self._source
        line = 0 if found is None else found.line
        return Finding(file=file, line=line, level=level, text=abridged(text))
