"""Compatibility levels: which versions a new schema is compared with, and in which direction. Layer 4."""

from __future__ import annotations

from typing import Final

from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import sliced
from raftkafka.registry.call import Call
from raftkafka.registry.resolution import source, spellings
from raftkafka.registry.state import State
from raftkafka.registry.values import Schema, Version
from raftkafka.schemas.formats import Problem

LEVELS: Final = ("NONE", "BACKWARD", "FORWARD", "FULL", "BACKWARD_TRANSITIVE", "FORWARD_TRANSITIVE", "FULL_TRANSITIVE")


async def violations(
    state: State, call: Call, subject: str, schema: Schema, only: list[Version] | None = None
) -> list[str]:
    """Messages about the newest version, of `only` if given, that conflicts with `schema`; empty if none does."""
    config = state.config(subject)
    level, group = config["compatibilityLevel"], config.get("compatibilityGroup")
    if level == "NONE":
        return []
    is_transitive, earlier = level.endswith("_TRANSITIVE"), only
    if earlier is None:
        earlier = state.versions(subject) if group or is_transitive else state.versions(subject, last=1)
    for old in sliced(reversed(earlier)):
        if group and old.schema.properties.get(group) != schema.properties.get(group):
            continue
        if old.schema.type == schema.type and not await spellings(state, call, old, normalize=False):
            advice = "is invalid here or beyond a limit; delete it, or set the compatibility level to NONE"
            return [f"{{errorType:'OLD_SCHEMA_INVALID', description:'Version {old.number} {advice}'}}"]
        directions = []
        if level.startswith(("BACKWARD", "FULL")):
            directions.append((schema, old.schema, "The new schema cannot read data of the old schema"))
        if level.startswith(("FORWARD", "FULL")):
            directions.append((old.schema, schema, "The old schema cannot read data of the new schema"))
        messages = [
            f"{{errorType:'{problem.type}', description:'{summary} at {problem.path}', additionalInfo:'{problem.detail}'}}"
            for reader, writer, summary in directions
            for problem in sliced(await _problems(state, call, subject, reader, writer))
        ]
        if messages:
            return [
                *messages,
                f"{{oldSchemaVersion: {old.number}}}",
                *([f"{{oldSchema: '{old.schema.text}'}}"] if call.rights.may(AclOperation.READ, subject) else ()),
                f"{{compatibility: '{level}'}}",
            ]
        if not is_transitive:
            break
    return []


async def _problems(state: State, call: Call, subject: str, reader: Schema, writer: Schema) -> list[Problem]:
    if reader.type != writer.type:
        return [Problem("SCHEMA_TYPE_CHANGED", "/", f"reader: {reader.type}, writer: {writer.type}")]
    found = await call.ask("problems", source(state, subject, reader), source(state, subject, writer))
    return [Problem(*each) for each in sliced(found)]
