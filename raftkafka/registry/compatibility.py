"""Compatibility levels: which versions a new schema is compared with, and in which direction. Layer 4."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from raftkafka.registry.resolution import parsed
from raftkafka.registry.state import State
from raftkafka.registry.values import Schema, Version
from raftkafka.schemas.errors import InvalidSchemaError
from raftkafka.schemas.formats import Problem

LEVELS: Final = ("NONE", "BACKWARD", "FORWARD", "FULL", "BACKWARD_TRANSITIVE", "FORWARD_TRANSITIVE", "FULL_TRANSITIVE")


def violations(state: State, subject: str, schema: Schema, earlier: Sequence[Version]) -> list[str]:
    """Messages about the newest of the `earlier` versions that conflicts with `schema`; empty if none does."""
    config = state.config(subject)
    level = config["compatibilityLevel"]
    if group := config.get("compatibilityGroup"):
        earlier = [each for each in earlier if each.schema.properties.get(group) == schema.properties.get(group)]
    for old in reversed(earlier if level.endswith("_TRANSITIVE") else earlier[-1:]):
        directions = []
        if level.startswith(("BACKWARD", "FULL")):
            directions.append((schema, old.schema, "The new schema cannot read data of the old schema"))
        if level.startswith(("FORWARD", "FULL")):
            directions.append((old.schema, schema, "The old schema cannot read data of the new schema"))
        messages = [
            f"{{errorType:'{problem.type}', description:'{summary} at {problem.path}', additionalInfo:'{problem.detail}'}}"
            for reader, writer, summary in directions
            for problem in _problems(state, subject, reader, writer)
        ]
        if messages:
            return [
                *messages,
                f"{{oldSchemaVersion: {old.number}}}",
                f"{{oldSchema: '{old.schema.text}'}}",
                f"{{compatibility: '{level}'}}",
            ]
    return []


def _problems(state: State, subject: str, reader: Schema, writer: Schema) -> list[Problem]:
    if reader.type != writer.type:
        return [Problem("SCHEMA_TYPE_CHANGED", "/", f"reader: {reader.type}, writer: {writer.type}")]
    try:
        return parsed(state, subject, reader).problems_reading(parsed(state, subject, writer))
    except RecursionError:
        raise InvalidSchemaError("it is nested too deeply to compare") from None
