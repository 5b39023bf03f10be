"""The content of the registry, with its indexes. It changes only by applying records of `_schemas`.

Invariants: `apply` raises and pauses only while the indexes agree with the versions. A returned list is a copy, and a
returned iterator tolerates records that are applied while it pauses.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from dataclasses import replace
from operator import attrgetter
from typing import Any, Final

from raftkafka.model.slices import pause, sliced
from raftkafka.schemas.documents import Json
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry.contracts import unnumbered
from raftkafka.services.registry.records import ASSOCIATION_KEY, Record, version_in
from raftkafka.services.registry.spellings import Reading, Spellings
from raftkafka.services.registry.values import ALL_CONTEXTS, LATEST, NUMBERS_END, Version, context_of, qualified

_Key = tuple[Any, ...]
_IDENTITY: Final = attrgetter("subject", "number")
"""What identifies a version, and orders the lists of versions."""


class State:
    """The versions, settings and associations of a registry.

    `configs` and `modes` hold what each subject or context sets itself. The empty subject holds the global setting.
    """

    def __init__(self) -> None:
        self.configs: dict[str, Json] = {}
        self.modes: dict[str, Json] = {}
        self.contexts: dict[str, Json] = {}
        self.last_ids: dict[str, int] = {}
        """By context. Deletion does not lower them, because clients cache schemas by id."""
        self.link: str | None = None
        """The link that mirrors `_schemas`, and so makes the registry read-only."""
        self.applied = 0
        """The number of applied records. It tells a handler whether the state has changed during a pause."""
        self.spellings = Spellings()
        """Only versions that are stored have a reading there. `note_reading` adds one."""
        self._stored: list[Version] = []
        """Ordered by subject and number, like `_active`, which lacks the soft-deleted versions."""
        self._active: list[Version] = []
        self._associations: dict[_Key, Json] = {}
        self._index: dict[_Key, list[_Key]] = {}
        """For each key of `_keys`, the ordered identities of its versions; likewise for associations."""

    def apply(self, record: Record) -> None:
        """Apply the next record of `_schemas`. Raises ValueError if it is malformed. May pause."""
        key, value = record
        subject = key.get("subject") or ""
        match key["keytype"]:
            case "SCHEMA":
                version = None if value is None else version_in(key, value)
                self._put(subject, key["version"], version)
            case "NOOP" if value is not None and "lastIdOf" in key:
                self._note_id(key["lastIdOf"], value["id"])
            case "DELETE_SUBJECT" if value is not None:
                self._soft_delete(subject, end=value["version"] + 1)
            case "CLEAR_SUBJECT" if value is not None:
                for each in sliced(self.in_scope(subject)):
                    if each.deleted:
                        self._put(each.subject, each.number, None)
            case "CONFIG":
                _set(self.configs, subject, value)
            case "MODE":
                _set(self.modes, subject, value)
            case "CONTEXT":
                _set(self.contexts, key["context"], value)
            case "ASSOC":
                self._put_association(key, value)
        self.applied += 1

    def starting_with(self, prefix: str) -> list[Version]:
        """The versions of the subjects with this prefix, by subject and number. Soft-deleted versions are included."""

        def start_of(version: Version) -> str:
            return version.subject[: len(prefix)]

        first = bisect_left(self._stored, prefix, key=start_of)
        end = bisect_right(self._stored, prefix, key=start_of)
        return self._stored[first:end]

    def in_scope(self, scope: str) -> list[Version]:
        """All versions of a subject or of a context. May pause."""
        return [each for each in sliced(self.starting_with(scope)) if scope in (each.subject, context_of(each.subject))]

    def versions(self, subject: str, *, deleted: bool = False, last: int = NUMBERS_END) -> list[Version]:
        """The `last` versions, oldest first. `deleted` includes soft-deleted versions."""
        rows = self._stored if deleted else self._active
        span = _span(rows, subject)
        return rows[max(span.start, span.stop - last) : span.stop]

    def count(self, subject: str) -> int:
        """The number of a subject's versions, with the soft-deleted ones."""
        span = _span(self._stored, subject)
        return int(span.stop - span.start)

    def existing(self, subject: str, *, deleted: bool = False, last: int = NUMBERS_END) -> list[Version]:
        """Like `versions`, but a subject without versions is an error."""
        found = self.versions(subject, deleted=deleted, last=last)
        if not found:
            raise RegistryError(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' not found.")
        return found

    def get(self, subject: str, number: int, *, deleted: bool = False) -> Version | None:
        """One version; `number` may be LATEST. `deleted` includes soft-deleted versions."""
        if number == LATEST:
            return next(iter(self.versions(subject, deleted=deleted, last=1)), None)
        rows = self._stored if deleted else self._active
        at = bisect_left(rows, (subject, number), key=_IDENTITY)
        if at < len(rows) and _IDENTITY(rows[at]) == (subject, number):
            return rows[at]
        return None

    def version(self, subject: str, number: int, *, deleted: bool = False) -> Version:
        """Like `get`, but a missing subject or version is an error."""
        found = self.get(subject, number, deleted=deleted)
        if found is None:
            self.existing(subject, deleted=deleted, last=1)
            raise RegistryError(Code.VERSION_NOT_FOUND, f"Version {number} not found.")
        return found

    def indexed(self, *key: object, subject: str | None = None) -> Iterator[Version]:
        """The versions with a key of `_keys`, in order; only those of `subject` if it is given. May pause."""
        identities = self._index.get(key, [])
        identity: _Key = (subject or "",)
        while True:
            # The list may change during a pause, so the next entry is searched and not counted.
            at = bisect_right(identities, identity)
            if at == len(identities):
                return
            identity = identities[at]
            if subject is not None and identity[0] != subject:
                return
            yield self.version(*identity, deleted=True)
            pause()

    def note_reading(self, version: Version, reading: Reading) -> Reading:
        """Remember and return the reading. It is dropped if the version was replaced while it was parsed."""
        current = self.get(version.subject, version.number, deleted=True)
        if current is not None and current.schema == version.schema:
            self.spellings.put(version.subject, version.number, reading)
        return reading

    def referrers(self, target: Version, *, deleted: bool = False) -> Iterator[Version]:
        """The versions that refer directly to `target`. `deleted` includes soft-deleted versions. May pause."""
        found = self.indexed("reference", target.subject, target.number)
        return (each for each in found if deleted or not each.deleted)

    def associated(self, value: str, field: str = "subject") -> list[Json]:
        """The associations whose `field` has this value. The field may also be resourceId or resourceName."""
        return [self._associations[identity] for identity in self._index.get((field, value), ())]

    def config(self, subject: str) -> Json:
        """The effective config: each key comes from the narrowest scope that sets it."""
        merged: Json = {"compatibilityLevel": "BACKWARD"}
        for scope in _scopes(subject):
            merged |= self.configs.get(scope, {})
        return merged

    def mode(self, subject: str) -> str:
        """The effective mode: that of the narrowest scope, unless a wider one overrides it."""
        mode = "READWRITE"
        for scope in _scopes(subject):
            if scope in self.modes:
                mode = self.modes[scope]["mode"]
            if mode == "READONLY_OVERRIDE":
                break
        return mode

    def check_writable(self, subject: str) -> None:
        if self.mode(subject).startswith("READONLY"):
            scope = f"Subject {subject}" if subject else "The registry"
            raise RegistryError(Code.NOT_PERMITTED, f"{scope} is in read-only mode")

    def _put(self, subject: str, number: int, new: Version | None) -> None:
        """Store, replace or, with None, remove a version. May pause, but only before it changes anything."""
        stored = self._stored[_span(self._stored, subject, first=number, end=number + 1)]
        old = stored[0] if stored else None
        if old and new and old.has_old_key:
            new = replace(new, has_old_key=True)
        self._reindex((subject, number), _keys(old), _keys(new))
        if old and not (new and new.schema == old.schema):
            self.spellings.forget(subject, number)

        rows = [] if new is None else [new]
        active_rows = [each for each in rows if not each.deleted]
        self._stored[_span(self._stored, subject, first=number, end=number + 1)] = rows
        self._active[_span(self._active, subject, first=number, end=number + 1)] = active_rows
        if new is not None:
            self._note_id(context_of(subject), new.id)

    def _soft_delete(self, subject: str, *, end: int) -> None:
        """Hide the subject's versions below the number `end`. May pause, but only before it changes anything."""
        versions = self._stored[_span(self._stored, subject, end=end)]
        hidden = [replace(each, deleted=True) for each in sliced(versions)]
        self._stored[_span(self._stored, subject, end=end)] = hidden
        del self._active[_span(self._active, subject, end=end)]

    def _put_association(self, key: Json, new: Json | None) -> None:
        identity = tuple(key[name] for name in ASSOCIATION_KEY)
        old = self._associations.get(identity)
        self._reindex(identity, _association_keys(old), _association_keys(new))
        _set(self._associations, identity, new)

    def _reindex(self, identity: _Key, old: set[_Key], new: set[_Key]) -> None:
        """Move a version or an association from its old keys in the index to its new ones."""
        for key in old - new:
            identities = self._index[key]
            del identities[bisect_left(identities, identity)]
            if not identities:
                del self._index[key]
        for key in new - old:
            insort(self._index.setdefault(key, []), identity)

    def _note_id(self, context: str, schema_id: int) -> None:
        self.last_ids[context] = max(self.last_ids.get(context, 0), schema_id)


def _keys(version: Version | None) -> set[_Key]:
    """The keys under which `State.indexed` finds a version. May pause."""
    if version is None:
        return set()
    context = context_of(version.subject)
    schema = version.schema
    keys: set[_Key] = {
        ("id", context, str(version.id)),
        ("guid", version.guid),
        # An equal schema in the context gets the same id.
        ("content", context, schema.guid),
        # A lookup ignores the version property.
        ("alike", version.subject, unnumbered(schema).guid),
    }
    if context:
        keys.add(("id in any context", version.subject.removeprefix(context), str(version.id)))
    keys.update(("reference", qualified(each.subject, context), each.version) for each in sliced(schema.references))
    return keys


def _association_keys(association: Json | None) -> set[_Key]:
    if not association:
        return set()
    return {(field, association[field]) for field in ("subject", "resourceId", "resourceName")}


def _span(rows: list[Version], subject: str, *, first: int = -NUMBERS_END, end: int = NUMBERS_END) -> slice:
    """Where the subject's versions from the number `first` to below `end` are, or would be, in an ordered list."""
    start = bisect_left(rows, (subject, first), key=_IDENTITY)
    stop = bisect_left(rows, (subject, end), key=_IDENTITY)
    return slice(start, stop)


def _scopes(subject: str) -> tuple[str, ...]:
    """The scopes whose settings apply to a subject, from the widest to the narrowest."""
    return ALL_CONTEXTS, context_of(subject), subject


def _set(table: dict[Any, Json], key: object, value: Json | None) -> None:
    if value is None:
        table.pop(key, None)
    else:
        table[key] = value
