"""The checkers of U1 to U8 (docs/internals/invariants.md). They read only the history, and share no code with the controller.

U8 has these limits:

- A move that does not fit waits for space. A balance may then end with uneven shares, or with replicas on one
  machine.
- A new partition gets running brokers first. If a machine is down at that time, two replicas may share another one
  until the next balance.
- A share covers the partitions that the last balance has found. Creating or deleting partitions starts no balance.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from tests.simulation.upkeep.history import UpkeepHistory

CUT_OFF_MAX_S = 3.0
"""A leader cannot know at once that it has lost its majority. This is more than two election timeouts of the scenario."""


def majority_decides(history: UpkeepHistory) -> Iterator[str]:
    for entry in history.effective:
        if not any(2 * len(entry.holders & voters) > len(voters) for voters in entry.voter_sets):
            yield (
                f"U1: entry {entry.index} takes effect at {entry.at:.3f} and is on the disks of {sorted(entry.holders)}, "
                f"the voters are {' or '.join(str(sorted(each)) for each in entry.voter_sets)}"
            )
    for each in history.proposed:
        if each.cut_off_s > CUT_OFF_MAX_S + each.slack_s:
            yield f"U1: node{each.node_id} proposes {each.what} at {each.at:.3f}, {each.cut_off_s:.1f} s without a majority"


def one_controller(history: UpkeepHistory) -> Iterator[str]:
    leaders: dict[int, int] = {}
    for each in history.elected:
        first = leaders.setdefault(each.term, each.node_id)
        if first != each.node_id:
            yield f"U2: term {each.term} is led by node{first} and, from {each.at:.3f}, by node{each.node_id}"


def last_copy_stays(history: UpkeepHistory) -> Iterator[str]:
    for each in history.moved:
        had = each.complete.intersection(each.before.replicas)
        if had and had.isdisjoint(each.after.replicas):
            yield (
                f"U3: {each.partition} goes from {each.before.replicas} to {each.after.replicas} at {each.at:.3f}, "
                f"and only {sorted(had)} have all acknowledged records"
            )


def factor_stays(history: UpkeepHistory) -> Iterator[str]:
    for each in history.moved:
        # While the operator changes the factor, the controller may aim at the old or the new one.
        least = min(len(each.before.origin), len(each.before.target))
        if not each.by_operator and len(each.after.target) < least:
            yield f"U4: {each.partition} had {least} replicas and is given {sorted(each.after.target)} at {each.at:.3f}"


def repair_waits(history: UpkeepHistory) -> Iterator[str]:
    for each in history.moved:
        if each.by_operator:
            continue
        for node_id in sorted((each.before.origin & each.before.target) - each.after.target - each.leaving):
            if each.absent_s.get(node_id, history.absence_s) < history.absence_s:
                yield (
                    f"U5: {each.partition} is moved off node{node_id} at {each.at:.3f}, which has been away for "
                    f"{each.absent_s[node_id]:.2f} s of {history.absence_s:g} s"
                )


def replicas_registered(history: UpkeepHistory) -> Iterator[str]:
    for each in history.orphaned:
        yield f"U6: {each.partition} has a replica on node{each.node_id} at {each.at:.3f}, which is not registered"


def votes_stay(history: UpkeepHistory) -> Iterator[str]:
    for each in history.voters_changed:
        if not all(each.before.values()) and each.before.keys() == each.after.keys():
            continue  # the first controller records the directories
        if len(each.before.items() ^ each.after.items()) > 1:
            yield f"U7: more than one vote changes at {each.at:.3f}: from {sorted(each.before)} to {sorted(each.after)}"
        for node_id in each.before.keys() - each.after.keys() - each.dismissed:
            if each.disks.get(node_id) == each.before[node_id]:
                yield f"U7: node{node_id} loses its vote at {each.at:.3f}, although it has its disk and is to stay"
        for node_id in each.after.keys() - each.before.keys() - history.first_voters:
            yield f"U7: node{node_id} gets a vote at {each.at:.3f} and never had one"


def comes_to_rest(history: UpkeepHistory) -> Iterator[str]:
    for each in history.unfinished:
        yield f"U8: {each}"


CHECKERS = (
    majority_decides,
    one_controller,
    last_copy_stays,
    factor_stays,
    repair_waits,
    replicas_registered,
    votes_stay,
    comes_to_rest,
)


def violations(history: UpkeepHistory) -> list[str]:
    """At most three violations per invariant."""
    return [violation for check in CHECKERS for violation in islice(check(history), 3)]
