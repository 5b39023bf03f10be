"""The content of the registry. It changes only by applying records of `_schemas`. Layer 4."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Final, TypeVar

from raftkafka.registry.records import ASSOCIATION_KEY, Record, version_in
from raftkafka.registry.values import LATEST, Version, context_of, qualified
from raftkafka.schemas.documents import Json
from raftkafka.schemas.errors import Code, RegistryError

_Key = TypeVar("_Key")
_ALL_CONTEXTS: Final = ":.__GLOBAL:"


@dataclass(slots=True, kw_only=True)
class State:
    """In `configs` and `modes`, the empty subject holds the global setting."""

    stored: dict[tuple[str, int], Version] = field(default_factory=dict)
    configs: dict[str, Json] = field(default_factory=dict)
    modes: dict[str, Json] = field(default_factory=dict)
    contexts: dict[str, Json] = field(default_factory=dict)
    associations: dict[tuple[str, ...], Json] = field(default_factory=dict)
    last_ids: dict[str, int] = field(default_factory=dict)
    """By context. Deletion does not lower them, because clients cache schemas by id."""
    link: str | None = None
    """The link that mirrors `_schemas`, and so makes the registry read-only."""
    proposed: list[Record] = field(default_factory=list)

    def draft(self) -> State:
        """A copy for one request to read and to propose changes to."""
        return State(
            stored=dict(self.stored),
            configs=dict(self.configs),
            modes=dict(self.modes),
            contexts=dict(self.contexts),
            associations=dict(self.associations),
            last_ids=dict(self.last_ids),
        )

    def propose(self, record: Record) -> None:
        """Change this draft. The record is written only if the whole request succeeds."""
        self.proposed.append(record)
        self.apply(record)

    def apply(self, record: Record) -> None:
        key, value = record
        subject = key.get("subject") or ""
        match key["keytype"]:
            case "SCHEMA" if value is not None:
                self.stored[subject, key["version"]] = version_in(key, value)
                context = context_of(subject)
                self.last_ids[context] = max(self.last_ids.get(context, 0), value["id"])
            case "SCHEMA":
                self.stored.pop((subject, key["version"]), None)
            case "DELETE_SUBJECT" if value is not None:
                for each in self.versions(subject):
                    if each.number <= value["version"]:
                        self.stored[subject, each.number] = replace(each, deleted=True)
            case "CLEAR_SUBJECT" if value is not None:
                for each in self.in_scope(subject):
                    if each.deleted:
                        del self.stored[each.subject, each.number]
            case "CONFIG":
                _put(self.configs, subject, value)
            case "MODE":
                _put(self.modes, subject, value)
            case "CONTEXT":
                _put(self.contexts, key["context"], value)
            case "ASSOC":
                _put(self.associations, tuple(key[name] for name in ASSOCIATION_KEY), value)

    def all_versions(self) -> list[Version]:
        """Ordered by subject and number, soft-deleted versions included."""
        return [self.stored[key] for key in sorted(self.stored)]

    def in_scope(self, scope: str) -> list[Version]:
        """All versions of a subject or of a context."""
        return [each for each in self.all_versions() if scope in (each.subject, context_of(each.subject))]

    def versions(self, subject: str, *, deleted: bool = False) -> list[Version]:
        """Oldest first. `deleted` includes soft-deleted versions."""
        found = (each for each in self.stored.values() if each.subject == subject and (deleted or not each.deleted))
        return sorted(found, key=lambda each: each.number)

    def existing(self, subject: str, *, deleted: bool = False) -> list[Version]:
        """Like `versions`, but a subject without versions is an error."""
        if found := self.versions(subject, deleted=deleted):
            return found
        raise RegistryError(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' not found.")

    def version(self, subject: str, number: int, *, deleted: bool = False) -> Version:
        for each in reversed(self.existing(subject, deleted=deleted)):
            if number in (each.number, LATEST):
                return each
        raise RegistryError(Code.VERSION_NOT_FOUND, f"Version {number} not found.")

    def referrers(self, target: Version, *, deleted: bool = False) -> list[Version]:
        return [
            each
            for each in self.stored.values()
            for reference in each.schema.references
            if (deleted or not each.deleted)
            and reference.version == target.number
            and qualified(reference.subject, context_of(each.subject)) == target.subject
        ]

    def associated(self, subject: str) -> list[Json]:
        return [each for each in self.associations.values() if each["subject"] == subject]

    def config(self, subject: str) -> Json:
        """The effective config: each key comes from the narrowest scope that sets it."""
        merged: Json = {"compatibilityLevel": "BACKWARD"}
        for scope in _scopes(subject):
            merged |= self.configs.get(scope, {})
        return merged

    def mode(self, subject: str) -> str:
        """The effective mode: that of the narrowest scope, unless a wider one overrides it."""
        modes = ["READWRITE", *(str(self.modes[scope]["mode"]) for scope in _scopes(subject) if scope in self.modes)]
        return "READONLY_OVERRIDE" if "READONLY_OVERRIDE" in modes else modes[-1]

    def check_writable(self, subject: str) -> None:
        if self.mode(subject).startswith("READONLY"):
            scope = f"Subject {subject}" if subject else "The registry"
            raise RegistryError(Code.NOT_PERMITTED, f"{scope} is in read-only mode")


def _scopes(subject: str) -> tuple[str, ...]:
    return _ALL_CONTEXTS, context_of(subject), subject


def _put(table: dict[_Key, Json], key: _Key, value: Json | None) -> None:
    if value is None:
        table.pop(key, None)
    else:
        table[key] = value
