"""Resolves the references of a schema, and asks the parser about it."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import pause, sliced
from raftkafka.schemas.errors import InvalidSchemaError, LimitError
from raftkafka.schemas.formats import Origin
from raftkafka.schemas.limits import IMPORTS_MAX
from raftkafka.schemas.parser import Source
from raftkafka.services.registry.call import Call
from raftkafka.services.registry.spellings import Reading
from raftkafka.services.registry.state import State
from raftkafka.services.registry.values import LATEST, Reference, Schema, Version, context_of, qualified


class _Visit(NamedTuple):
    """A schema whose references `source` is following."""

    subject: str
    name: str
    """The name under which the previous schema refers to this one."""
    text: str
    references: Iterator[Reference]
    """Those that have not been followed yet."""


def source(state: State, subject: str, schema: Schema, *, shown_to: Call | None = None) -> Source:
    """The schema with the texts of all that it refers to, each after its own references. May pause.

    Each name is followed once, so circles end. `shown_to` must be allowed to read every subject on the way.
    """
    imports: list[tuple[str, str]] = []
    seen: set[str] = set()
    path = [_Visit(subject=subject, name="", text=schema.text, references=iter(schema.references))]
    while path:
        pause()
        visit = path[-1]
        reference = next(visit.references, None)
        if reference is None:
            path.pop()
            if path:  # The schema itself is no import.
                imports.append((visit.name, visit.text))
            continue
        if reference.name in seen:
            continue

        seen.add(reference.name)
        if shown_to is not None:
            shown_to.require(qualified(reference.subject, context_of(visit.subject)), AclOperation.READ)
        found = target(state, visit.subject, reference, deleted=True)
        if len(seen) > IMPORTS_MAX:
            raise LimitError(f"it has more than {IMPORTS_MAX} direct and indirect references")
        references = iter(found.schema.references)
        path.append(_Visit(subject=found.subject, name=reference.name, text=found.schema.text, references=references))
    return Source(type=schema.type, text=schema.text, imports=tuple(imports))


def pinned(state: State, subject: str, schema: Schema) -> Schema:
    """The schema with a version number in every reference, also in one to the latest version."""
    references = []
    for each in sliced(schema.references):
        if each.version == LATEST:
            latest = target(state, subject, each, deleted=False)
            references.append(replace(each, version=latest.number))
        else:
            references.append(each)
    return replace(schema, references=tuple(references))


async def canonical(state: State, call: Call, subject: str, schema: Schema, *, normalize: bool) -> Schema:
    """The schema as it is stored: pinned, and in its format's canonical text."""
    schema = pinned(state, subject, schema)
    if normalize:
        schema = replace(schema, references=tuple(sorted(set(schema.references))))
    text = await call.ask("text", source(state, subject, schema), normalize)
    return replace(schema, text=text)


async def keys_of(state: State, call: Call, subject: str, schema: Schema, *, normalize: bool) -> list[int]:
    """The hashes that a pinned schema shares with its other spellings, the strictest first. Empty if it does not parse."""
    references = _reference_set(subject, schema)
    try:
        digests = await call.ask("spellings", source(state, subject, schema), normalize)
    except InvalidSchemaError:
        return []
    return [hash((schema.type, kind, digest, references)) for kind, digest in digests]


async def earlier_keys(state: State, call: Call, subject: str, schema: Schema, *, normalize: bool) -> list[int]:
    """The hashes by which release 0.4.0 has compared a pinned Protobuf schema. Empty if its text was today's."""
    if schema.type != "PROTOBUF":
        return []
    references = _reference_set(subject, schema)
    try:
        texts = await call.ask("earlier_texts", source(state, subject, schema), normalize)
    except InvalidSchemaError:
        return []
    return [hash(("earlier", normalize, each, references)) for each in texts]


async def origin(state: State, call: Call, version: Version) -> Origin:
    """Which releases can have stored the version's text. Only Protobuf tells them apart."""
    if version.schema.type != "PROTOBUF":
        return "any"
    with suppress(InvalidSchemaError):
        found: Origin = await call.ask("origin", source(state, version.subject, version.schema))
        return found
    return "other"


def _reference_set(subject: str, schema: Schema) -> frozenset[tuple[str, str, int]]:
    """The references, apart from their order and from how they name their context."""
    context = context_of(subject)
    return frozenset((each.name, qualified(each.subject, context), each.version) for each in sliced(schema.references))


async def reading(state: State, call: Call, version: Version) -> Reading:
    """Parse a stored version, unless that has been done.

    Another registry may have written its text, in a different layout or dialect, or beyond this one's limits.
    """
    known = state.spellings.get(version.subject, version.number)
    if known is not None:
        return known
    try:
        schema = pinned(state, version.subject, version.schema)
        whole = source(state, version.subject, schema)
    except LimitError as error:
        return state.note_reading(version, Reading(fault=str(error)))
    except InvalidSchemaError as error:
        return Reading(fault=str(error))  # A missing reference is not remembered, because an import may still bring it.
    try:
        await call.ask("text", whole, False)
    except InvalidSchemaError as error:
        return state.note_reading(version, Reading(fault=str(error)))

    keys = await keys_of(state, call, version.subject, schema, normalize=True)
    earlier = await earlier_keys(state, call, version.subject, schema, normalize=False)
    # These keys ignore how a sender counts messages, so only a text that 0.4.0 can have stored gets them.
    if earlier and await origin(state, call, version) != "other":
        keys += earlier + await earlier_keys(state, call, version.subject, schema, normalize=True)
    if whole.imports:
        # Generated Avro classes carry their schema with the referenced types inlined.
        with suppress(InvalidSchemaError):
            if text := await call.ask("formatted", whole, "resolved"):
                inlined = replace(schema, text=text, references=())
                keys += await keys_of(state, call, version.subject, inlined, normalize=True)
    return state.note_reading(version, Reading(keys=tuple(keys)))


async def check_new(state: State, call: Call, subject: str, schema: Schema) -> None:
    """Apply `validateNewSchemas`. If it is not set, names are checked and defaults are not.

    An invalid Avro name passes if the subject's latest version or a reference already has it. `false` allows any namespace,
    such as the `db-main.shop` that a connector derives from a server's name, and `true` ignores the latest version.
    Captured and imported schemas are not checked. `normalize` checks the defaults too.
    """
    wanted = state.config(subject).get("validateNewSchemas")
    if wanted is False:
        return
    earlier = []
    latest = state.get(subject, LATEST)
    if latest and latest.schema.type == schema.type and (await reading(state, call, latest)).fault is None:
        earlier.append(source(state, subject, latest.schema))
    await call.ask("check_new", source(state, subject, schema), wanted is True, *earlier)


def target(state: State, owner: str, reference: Reference, *, deleted: bool) -> Version:
    """The version that a schema of the subject `owner` refers to. Raises InvalidSchemaError."""
    subject = qualified(reference.subject, context_of(owner))
    found = state.get(subject, reference.version, deleted=deleted)
    if found is None:
        needed = f"version {reference.version} of subject '{reference.subject}'"
        raise InvalidSchemaError(f"reference '{reference.name:.1000}' needs {needed}, which does not exist")
    return found
