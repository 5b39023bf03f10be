"""Resolves the references of a schema and parses it. Layer 4."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.registry.state import State
from raftkafka.registry.values import LATEST, Reference, Schema, Version, context_of, qualified
from raftkafka.schemas import formats
from raftkafka.schemas.errors import InvalidSchemaError, RegistryError


def parsed(state: State, subject: str, schema: Schema) -> formats.Parsed:
    imports: dict[str, str] = {}
    seen: set[str] = set()

    def collect(owner: str, references: tuple[Reference, ...]) -> None:
        for reference in references:
            if reference.name not in seen:
                seen.add(reference.name)
                target = _target(state, owner, reference, deleted=True)
                collect(target.subject, target.schema.references)
                imports[reference.name] = target.schema.text

    collect(subject, schema.references)
    return formats.parse(schema.type, schema.text, tuple(imports.items()))


def canonical(state: State, subject: str, schema: Schema, *, normalize: bool) -> Schema:
    """The schema as it is stored: in its format's canonical text, with a version number in every reference."""
    references = [
        replace(each, version=_target(state, subject, each, deleted=False).number) if each.version == LATEST else each
        for each in schema.references
    ]
    schema = replace(schema, references=tuple(sorted(set(references)) if normalize else references))
    return replace(schema, text=parsed(state, subject, schema).text(normalize=normalize))


def check_new(state: State, subject: str, schema: Schema) -> None:
    """Apply `validateNewSchemas`. If it is not set, names are checked and defaults are not."""
    wanted = state.config(subject).get("validateNewSchemas")
    if wanted is not False:
        parsed(state, subject, schema).check_new(defaults=wanted is True)


def check_references_active(state: State, subject: str, schema: Schema) -> None:
    """A new version must not refer to a soft-deleted one."""
    for reference in schema.references:
        _target(state, subject, reference, deleted=False)


def _target(state: State, owner: str, reference: Reference, *, deleted: bool) -> Version:
    try:
        return state.version(qualified(reference.subject, context_of(owner)), reference.version, deleted=deleted)
    except RegistryError:
        raise InvalidSchemaError(
            f"reference '{reference.name}' needs version {reference.version} of subject '{reference.subject}', which does not exist"
        ) from None
