"""Judges the failures of one kind of request about groups: is each a note, a problem, or a reason to wait?

Layer 3, pure. Invariant: a failure that may pass is never taken for something that the source does not offer, because a
promotion would then go ahead without those offsets.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from typing import Final, NamedTuple

from raftkafka.broker.links.controller.metadata.lacking import is_lacking
from raftkafka.broker.links.controller.summaries import NAME_CHARS, named
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced

PATIENCE_S: Final = 15.0
"""A failure that may pass becomes a problem after this time."""
REFUSED_S: Final = 5.0
"""A promotion waits this long before it believes that a request which has never worked is not offered."""
CAUSES_SHOWN: Final = 5


class Verdict(NamedTuple):
    """Sentences for the operator. `waits` hold up a promotion, and `losses` are what it reports beside the `notes`."""

    notes: tuple[str, ...] = ()
    problems: tuple[str, ...] = ()
    waits: tuple[str, ...] = ()
    losses: tuple[str, ...] = ()


def joined(*verdicts: Verdict) -> Verdict:
    return Verdict(*[sum(each, ()) for each in zip(*verdicts, strict=True)])


def may_be_lacking(error: ApiError) -> bool:
    return is_lacking(error) or error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED


def offsets_stay(groups: Collection[str]) -> str:
    return f"the offsets of {named('group', groups)} do not follow"


def sentences(effect: Callable[[Collection[str]], str], causes: Mapping[str, str]) -> tuple[str, ...]:
    """One for each cause, with the names that it concerns. Their number and length are bounded. May pause."""
    by_cause: dict[str, list[str]] = {}
    for name, cause in sliced(causes.items()):
        is_shown = cause in by_cause or len(by_cause) < CAUSES_SHOWN
        by_cause.setdefault(cause if is_shown else "there are further causes", []).append(name)
    return tuple([f"{effect(names)}: {cause[: 5 * NAME_CHARS]}" for cause, names in by_cause.items()])


class FailureJudge:
    """`effect` says what a failure means for some names. `has_worked`: such a request has once succeeded."""

    def __init__(self, effect: Callable[[Collection[str]], str], *, has_worked: bool = False) -> None:
        self.has_worked = has_worked
        self._effect = effect
        self._since: dict[str, float] = {}

    def judge(self, outcomes: Mapping[str, object], *, began: float, now: float) -> Verdict:
        """`outcomes` are those of one round, with an ApiError for each name that has failed. May pause."""
        failures = {name: each for name, each in sliced(outcomes.items()) if isinstance(each, ApiError)}
        self.has_worked |= len(failures) < len(outcomes)
        self._since = since = {name: self._since.get(name, began) for name in failures}
        notes, problems, waits, losses = {}, {}, {}, {}
        for name, error in sliced(failures.items()):
            cause, lasted_s = _cause(name, error), now - since[name]
            if (doubt_s := self._doubt_s(error)) is not None:
                notes[name] = cause
                if lasted_s < doubt_s:
                    waits[name] = cause
            elif error.code is ErrorCode.GROUP_AUTHORIZATION_FAILED:
                problems[name] = losses[name] = cause
            else:
                waits[name] = cause
                if lasted_s >= PATIENCE_S or not (error.code.retriable or is_lacking(error)):
                    problems[name] = cause
        return Verdict(*[sentences(self._effect, each) for each in (notes, problems, waits, losses)])

    def _doubt_s(self, error: ApiError) -> float | None:
        """How long the error must last to mean that the source does not offer the request. None if it never does."""
        if error.code is ErrorCode.UNSUPPORTED_VERSION:
            return PATIENCE_S if self.has_worked else 0.0
        return REFUSED_S if may_be_lacking(error) and not self.has_worked else None


def _cause(name: str, error: ApiError) -> str:
    """It is the same for all names that have failed in the same way."""
    if error.message.endswith(repr(name)):
        return f"the source answers {error.code.name}"
    is_plain = error.code is ErrorCode.NETWORK_EXCEPTION or error.code.name in error.message
    return error.message if is_plain else f"{error.message} ({error.code.name})"
