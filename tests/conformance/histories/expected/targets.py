"""Checks the targets that raftkafka has computed for a consumer group, where Kafka's are no guide."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain, permutations, product
from typing import Any

from tests.conformance.histories.client import Answer
from tests.conformance.histories.difference import Difference
from tests.conformance.histories.expected.predicting import Predictions, only
from tests.conformance.histories.expected.rosters import Roster

Rows = list[list[Any]]


def with_new_targets(found: Difference, roster: Roster, frame: Answer) -> Predictions:
    """The whole answer that follows from our targets, if the group's assignor can have computed them."""
    if (rows := found.our_answer.get("group targets")) in possible_targets(roster, frame):
        yield only(found, roster.answer(found.step, frame | {"group targets": rows}))


def possible_targets(roster: Roster, frame: Answer) -> Iterator[Rows]:
    return _by_range(roster, frame) if frame["group assignor"] == "range" else _by_uniform(roster, frame)


def _by_range(roster: Roster, frame: Answer) -> Iterator[Rows]:
    subscriptions = [topics for _, topics in frame["group topics"]]
    for order in _orders(frame):
        owners = {}
        for topic in set(chain(*subscriptions)):
            places, readers = sorted(roster.partitions([topic])), [at for at in order if topic in subscriptions[at]]
            turns = sorted([readers[index % len(readers)] for index in range(len(places))], key=order.index)
            owners |= zip(places, turns, strict=True)
        yield _rows(frame, owners)


def _by_uniform(roster: Roster, frame: Answer) -> Iterator[Rows]:
    """Each partition has one owner, which subscribes to it. No other subscriber has two partitions fewer."""
    subscribed = [roster.partitions(topics) for _, topics in frame["group topics"]]
    places = sorted(set(chain(*subscribed)))
    readers = [[at for at, own in enumerate(subscribed) if place in own] for place in places]
    for owners in product(*readers):
        if all(owners.count(own) <= min(map(owners.count, row)) + 1 for own, row in zip(owners, readers, strict=True)):
            yield _rows(frame, dict(zip(places, owners, strict=True)))


def _rows(frame: Answer, owners: dict[str, int]) -> Rows:
    """An owner is the number of a member's row, because labels can repeat."""
    return [
        [name, sorted([place for place, owner in owners.items() if owner == at])]
        for at, (name, _) in enumerate(frame["group members"])
    ]


def _orders(frame: Answer) -> list[list[int]]:
    """Static members come first, by instance id. Then come the `unordered` ones, and then the others by their ids."""
    instances = [details[1] for _, details in frame["group members"]]
    static = sorted([at for at, each in enumerate(instances) if each], key=instances.__getitem__)
    dynamic = [at for at, each in enumerate(instances) if not each]
    firsts = permutations(dynamic, frame["group unordered"])
    return [[*static, *first, *[at for at in dynamic if at not in first]] for first in firsts]
