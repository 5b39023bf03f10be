"""What the sandbox runs for `schemas.parser`. Layer 4."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from raftkafka.schemas.formats import Parsed, Problem, parse


def parsed(source: Sequence[Any]) -> Parsed:
    """`source` has the fields of a `Source`."""
    schema_type, text, imports = source
    return parse(schema_type, text, tuple(map(tuple, imports)))


def text(source: Sequence[Any], normalize: bool) -> str:
    return parsed(source).text(normalize=normalize)


def meaning(source: Sequence[Any]) -> str:
    return parsed(source).meaning()


def earlier_texts(source: Sequence[Any], normalize: bool) -> tuple[str, ...]:
    return parsed(source).earlier_texts(normalize=normalize)


def check_new(source: Sequence[Any], defaults: bool, *earlier: Sequence[Any]) -> None:
    if earlier:
        parsed(source).check_new(defaults=defaults, earlier=[parsed(each) for each in earlier])
    else:
        parsed(source).check_new(defaults=defaults)


def formatted(source: Sequence[Any], form: str) -> str | None:
    return parsed(source).formatted(form)


def problems(reader: Sequence[Any], writer: Sequence[Any]) -> list[Problem]:
    return parsed(reader).problems_reading(parsed(writer))
