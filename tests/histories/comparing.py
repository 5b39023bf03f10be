"""Finds the first difference between two brokers' answers that is not on the list of known differences."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from tests.histories.client import Answer
from tests.histories.difference import Difference
from tests.histories.known import KNOWN, Known
from tests.histories.step import Step
from tests.histories.verdicts import refusals


def _differences(history: list[Step], ours: list[Answer], kafkas: list[Answer]) -> Iterator[Difference]:
    for at, (one, other) in enumerate(zip(ours, kafkas, strict=True)):
        keys = [key for key in other | one if one.get(key) != other.get(key) or key == "failure"]
        # An error explains the other differences of its step.
        for key in sorted(keys, key=lambda key: (key != "failure", not key.endswith("error"))):
            yield Difference(
                history=history[: at + 1], key=key, our_answers=ours[: at + 1], kafkas_answers=kafkas[: at + 1]
            )


def _known(found: Difference) -> Known | None:
    """Only an entry about rights can explain a step in which the brokers refuse different things."""
    is_about_rights = refusals(found.our_answers[-1]) != refusals(found.kafkas_answers[-1])
    entries = [each for each in KNOWN if each.matches and (each.is_about_rights or not is_about_rights)]
    return next((each for each in entries if each.matches(found)), None)


def first_difference(
    history: list[Step], ours: list[Answer], kafkas: list[Answer], tally: Counter[str] | None = None
) -> Difference | None:
    """`tally` counts the known differences."""
    for difference in _differences(history, ours, kafkas):
        if difference.key == "failure":
            return difference
        known = _known(difference)
        if known is None:
            return difference
        if tally is not None:
            tally[known.area] += 1
        if known.diverges(difference) if callable(known.diverges) else known.diverges:
            break
    return None
