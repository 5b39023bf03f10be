"""The invariants G1 to G9 (docs/internals/invariants.md). Each check yields the violations in the history of one group.

The checks make only these exceptions:

- G1, G5: The coordinator removes a member without telling it. A member is safe for one session timeout after it sent
  its last successful heartbeat, and for one rebalance timeout after the last heartbeat that left it nothing to report.
  A member that reads on after that may share a partition with its new owner. G3 refuses its commits.
- G1, G2: As in Kafka, a consumer group admits a removed dynamic classic member again under its old id, without an
  error. If it was no longer safe, it counts as a new member.
- G1, G7: A new process with the same instance id replaces a static member at once if either of them has the classic
  protocol.
- G7: As in Kafka, leaving does not renew the session of a static member. Its successor must ask while the member is
  still safe.
- G1, G6: The coordinator takes back the partitions of a deleted or unsubscribed topic even if the member has not yet
  reported them as owned. Those of an unsubscribed topic count as held only once the application begins to take them.
- G2: An empty group that changes its protocol starts its epochs again, as in Kafka. The generation of a classic
  rebalance counts only once it has an assignment.
- G3: As in Kafka, a member's current epoch may commit any partition, also one that it has just released.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from itertools import combinations
from math import inf
from typing import Final

from raftkafka.model.errors import ErrorCode
from tests.simulation.consumer_groups.history import Commit, GroupHistory, Holding, Place, Stint

E = ErrorCode
REFUSALS: Final = frozenset(
    {
        E.UNKNOWN_MEMBER_ID,
        E.ILLEGAL_GENERATION,
        E.STALE_MEMBER_EPOCH,
        E.FENCED_INSTANCE_ID,
        E.REBALANCE_IN_PROGRESS,
        E.GROUP_ID_NOT_FOUND,
    }
)
"""A commit with one of these errors is not stored. After other errors, it may be."""


def one_holder(history: GroupHistory) -> Iterator[str]:
    """G1. The partitions of a deleted topic have no records to read twice."""
    for place, holdings in _by_place(history.holdings).items():
        for first, second in combinations(holdings, 2):
            if second.since < min(first.until, second.until, history.deleted_at.get(place.topic_id, inf)):
                yield f"{_name(place)} is held by {_span(first)} and by {_span(second)}"


def epochs_rise(history: GroupHistory) -> Iterator[str]:
    """G2. A member's epoch never falls, and the group's is at least every epoch that was seen before.

    As in Kafka, an empty group that changes its protocol counts from the start again.
    """
    newest: dict[Stint, int] = {}
    for number, seen in enumerate(history.epochs):
        if seen.stint is None:
            since = -inf if seen.at < history.classic_since else _occupied_since(history, seen.at)
            before = [
                each.epoch for each in history.epochs[:number] if since <= each.asked_at and each.at < seen.asked_at
            ]
            who, least = "the group", max(before, default=0)
        else:
            who, least = seen.stint.label, newest.get(seen.stint, 0)
            newest[seen.stint] = seen.epoch
        if seen.epoch < least:
            yield f"{who} has epoch {seen.epoch} at {_time(seen.at)}, after {least}"


def stale_commits_fail(history: GroupHistory) -> Iterator[str]:
    """G3. A member that joins again under its id, as an eager one always does, may get its old grant back."""
    holdings = _by_place(history.holdings)
    for commit in history.commits:
        own = commit.holding
        if commit.code is not E.NONE or commit.may_be_current:
            continue
        for later in holdings[own.place]:
            is_other = later.stint.member_id != own.stint.member_id or (
                later.stint is own.stint and not own.stint.is_classic
            )
            if is_other and own.since < later.asked_at and later.since < commit.sent_at:
                yield f"{_commit(commit)} is accepted after the grant to {_span(later)}"
                break


def settles(history: GroupHistory) -> Iterator[str]:
    """G4."""
    yield from history.unsettled


def nobody_fenced(history: GroupHistory) -> Iterator[str]:
    """G5. The members send only epochs that they were given, so FENCED_MEMBER_EPOCH is never right."""
    for at, stint, code in history.fenced:
        if code is E.FENCED_MEMBER_EPOCH or at < stint.ends_at:
            yield f"{stint.label} gets {code.name} at {_time(at)}, and is safe until {_time(stint.ends_at)}"
    for commit in history.commits:
        until = min(commit.holding.until, history.deleted_at.get(commit.holding.place.topic_id, inf))
        if commit.code in REFUSALS and not commit.may_be_refused and commit.answered_at < until:
            yield f"{_commit(commit)} gets {commit.code.name}, although it is held by {_span(commit.holding)}"


def targets_stay(history: GroupHistory) -> Iterator[str]:
    """G6."""
    for settled_at, at, stint, place in history.revoked:
        targets = [each for each in history.targets if each.member_id == stint.member_id and each.at <= at]
        since = [each for each in targets if each.at <= settled_at][-1:] + [e for e in targets if e.at > settled_at]
        if all(place in each.places for each in since) and at < history.deleted_at.get(place.topic_id, inf):
            yield f"{stint.label} loses {_name(place)} at {_time(at)}, which has not left its target"


def one_per_instance(history: GroupHistory) -> Iterator[str]:
    """G7."""
    for first, second in combinations([each for each in history.stints if each.instance_id is not None], 2):
        if first.instance_id == second.instance_id and second.began_at < min(first.ends_at, second.ends_at):
            yield f"{second.label} joins at {_time(second.began_at)}, while {first.label} has that instance id"
    yield from history.restarts


def offsets_stay(history: GroupHistory) -> Iterator[str]:
    """G8 and I11. A read returns a commit that may have been stored, and that no acknowledged commit has replaced.

    In a partition that was added after a commit to its topic, it returns the start instead of no offset. No commit is 0.
    """
    commits: dict[Place, dict[int, Commit]] = defaultdict(dict)
    for commit in history.commits:
        commits[commit.holding.place][commit.offset] = commit
    for asked_at, at, place, offset in history.reads:
        found = commits[place].get(offset)
        in_topic = [each for each in history.commits if each.holding.place.topic_id == place.topic_id]
        if offset < 0 and any(each.visible_at < history.grown_at.get(place, -inf) for each in in_topic):
            yield f"{_name(place)} was added after a commit, and has no offset at {_time(at)}"
            continue
        is_start = offset == 0 and place in history.grown_at and any(each.sent_at < at for each in in_topic)
        if offset >= 0 and not is_start and (found is None or found.code in REFUSALS or found.is_aborted):
            yield f"{_name(place)} has offset {offset} at {_time(at)}, which was not committed"
            continue
        stored_by = -inf if found is None else found.answered_at if found.code is E.NONE else inf
        for other in commits[place].values():
            if stored_by < other.sent_at and other.visible_at < asked_at:
                yield f"{_name(place)} has offset {offset} at {_time(at)}, after {_commit(other)}"
                break


def log_is_memory(history: GroupHistory) -> Iterator[str]:
    """G9."""
    yield from history.loaded


def nothing_unexpected(history: GroupHistory) -> Iterator[str]:
    yield from history.unexpected


CHECKS: Final[dict[str, Callable[[GroupHistory], Iterator[str]]]] = {
    "G1": one_holder,
    "G2": epochs_rise,
    "G3": stale_commits_fail,
    "G4": settles,
    "G5": nobody_fenced,
    "G6": targets_stay,
    "G7": one_per_instance,
    "G8": offsets_stay,
    "G9": log_is_memory,
    "unexpected": nothing_unexpected,
}
TOLD_MAX: Final = 3


def violations(history: GroupHistory) -> list[str]:
    """The first few violations of each invariant."""
    return [f"{name}: {each}" for name, check in CHECKS.items() for each in list(check(history))[:TOLD_MAX]]


def _occupied_since(history: GroupHistory, at: float) -> float:
    """From the result until `at`, the group has certainly had members."""
    for stint in reversed(history.stints):
        if stint.began_at < at <= stint.ends_at:
            at = stint.began_at
    return at


def _by_place(holdings: Iterable[Holding]) -> dict[Place, list[Holding]]:
    found: dict[Place, list[Holding]] = defaultdict(list)
    for each in holdings:
        found[each.place].append(each)
    return found


def _name(place: Place) -> str:
    return f"{place.topic_id.hex()[:4]}-{place.partition}"


def _time(at: float) -> str:
    """As in the story of a seed."""
    return f"{at - 1_000:.4f}"


def _span(holding: Holding) -> str:
    return f"{holding.stint.label} from {_time(holding.since)} to {_time(holding.until)}"


def _commit(commit: Commit) -> str:
    holding = commit.holding
    return (
        f"the commit of {commit.offset} to {_name(holding.place)} by {holding.stint.label} in epoch {commit.epoch} "
        f"at {_time(commit.sent_at)}"
    )
