"""The content of the registry, with its indexes. It changes only by applying records of `_schemas`. Layer 4.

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
from raftkafka.registry.contracts import unnumbered
from raftkafka.registry.records import ASSOCIATION_KEY, Record, version_in
from raftkafka.registry.values import ALL_CONTEXTS, LATEST, NUMBERS_END, Version, context_of, qualified
from raftkafka.schemas.documents import Json
from raftkafka.schemas.errors import Code, RegistryError

_Key = tuple[Any, ...]
_PLACE: Final = attrgetter("subject", "number")


class State:
    """In `configs` and `modes`, the empty subject holds the global setting."""

    def __init__(self) -> None:
        self.configs: dict[str, Json] = {}
        self.modes: dict[str, Json] = {}
        self.contexts: dict[str, Json] = {}
        self.last_ids: dict[str, int] = {}
        """By context. Deletion does not lower them, because clients cache schemas by id."""
        self.link: str | None = None
        """The link that mirrors `_schemas`, and so makes the registry read-only."""
        self.applied = 0
        self._stored: list[Version] = []
        """Ordered by subject and number, like `_active`, which lacks the soft-deleted versions."""
        self._active: list[Version] = []
        self._associations: dict[_Key, Json] = {}
        self._index: dict[_Key, list[_Key]] = {}
        """For each key of `_keys`, the ordered places of its versions; likewise for associations."""

    def apply(self, record: Record) -> None:
        """May pause. Raises ValueError."""
        key, value = record
        subject = key.get("subject") or ""
        match key["keytype"]:
            case "SCHEMA":
                self._put(subject, key["version"], None if value is None else version_in(key, value))
            case "NOOP" if value is not None and "lastIdOf" in key:
                self._note_id(key["lastIdOf"], value["id"])
            case "DELETE_SUBJECT" if value is not None:
                end = value["version"] + 1
                hidden = [
                    replace(each, deleted=True) for each in sliced(self._stored[_span(self._stored, subject, end)])
                ]
                self._stored[_span(self._stored, subject, end)] = hidden
                del self._active[_span(self._active, subject, end)]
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
                place = tuple(key[name] for name in ASSOCIATION_KEY)
                self._reindex(place, _association_keys(self._associations.get(place)), _association_keys(value))
                _set(self._associations, place, value)
        self.applied += 1

    def starting_with(self, prefix: str) -> list[Version]:
        """Ordered by subject and number, soft-deleted versions included."""
        first, end = (
            search(self._stored, prefix, key=lambda each: each.subject[: len(prefix)])
            for search in (bisect_left, bisect_right)
        )
        return self._stored[first:end]

    def in_scope(self, scope: str) -> list[Version]:
        """All versions of a subject or of a context. May pause."""
        return [each for each in sliced(self.starting_with(scope)) if scope in (each.subject, context_of(each.subject))]

    def versions(self, subject: str, *, deleted: bool = False, last: int = NUMBERS_END) -> list[Version]:
        """The `last` versions, oldest first. `deleted` includes soft-deleted versions."""
        rows = self._stored if deleted else self._active
        span = _span(rows, subject)
        return rows[max(span.start, span.stop - last) : span.stop]

    def existing(self, subject: str, *, deleted: bool = False, last: int = NUMBERS_END) -> list[Version]:
        """Like `versions`, but a subject without versions is an error."""
        if found := self.versions(subject, deleted=deleted, last=last):
            return found
        raise RegistryError(Code.SUBJECT_NOT_FOUND, f"Subject '{subject}' not found.")

    def get(self, subject: str, number: int, *, deleted: bool = False) -> Version | None:
        rows = self._stored if deleted else self._active
        if number == LATEST:
            return next(iter(self.versions(subject, deleted=deleted, last=1)), None)
        at = bisect_left(rows, (subject, number), key=_PLACE)
        return rows[at] if at < len(rows) and _PLACE(rows[at]) == (subject, number) else None

    def version(self, subject: str, number: int, *, deleted: bool = False) -> Version:
        if found := self.get(subject, number, deleted=deleted):
            return found
        self.existing(subject, deleted=deleted, last=1)
        raise RegistryError(Code.VERSION_NOT_FOUND, f"Version {number} not found.")

    def indexed(self, *key: object, subject: str | None = None) -> Iterator[Version]:
        """The versions with a key of `_keys`, in order; only those of `subject` if it is given. May pause."""
        places = self._index.get(key, [])
        place: _Key = (subject or "",)
        while (at := bisect_right(places, place)) < len(places) and subject in (None, (place := places[at])[0]):
            yield self.version(*place, deleted=True)
            pause()

    def referrers(self, target: Version, *, deleted: bool = False) -> Iterator[Version]:
        return (each for each in self.indexed("reference", *_PLACE(target)) if deleted or not each.deleted)

    def associated(self, value: str, field: str = "subject") -> list[Json]:
        """`field` may also be resourceId or resourceName."""
        return [self._associations[place] for place in self._index.get((field, value), ())]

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

    def _put(self, subject: str, number: int, new: Version | None) -> None:
        old = next(iter(self._stored[_span(self._stored, subject, number + 1, number)]), None)
        if old and new and old.has_old_key:
            new = replace(new, has_old_key=True)
        self._reindex((subject, number), _keys(old), _keys(new))
        self._stored[_span(self._stored, subject, number + 1, number)] = [new] if new else []
        self._active[_span(self._active, subject, number + 1, number)] = [new] if new and not new.deleted else []
        if new:
            self._note_id(context_of(subject), new.id)

    def _reindex(self, place: _Key, old: set[_Key], new: set[_Key]) -> None:
        for key in old - new:
            places = self._index[key]
            del places[bisect_left(places, place)]
            if not places:
                del self._index[key]
        for key in new - old:
            insort(self._index.setdefault(key, []), place)

    def _note_id(self, context: str, schema_id: int) -> None:
        self.last_ids[context] = max(self.last_ids.get(context, 0), schema_id)


def _keys(version: Version | None) -> set[_Key]:
    """May pause."""
    if version is None:
        return set()
    context, schema = context_of(version.subject), version.schema
    return {
        ("id", context, str(version.id)),
        ("guid", version.guid),
        ("content", context, schema.guid),
        ("alike", version.subject, unnumbered(schema).guid),
        *([("id in any context", version.subject.removeprefix(context), str(version.id))] if context else ()),
        *(("reference", qualified(each.subject, context), each.version) for each in sliced(schema.references)),
    }


def _association_keys(association: Json | None) -> set[_Key]:
    return {(field, association[field]) for field in ("subject", "resourceId", "resourceName") if association}


def _span(rows: list[Version], subject: str, end: int = NUMBERS_END, first: int = -NUMBERS_END) -> slice:
    return slice(bisect_left(rows, (subject, first), key=_PLACE), bisect_left(rows, (subject, end), key=_PLACE))


def _scopes(subject: str) -> tuple[str, ...]:
    return ALL_CONTEXTS, context_of(subject), subject


def _set(table: dict[Any, Json], key: object, value: Json | None) -> None:
    if value is None:
        table.pop(key, None)
    else:
        table[key] = value
