"""Resolves the references of a schema, and asks the parser about it. Layer 4."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import pause, sliced
from raftkafka.registry.call import Call
from raftkafka.registry.state import State
from raftkafka.registry.values import LATEST, Reference, Schema, Version, context_of, qualified
from raftkafka.schemas.errors import InvalidSchemaError, LimitError
from raftkafka.schemas.limits import IMPORTS_MAX
from raftkafka.schemas.parser import Source


def source(state: State, subject: str, schema: Schema, *, shown_to: Call | None = None) -> Source:
    """Each name is followed once, so circles end. `shown_to` needs the right to read all that is referred to."""
    imports: list[tuple[str, str]] = []
    seen: set[str] = set()
    path = [(subject, iter(schema.references), ("", ""))]
    while path:
        pause()
        owner, references, _ = path[-1]
        if (reference := next(references, None)) is None:
            imports.append(path.pop()[2])
        elif reference.name not in seen:
            seen.add(reference.name)
            if shown_to is not None:
                shown_to.require(qualified(reference.subject, context_of(owner)), AclOperation.READ)
            found = target(state, owner, reference, deleted=True)
            if len(seen) > IMPORTS_MAX:
                raise LimitError(f"it has more than {IMPORTS_MAX} direct and indirect references")
            path.append((found.subject, iter(found.schema.references), (reference.name, found.schema.text)))
    return Source(schema.type, schema.text, tuple(imports[:-1]))


def pinned(state: State, subject: str, schema: Schema) -> Schema:
    """The schema with a version number in every reference."""
    references = tuple(
        replace(each, version=target(state, subject, each, deleted=False).number) if each.version == LATEST else each
        for each in sliced(schema.references)
    )
    return replace(schema, references=references)


async def canonical(state: State, call: Call, subject: str, schema: Schema, *, normalize: bool) -> Schema:
    """The schema as it is stored: pinned, and in its format's canonical text."""
    schema = pinned(state, subject, schema)
    if normalize:
        schema = replace(schema, references=tuple(sorted(set(schema.references))))
    return replace(schema, text=await call.ask("text", source(state, subject, schema), normalize))


async def spellings(state: State, call: Call, version: Version, *, normalize: bool) -> tuple[int, ...]:
    """The `Schema.spelling` of each canonical form of a stored version; none if it does not parse here.

    Another registry may have written its text, in a different layout or dialect, or beyond this one's limits.
    """
    if normalize not in version.spellings:
        try:
            whole = source(state, version.subject, version.schema)
        except InvalidSchemaError as error:
            # A missing reference is not remembered, because an import may still bring it.
            return version.spellings.setdefault(normalize, ()) if isinstance(error, LimitError) else ()
        found = []
        with suppress(InvalidSchemaError):
            stored = await canonical(state, call, version.subject, version.schema, normalize=normalize)
            found.append(stored.spelling)
            # Generated Avro classes carry their schema with the referenced types inlined.
            whole = whole._replace(text=stored.text)
            if whole.imports and (text := await call.ask("formatted", whole, "resolved")):
                found.append(replace(stored, text=text, references=()).spelling)
        version.spellings[normalize] = tuple(found)
    return version.spellings[normalize]


async def check_new(state: State, call: Call, subject: str, schema: Schema) -> None:
    """Apply `validateNewSchemas`. If it is not set, names are checked and defaults are not."""
    wanted = state.config(subject).get("validateNewSchemas")
    if wanted is not False:
        await call.ask("check_new", source(state, subject, schema), wanted is True)


def target(state: State, owner: str, reference: Reference, *, deleted: bool) -> Version:
    if found := state.get(qualified(reference.subject, context_of(owner)), reference.version, deleted=deleted):
        return found
    raise InvalidSchemaError(
        f"reference '{reference.name:.1000}' needs version {reference.version} of subject '{reference.subject}', which does not exist"
    )
