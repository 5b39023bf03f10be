"""Compatibility levels: which versions a new schema is compared with, and in which direction."""

from __future__ import annotations

from typing import Final

from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import sliced
from raftkafka.schemas.formats import Problem
from raftkafka.services.registry.call import Call
from raftkafka.services.registry.resolution import reading, source
from raftkafka.services.registry.state import State
from raftkafka.services.registry.values import Schema, Version

LEVELS: Final = ("NONE", "BACKWARD", "FORWARD", "FULL", "BACKWARD_TRANSITIVE", "FORWARD_TRANSITIVE", "FULL_TRANSITIVE")


async def violations(
    state: State, call: Call, subject: str, schema: Schema, only: list[Version] | None = None
) -> list[str]:
    """Messages about the newest version, of `only` if given, that conflicts with `schema`; empty if none does."""
    config = state.config(subject)
    level = config["compatibilityLevel"]
    if level == "NONE":
        return []
    is_transitive = level.endswith("_TRANSITIVE")
    # The name of a property. Only versions with the same value of it are compared.
    group = config.get("compatibilityGroup")

    if only is not None:
        earlier = only
    elif group or is_transitive:
        earlier = state.versions(subject)
    else:
        earlier = state.versions(subject, last=1)

    for old in sliced(reversed(earlier)):
        if group and old.schema.properties.get(group) != schema.properties.get(group):
            continue
        messages = await _conflicts(state, call, subject, schema, old=old, level=level)
        if messages or not is_transitive:
            return messages
    return []


async def _conflicts(state: State, call: Call, subject: str, schema: Schema, *, old: Version, level: str) -> list[str]:
    """Compare `schema` with one version. The messages have the layout of Confluent's, which clients show."""
    if old.schema.type == schema.type and (fault := (await reading(state, call, old)).fault):
        return [_unreadable(call, old, fault)]

    messages = []
    if level.startswith(("BACKWARD", "FULL")):
        problems = await _problems(state, call, subject, reader=schema, writer=old.schema)
        messages += _described(problems, "The new schema cannot read data of the old schema")
    if level.startswith(("FORWARD", "FULL")):
        problems = await _problems(state, call, subject, reader=old.schema, writer=schema)
        messages += _described(problems, "The old schema cannot read data of the new schema")
    if not messages:
        return []

    messages.append(f"{{oldSchemaVersion: {old.number}}}")
    if call.rights.may(AclOperation.READ, subject):
        messages.append(f"{{oldSchema: '{old.schema.text}'}}")
    messages.append(f"{{compatibility: '{level}'}}")
    return messages


def _unreadable(call: Call, old: Version, fault: str) -> str:
    description = (
        f"Version {old.number} is invalid here or beyond a limit, so no schema can be compared with it. "
        "To register this one unchecked, set the compatibility level of the subject to NONE"
    )
    message = f"errorType:'OLD_SCHEMA_INVALID', description:'{description}'"
    # The fault may quote the stored text. That of a schema with references may also quote other subjects.
    if call.rights.may(AclOperation.READ, old.subject) and not old.schema.references:
        message += f", additionalInfo:'{fault}'"
    return f"{{{message}}}"


def _described(problems: list[Problem], summary: str) -> list[str]:
    return [
        f"{{errorType:'{each.type}', description:'{summary} at {each.path}', additionalInfo:'{each.detail}'}}"
        for each in sliced(problems)
    ]


async def _problems(state: State, call: Call, subject: str, *, reader: Schema, writer: Schema) -> list[Problem]:
    """Why `reader` cannot read what was written with `writer`."""
    if reader.type != writer.type:
        return [Problem("SCHEMA_TYPE_CHANGED", "/", f"reader: {reader.type}, writer: {writer.type}")]
    found = await call.ask("problems", source(state, subject, reader), source(state, subject, writer))
    return [Problem(*each) for each in sliced(found)]
