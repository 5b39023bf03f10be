"""The invariants J1 to J6 of docs/internals/invariants.md. A check reads a history, and yields its violations.

The checks make only these exceptions:

- J1: A worker takes no jobs while it drains or holds a suspect, and the suspect waits for its running handlers. A new
  partition is read from the next heartbeat on.
- J3: A job that is deleted while a worker holds it may be accepted, fail or expire.
- J4: A suspect does not wait for an overdue handler. After five hold times, a handler no longer counts toward
  `concurrency`.
- J5: A worker announces a start before it calls the handler. If it loses the record in between, the attempt counts.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from itertools import islice
from typing import Final

from raftkafka.model.api.share_fetch import AcknowledgeType
from tests.simulation.jobs.evidence import JobEvidence
from tests.simulation.jobs.history import JobHistory, Kind, Place
from tests.simulation.jobs.periods import overlaps, united
from tests.simulation.jobs.worker import HOLD_S
from tests.simulation.shares import checks as shares
from tests.simulation.shares.checks import SHOWN_MAX, time_of

A = AcknowledgeType
IDLE_S: Final = 0.35
"""The bound of J1. A worker keeps a record that it has fetched ahead for up to 0.3 s."""
DETACHED_S: Final = 5 * HOLD_S
"""A handler that has run for so long no longer counts in J4."""
ACCEPTED, LETTER, GIVEN_UP, EXPIRED = "accepted", "letter", "given_up", "expired"


def no_idle_handler(of: JobEvidence) -> Iterator[str]:
    """J1"""
    waits = {place: of.waits(place) for place in of.jobs}
    with_work = overlaps(united(each for periods in waits.values() for each in periods), of.history.calm)
    for life in of.history.lives:
        for begin, end in overlaps(of.has_a_free_handler(life), with_work):
            if end - begin > IDLE_S:
                waiting = " ".join(str(place) for place in waits if overlaps(waits[place], [(begin, end)]))
                yield f"{life.name} has a free handler from {time_of(begin)} to {time_of(end)}, while {waiting} wait"


def accounted_for(of: JobEvidence) -> Iterator[str]:
    """J2. S1 reports the jobs that are never finished."""
    for place, ending in of.endings.items():
        if not _fates(of, place):
            yield f"{place} is finished at {time_of(ending.at)}, and is not accepted, failed or deleted"


def counts_agree(of: JobEvidence) -> Iterator[str]:
    """J3. A job may have several possible fates, as when it is deleted while its acceptance has no response."""
    for partition, counted in of.history.counted.items():
        fates = [_fates(of, place) for place in of.endings if place.partition == partition]
        counts = Counter(counted._asdict())
        for kinds in ({GIVEN_UP}, {EXPIRED}, {GIVEN_UP, EXPIRED}):
            least, most = sum(bool(each) and each <= kinds for each in fates), sum(bool(each & kinds) for each in fates)
            if not least <= (count := sum(counts[each] for each in kinds)) <= most:
                yield f"{partition} counts {count} jobs as {' or '.join(sorted(kinds))}, and not {least} to {most}"
                break


def _fates(of: JobEvidence, place: Place) -> set[str]:
    """The ways in which the history allows this job to have ended."""
    ending, partition = of.endings[place], of.partitions[place.partition]
    if ending.has_failed:
        has_letter = any((each.partition, each.offset) == place for each in of.history.shares.letters)
        return {LETTER} if has_letter or of.history.shares.undone else set()
    has_returned = any(each.has_returned and each.ended_at < ending.at for each in of.attempts[place])
    reasons = {
        ACCEPTED: has_returned and partition.was_acknowledged(ending, A.ACCEPT),
        GIVEN_UP: not of.rules.has_letters and partition.has_failed(ending),
        EXPIRED: partition.is_removable(place.offset, ending.at),
    }
    return {fate for fate, is_possible in reasons.items() if is_possible}


def one_handler_each(of: JobEvidence) -> Iterator[str]:
    """J4. A suspect does not wait for a hung handler that is slow to end."""
    for life in of.history.lives:
        own = [each for each in of.history.attempts if each.life is life]
        for index, attempt in enumerate(own):
            others = [each for each in own[:index] if each.ended_at > attempt.began_at]
            busy = [each for each in others if attempt.began_at < each.began_at + DETACHED_S]
            active = [each for each in busy if each.cancelled_at > attempt.began_at]
            what = f"{life.name} begins {attempt.place} at {time_of(attempt.began_at)}"
            if any(each.place == attempt.place for each in others):
                yield f"{what}, which it is running already"
            elif len(busy) >= life.concurrency:
                yield f"{what}, although its {life.concurrency} handlers are busy"
            elif active and any(of.is_of_a_suspect(each) for each in (attempt, *active)):
                yield f"{what}, so that a suspect does not run alone"


def waiting_is_free(of: JobEvidence) -> Iterator[str]:
    """J5. A worker announces a start before it calls the handler, and may lose the record in between."""
    for holdings in of.holdings.values():
        for each in holdings:
            earlier = [one for one in holdings if one is not each and one.delivery.call.sent_at < each.delivery.call.at]
            begun = sum(one.has_run or (one.is_announced and not one.is_confirmed) for one in earlier)
            if each.delivery.number > begun + 1:
                yield f"{each.life.name} gets {each.delivery} at {time_of(each.delivery.call.at)} after {begun} starts"
                break


def neighbors_are_spared(of: JobEvidence) -> Iterator[str]:
    """J6. A handler that has failed before the kill, as in a paused worker, has lost its attempt by itself."""
    for place, holdings in of.holdings.items():
        failed = {
            each.number for each in of.attempts[place] if each.ended_at < each.life.ended_at and not each.has_returned
        }
        lost = {
            each.delivery.number
            for each in holdings
            if each.life.killer not in (None, place) and each.verdict is None and each.until == each.life.ended_at
        }
        is_healthy = of.jobs[place].kind in (Kind.INSTANT, Kind.SLOW)
        if is_healthy and place in of.endings and {of.rules.limit - 1, of.rules.limit} <= lost - failed:
            last = holdings[-1]
            if last.life.killer is not None and last.verdict is None and _fates(of, place) <= {LETTER, GIVEN_UP}:
                yield f"{place} has failed, because other jobs have killed its last two workers"


CHECKS: Final[tuple[Callable[[JobEvidence], Iterator[str]], ...]] = (
    no_idle_handler,
    accounted_for,
    counts_agree,
    one_handler_each,
    waiting_is_free,
    neighbors_are_spared,
)


def own_violations(history: JobHistory) -> list[str]:
    of = JobEvidence(history)
    return [f"J{number}: {text}" for number, check in enumerate(CHECKS, 1) for text in islice(check(of), SHOWN_MAX)]


def violations(history: JobHistory) -> list[str]:
    """With those of S1 to S9."""
    return own_violations(history) + shares.violations(history.shares)
