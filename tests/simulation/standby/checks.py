"""The invariants L10 to L18 of docs/internals/invariants.md, as functions of a history.

L11 has one exception: making a site active grants the rights that a link has named as staying in force there.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import islice
from math import inf
from typing import Final

from tests.simulation.standby.history import Comparison, StandbyHistory

STILL_S: Final = 60.0
FRESH_S: Final = 15.0
"""A lag of 0 may overlook the records of this time."""
CALM_S: Final = 30.0


def steps_end(history: StandbyHistory) -> Iterator[str]:
    yield from history.behind


def revoked_stay_revoked(history: StandbyHistory) -> Iterator[str]:
    for number, revocation in enumerate(history.requests):
        if revocation.value is not None or (since := revocation.acknowledged_at) is None:
            continue
        grants = (each for each in history.requests[number:] if each.right == revocation.right and each.value)
        until = next((each.at for each in grants), inf)
        changes = [each for each in history.changes if (each.site, each.right) == (revocation.site, revocation.right)]
        then = [each for each in changes if each.at <= since][-1:]
        for change in then + [each for each in changes if since < each.at < until]:
            if change.value is not None:
                yield f"{change.site} has {change.right} from {change.at:.3f} on, but has revoked it at {since:.3f}"


def changes_were_requested(history: StandbyHistory) -> Iterator[str]:
    for change in history.changes:
        agreed = [each for each in history.agreements if each.right == change.right and each.at < change.at]
        since, allowed = (agreed[-1].at, [agreed[-1].value]) if agreed else (-inf, [])
        asked = [
            each.value for each in history.requests if each.right == change.right and since <= each.at <= change.at
        ]
        # A link that has read an outdated value may return to the agreed one.
        if change.value not in asked + allowed:
            yield f"{change.site} sets {change.right} to {change.value} at {change.at:.3f}, without a request"


def is_acceptable(comparison: Comparison) -> bool:
    return comparison.found == comparison.wanted or (comparison.is_disputed and comparison.is_named)


def sites_agree(history: StandbyHistory) -> Iterator[str]:
    for each in history.comparisons:
        if not is_acceptable(each):
            why = "the link does not name it" if each.is_disputed else "no failover has lost it"
            yield f"{each.occasion}, {each.right} is {each.found} at {each.site} instead of {each.wanted}, and {why}"


def losses_are_named(history: StandbyHistory) -> Iterator[str]:
    for each in history.losses:
        if not each.is_named:
            values = f"{each.at_lost_site} at the lost site and {each.at_survivor} at the other"
            yield f"a failover left {each.right} as {values}, and the link back does not name it"


def standstills_have_reasons(history: StandbyHistory) -> Iterator[str]:
    for each in history.sights:
        if each.still_s >= STILL_S and not each.reason:
            yield f"at {each.at:.3f}, {each.place} of {each.link} has stood still for {each.still_s:.0f} s without a reason"


def no_lag_means_complete(history: StandbyHistory) -> Iterator[str]:
    for each in history.sights:
        if each.missing_s > FRESH_S and each.lag == 0 and not each.reason:
            yield f"at {each.at:.3f}, {each.place} of {each.link} shows no lag, but lacks a record of {each.missing_s:.0f} s ago"


def no_false_alarms(history: StandbyHistory) -> Iterator[str]:
    for each in history.alarms:
        if each.calm_s >= CALM_S:
            yield f"at {each.at:.3f}, {each.link} has been calm for {each.calm_s:.0f} s, and says: {each.problem}"


def promoted_stay_here(history: StandbyHistory) -> Iterator[str]:
    for name in history.retaken:
        yield f"topic {name!r} was promoted, and its link mirrors it again"


CHECKS: Final[dict[str, Callable[[StandbyHistory], Iterator[str]]]] = {
    "L10": steps_end,
    "L11": revoked_stay_revoked,
    "L12": changes_were_requested,
    "L13": sites_agree,
    "L14": losses_are_named,
    "L15": standstills_have_reasons,
    "L16": no_lag_means_complete,
    "L17": no_false_alarms,
    "L18": promoted_stay_here,
}


def violations(history: StandbyHistory) -> list[str]:
    """At most three for each invariant."""
    return [f"{name}: {each}" for name, check in CHECKS.items() for each in islice(check(history), 3)]
