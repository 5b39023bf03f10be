"""Judges the failures of one kind of request about groups: is each a note, a problem, or a reason for a promotion to wait?

Pure. Invariant: every failure holds up a promotion, unless the source says that it lacks the request, or the
link's options do without it. No problem is kept here. The duty enters them into the node's table.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Final, NamedTuple

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.services.links.controller.summaries import named
from raftkafka.services.links.source_cluster import is_unsupported

LASTING_S: Final = 15.0
"""A failure that may pass has lasted if it is this old. Each group counts alone, so a series of short ones never does."""
CAUSES_SHOWN: Final = 5
CAUSE_CHARS: Final = 500
WITHOUT_GROUPS: Final = "to promote without a group, use rk link alter --exclude-groups, or --groups '' for all"
WITHOUT_LIST: Final = "to promote without the list, name each group in full with rk link alter --groups"

_VAGUE: Final = (ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.INVALID_REQUEST, ErrorCode.UNSUPPORTED_VERSION)
"""Clients do not retry these, but a broker that starts or stops can cause them."""

Effect = Callable[[Collection[str]], str]
"""Says what a failure means for some groups."""


class Verdict(NamedTuple):
    """The failures of one round, as sentences for the operator."""

    notes: tuple[str, ...] = ()
    """What the source does not offer."""
    problems: tuple[str, ...] = ()
    waits: tuple[str, ...] = ()
    """What holds up a promotion."""


def joined(*verdicts: Verdict) -> Verdict:
    """One verdict with the sentences of all."""
    return Verdict(
        notes=tuple([each for verdict in verdicts for each in verdict.notes]),
        problems=tuple([each for verdict in verdicts for each in verdict.problems]),
        waits=tuple([each for verdict in verdicts for each in verdict.waits]),
    )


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
    """Judges one kind of request. `way_out` names the option with which a promotion does without it."""

    def __init__(self, effect: Effect, *, way_out: str = WITHOUT_GROUPS, has_worked: bool = False) -> None:
        self.has_worked = has_worked
        """A source that has served the request has something to lose, even if it now calls it unsupported."""
        self._way_out = way_out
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
        for name, error in sliced(failures.items()):
            cause = _cause(name, error)
            if is_unsupported(error) and not self.has_worked:
                notes[name] = cause
                continue
            waits[name] = cause
            may_pass = error.code.retriable or error.code in _VAGUE
            if now - failing_since[name] >= LASTING_S or not may_pass:
                problems[name] = cause
        return Verdict(
            notes=sentences(self._effect, notes),
            problems=sentences(self._effect, problems),
            waits=tuple([f"{each}; {self._way_out}" for each in sentences(self._effect, waits)]),
        )


def _cause(name: str, error: ApiError) -> str:
    """A text that is the same for all names that have failed in the same way."""
    if error.message.endswith(repr(name)):
        return f"the source answers {error.code.name}"
    if error.code is ErrorCode.NETWORK_EXCEPTION or error.code.name in error.message:
        return error.message
    return f"{error.message} ({error.code.name})"
