"""Judges the failures of one kind of request about groups: is each a note, a problem, or a reason for a promotion to wait?

Layer 3, pure. Invariant: a failure that may pass is never taken for something that the source does not offer, because a
promotion would then go ahead without those offsets. No problem is kept here. The duty enters them into the node's table.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Final, NamedTuple

from raftkafka.broker.links.controller.metadata.unsupported_apis import is_lacking
from raftkafka.broker.links.controller.summaries import named
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced

LASTING_S: Final = 15.0
"""A failure that may pass has lasted if it is this old. Each group counts alone, so a series of short ones never does."""
REFUSED_S: Final = 5.0
"""A promotion waits this long before it believes that a request which has never worked is not offered."""
CAUSES_SHOWN: Final = 5
CAUSE_CHARS: Final = 500

Effect = Callable[[Collection[str]], str]
"""Says what a failure means for some groups."""


class Verdict(NamedTuple):
    """The failures of one round, as sentences for the operator."""

    notes: tuple[str, ...] = ()
    """What the source does not offer."""
    problems: tuple[str, ...] = ()
    waits: tuple[str, ...] = ()
    """What holds up a promotion."""
    losses: tuple[str, ...] = ()
    """What a promotion goes ahead without, and reports beside the notes."""


def joined(*verdicts: Verdict) -> Verdict:
    """One verdict with the sentences of all."""
    return Verdict(
        notes=tuple([each for verdict in verdicts for each in verdict.notes]),
        problems=tuple([each for verdict in verdicts for each in verdict.problems]),
        waits=tuple([each for verdict in verdicts for each in verdict.waits]),
        losses=tuple([each for verdict in verdicts for each in verdict.losses]),
    )


def may_be_lacking(error: ApiError) -> bool:
    """Whether a source that does not offer a request to this user could answer with this error."""
    return is_lacking(error) or error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED


def offsets_stay(groups: Collection[str]) -> str:
    """The usual `Effect`."""
    return f"the offsets of {named('group', groups)} do not follow"


def sentences(effect: Effect, causes: Mapping[str, str]) -> tuple[str, ...]:
    """One for each cause, with the names that it concerns. Their number and length are bounded. May pause."""
    names_by_cause: dict[str, list[str]] = {}
    for name, cause in sliced(causes.items()):
        is_shown = cause in names_by_cause or len(names_by_cause) < CAUSES_SHOWN
        names_by_cause.setdefault(cause if is_shown else "there are further causes", []).append(name)
    return tuple([f"{effect(names)}: {cause[:CAUSE_CHARS]}" for cause, names in names_by_cause.items()])


class FailureJudge:
    """Judges one kind of request by whether it has ever worked, and by how long it has failed for each group."""

    def __init__(self, effect: Effect, *, has_worked: bool = False) -> None:
        self.has_worked = has_worked
        self._effect = effect
        self._failing_since: dict[str, float] = {}

    def judge(self, outcomes: Mapping[str, object], *, began: float, now: float) -> Verdict:
        """Judge a round that `began` then. `outcomes` has an ApiError for each name that has failed. May pause."""
        failures = {name: each for name, each in sliced(outcomes.items()) if isinstance(each, ApiError)}
        if len(failures) < len(outcomes):
            self.has_worked = True
        failing_since = {name: self._failing_since.get(name, began) for name in failures}
        self._failing_since = failing_since

        notes = {}
        problems = {}
        waits = {}
        losses = {}
        for name, error in sliced(failures.items()):
            cause = _cause(name, error)
            lasted_s = now - failing_since[name]
            doubt_s = self._doubt_s(error)
            if doubt_s is not None:
                notes[name] = cause
                if lasted_s < doubt_s:
                    waits[name] = cause
            elif error.code is ErrorCode.GROUP_AUTHORIZATION_FAILED:
                problems[name] = cause
                losses[name] = cause
            else:
                waits[name] = cause
                may_pass = error.code.retriable or is_lacking(error)
                if lasted_s >= LASTING_S or not may_pass:
                    problems[name] = cause
        return Verdict(
            notes=sentences(self._effect, notes),
            problems=sentences(self._effect, problems),
            waits=sentences(self._effect, waits),
            losses=sentences(self._effect, losses),
        )

    def _doubt_s(self, error: ApiError) -> float | None:
        """How long the error must last to mean that the source does not offer the request. None if it never does."""
        if error.code is ErrorCode.UNSUPPORTED_VERSION:
            return LASTING_S if self.has_worked else 0.0
        return REFUSED_S if may_be_lacking(error) and not self.has_worked else None


def _cause(name: str, error: ApiError) -> str:
    """A text that is the same for all names that have failed in the same way."""
    if error.message.endswith(repr(name)):
        return f"the source answers {error.code.name}"
    if error.code is ErrorCode.NETWORK_EXCEPTION or error.code.name in error.message:
        return error.message
    return f"{error.message} ({error.code.name})"
