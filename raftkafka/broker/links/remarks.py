"""Keeps what a link says about many topics short. Layer 3, pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from raftkafka.model.slices import sliced

NAMES_SHOWN: Final = 10
NOTES_MAX: Final = 20


def first(lines: Sequence[str], limit: int, noun: str, about: str = "") -> list[str]:
    """At most `limit` lines, and one that counts the others."""
    more = len(lines) - limit
    return [*lines[:limit], f"and {more} more {noun}{'s' * (more > 1)}{about}"] if more > 0 else list(lines)


def by_sentence(remarks: Mapping[str, Sequence[str]], only: Collection[str] | None = None) -> list[str]:
    """One note for each sentence, with the topics that have it. `remarks` are by topic. May pause."""
    topics: dict[str, list[str]] = {}
    for name, sentences in sliced(list(remarks.items())):
        for sentence in sentences if only is None or name in only else ():
            topics.setdefault(sentence, []).append(name)
    return first([f"{_listed(names)}: {sentence}" for sentence, names in sliced(topics.items())], NOTES_MAX, "note")


def _listed(names: list[str]) -> str:
    more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return f"topic{'s' * (len(names) > 1)} {', '.join(map(repr, sorted(names)[:NAMES_SHOWN]))}{more}"
