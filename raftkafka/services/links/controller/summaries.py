"""Keeps what a link says about many topics or groups short. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from raftkafka.model.listing import some
from raftkafka.model.slices import sliced

NAMES_SHOWN: Final = 10
NAME_CHARS: Final = 100
"""The source chooses the names of groups, which can be very long."""
NOTES_MAX: Final = 20


def first(lines: Sequence[str], limit: int, noun: str, about: str = "") -> list[str]:
    """At most `limit` lines, and a line that counts the others, as in "and 3 more problems with the topics"."""
    others = len(lines) - limit
    if others <= 0:
        return list(lines)
    return [*lines[:limit], f"and {others} more {_inflected(noun, others)}{about}"]


def named(noun: str, names: Collection[str], *, name_chars: int | None = NAME_CHARS) -> str:
    """A noun with the first names in alphabetical order, as in "groups 'a', 'b' and 7 more"."""
    quoted = [repr(name[:name_chars]) for name in sorted(names)]
    return f"{_inflected(noun, len(names))} {some(quoted, NAMES_SHOWN)}"


def by_sentence(sentences_by_topic: Mapping[str, Sequence[str]], only: Collection[str] | None = None) -> list[str]:
    """One line for each sentence, with the topics that have it. `only` limits the topics. May pause."""
    topics_by_sentence: dict[str, list[str]] = {}
    for name, sentences in sliced(list(sentences_by_topic.items())):
        if only is not None and name not in only:
            continue
        for sentence in sentences:
            topics_by_sentence.setdefault(sentence, []).append(name)
    lines = [
        f"{named('topic', names, name_chars=None)}: {sentence}"
        for sentence, names in sliced(topics_by_sentence.items())
    ]
    return first(lines, NOTES_MAX, "note")


def _inflected(noun: str, count: int) -> str:
    if count > 1:
        return f"{noun}s"
    return noun
