"""A model of a group with the consumer protocol (KIP-848): what its members send, and how they move to their targets.

A *frame* is the description of the group after a step, as in an answer. The model reads the members, the subscriptions,
the targets and the group's epochs from it, and computes the rest by the rules in docs/guides/consumer-groups.md.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import permutations
from typing import Any

from tests.conformance.histories.client import Answer, Member, latest
from tests.conformance.histories.expected.logs import Logs, topic_of


@dataclass
class Holding:
    """What the coordinator knows of one member."""

    epoch: int = 0
    assigned: set[str] = field(default_factory=set)
    revoking: set[str] = field(default_factory=set)
    unreported: set[str] = field(default_factory=set)
    previous: int = 0
    topics: list[str] = field(default_factory=list)
    """Its subscription at its last move."""
    is_behind: bool = False
    """It was told to release partitions, and has not reached a newer epoch since."""


def places_in(assignment: str) -> list[str]:
    """The partitions in the text of a classic member's assignment."""
    return re.findall(r"\w/\d", assignment)


def unique(name: str, instance: str | None) -> str:
    """All members whose id no client has learned have the label `?`."""
    return f"{name} {instance}" if name == "?" else name


_NAMELESS = unique("?", None)


def instances(answer: Answer) -> dict[str, str | None]:
    """The instance id of each member, in either kind of group."""
    if "group epoch" in answer:
        return {name: details[1] for name, details in answer["group members"]}
    rows = map(str.split, answer.get("group members", ()))
    return {name: None if instance == "None" else instance for name, instance, *_ in rows}


def with_row(frame: Answer, key: str, name: str, value: Any) -> Answer:
    return frame | {key: [[each, value if each == name else old] for each, old in frame[key]]}


def own_join(step: Any, answer: Answer) -> str | None:
    """The subject of the fields that answer a JoinGroup step itself. Responses to earlier steps precede them."""
    keys = [key for key in answer if step.api == "JoinGroup" and key.endswith(f":{step.member}:JoinGroup error")]
    return keys[-1].removesuffix(" error") if keys else None


class Roster:
    def __init__(self, group: str, played: Iterable[tuple[Any, Answer]]) -> None:
        self.logs = Logs()
        self.last: Answer = {}
        """The last answer that describes the group."""
        self.clients: dict[str, Any] = defaultdict(lambda: Member(ids=["?"]))
        """By symbol. They have labels in place of ids."""
        self.holdings: dict[str, Holding] = defaultdict(Holding)
        self.joins: dict[str, tuple[Any, list[str]]] = {}
        """The last JoinGroup of each member that was not refused, and the partitions that it has listed as owned."""
        self._first_joins: dict[tuple[str, str], list[tuple[Any, list[str]]]] = defaultdict(list)
        """Those that had to wait for their member ids, by symbol and instance id."""
        self._nameless_joins: list[Any] = []
        """The steps of all members that had neither a label nor an instance id."""
        self.generation = 0
        """The generation of the group while it is classic."""
        self.changed_topics: set[str] = set()
        """The topics that were created, grown or deleted in the group's present epoch."""
        for step, answer in played:
            old = set(self.logs)
            self.logs.apply(step, answer)
            self.changed_topics |= {topic_of(each) for each in old ^ self.logs.keys()}
            if "group state" in answer and step.group == group:
                self._apply(step, answer)

    @property
    def has_changed_topic(self) -> bool:
        return any(self.changed_topics & set(topics) for _, topics in self.last["group topics"])

    def sender(self, step: Any) -> str:
        ids = self.clients[step.member].ids
        known = latest(ids, step.member_age)
        is_new = step.move == "join" and (step.is_new or known == ids[0] or step.lacks == "member_id")
        return step.group + step.member + "'" * (len(ids) - 1) if is_new else known

    def possible_joins(self, members: list[tuple[str, str | None]]) -> Iterator[list[Any]]:
        """The last JoinGroup of each member. No answer tells several nameless members apart, so any order is possible."""
        keys = [unique(*each) for each in members]
        count = keys.count(_NAMELESS)
        for order in map(iter, permutations(self._nameless_joins if count > 1 else self._nameless_joins[-1:], count)):
            yield [next(order) if key == _NAMELESS else self.joins[key][0] for key in keys]

    def sent_epoch(self, step: Any) -> int:
        client = self.clients[step.member]
        return max((client.previous if step.is_behind else client.generation) + step.generation_shift, 1)

    def owned(self, step: Any) -> set[str] | None:
        client, every = self.clients[step.member], {self.logs.labeled(each) for each in ("t/0", "t/1")}
        lists = {"assigned": client.assigned, "reported": client.reported, "nothing": set(), "all": every}
        return None if step.lacks == "topic_partitions" else set() if step.move == "join" else lists.get(step.owns)

    def subscribed(self, frame: Answer, name: str) -> set[str]:
        return self.partitions(dict(frame["group topics"]).get(name, ()))

    def partitions(self, topics: Iterable[str]) -> set[str]:
        return {self.logs.labeled(place) for topic in topics for place in self.logs.places(topic)}

    def _apply(self, step: Any, answer: Answer) -> None:
        if "group epoch" in answer:
            self.answer(step, answer)
        if step.api == "JoinGroup":
            self._note_join(step, answer)
        if "group epoch" in answer:
            self.generation = answer["group epoch"]
        for key in answer:
            if found := re.fullmatch(r"(\d+:(\w):\w+) error", key):
                self._learn(step.group, found[2], found[1], answer)
        epochs = dict(answer.get("group epochs", ()))
        for name in self.holdings.keys() - epochs.keys():
            del self.holdings[name]
        for name, places in answer.get("group assignments", ()):
            if self.holdings[name].epoch != epochs[name]:  # it has come with an upgrade, or has left for a restart
                self.holdings[name] = Holding(epochs[name], set(places), previous=epochs[name])
        if answer.get("group epoch") != self.last.get("group epoch"):
            self.changed_topics = set()
        self.last = answer

    def _note_join(self, step: Any, answer: Answer) -> None:
        client, join = self.clients[step.member], own_join(step, answer)
        is_new = step.is_new or len(client.ids) == 1
        name = answer.get(f"{join} member", "?" if is_new else latest(client.ids, step.member_age))
        joined = step, client.places if step.keeps else []
        code = answer.get(f"{join} error", "NONE")
        if code == "NONE" or (is_new and code == "FENCED_INSTANCE_ID"):  # that code is for the join that it replaces
            instance = step.instance if step.version >= 5 else None
            self.joins[unique(name, instance)] = joined
            if unique(name, instance) == _NAMELESS:
                self._nameless_joins.append(step)
            if name == "?" and is_new:
                self._first_joins[step.member, str(instance)].append(joined)

    def _learn(self, group: str, symbol: str, subject: str, answer: Answer) -> None:
        """Follow the response to a JoinGroup or SyncGroup."""
        client, name = self.clients[symbol], answer.get(f"{subject} member")
        if answer[f"{subject} error"] == "MEMBER_ID_REQUIRED":
            name = group + symbol + "'" * (len(client.ids) - 1)
        if name is not None and name not in client.ids:
            client.ids.append(name)
        if (generation := answer.get(f"{subject} generation")) is not None:
            client.advance(generation)
            self.generation = generation if answer[f"{subject} leader"] else max(self.generation, generation)
            if name not in self.joins:
                self._name_first_join(symbol, name, answer)
        if (assignment := answer.get(f"{subject} assignment")) is not None:
            client.places = places_in(assignment)

    def _name_first_join(self, symbol: str, name: str, answer: Answer) -> None:
        """Several new members of one client may have waited. Their responses have the order of their requests."""
        instance_of = instances(answer)
        if waiting := self._first_joins[symbol, str(instance_of.get(name))]:
            answered = {answer[key] for key in answer if key.endswith(f":{symbol}:JoinGroup member")} | {name}
            left = sum(each not in self.joins and instance_of.get(each) == instance_of.get(name) for each in answered)
            self.joins[name] = waiting[-min(left, len(waiting))]

    def answer(self, step: Any, frame: Answer) -> Answer:
        """Apply the step, and complete the frame to the whole answer."""
        join = own_join(step, frame)
        if step.api == "ConsumerGroupHeartbeat" and frame["error"] == "NONE" and step.move in ("join", "beat"):
            name = frame["member"]
            frame = frame | self._beat(step, frame)
        elif join and frame[f"{join} error"] == "NONE":
            name, owned = frame[f"{join} member"], self.clients[step.member].places if step.keeps else []
            self._inherit(name, step.instance if step.version >= 5 else None).unreported = set()
            self._move(name, {self.logs.labeled(each) for each in owned}, frame)
            self.holdings[name].unreported = set()
            frame = frame | {f"{join} generation": self.holdings[name].epoch}
        else:
            return frame
        holding = self.holdings[name]
        shown = [each for each in holding.assigned | holding.revoking if self.logs.has_topic(each)]
        frame = with_row(with_row(frame, "group epochs", name, holding.epoch), "group assignments", name, sorted(shown))
        is_stable = {epoch for _, epoch in frame["group epochs"]} == {frame["group epoch"]}
        is_stable &= frame["group assignments"] == frame["group targets"]
        return frame | {
            "group state": "Stable" if is_stable else "Reconciling",
            "unreported": sorted([symbol for symbol, each in self.clients.items() if each.assigned != each.reported]),
        }

    def _inherit(self, name: str, instance: str | None) -> Holding:
        """A static member takes over the partitions of its predecessor."""
        for old, details in self.last["group members"] if "group epoch" in self.last else ():
            if instance and details[1] == instance and (old != name or self.holdings[old].epoch < 0):
                self.holdings[name] = self.holdings.pop(old, Holding())
                self.holdings[name].epoch = 0
        return self.holdings[name]

    def _beat(self, step: Any, frame: Answer) -> Answer:
        name, client, owned, is_join = frame["member"], self.clients[step.member], self.owned(step), step.move == "join"
        holding = self._inherit(name, step.instance)
        before, is_current = holding.assigned, is_join or self.sent_epoch(step) == holding.epoch
        holding.unreported = set() if is_join else holding.unreported - (owned or set())
        subscribes = step.lacks != "subscribed_topic_names" or (step.version and step.regex is not None)
        is_full = is_join or (
            step.is_full and subscribes and owned is not None and step.lacks != "rebalance_timeout_ms"
        )
        was_in_doubt = holding.is_behind and holding.revoking <= holding.unreported
        if is_current:
            self._move(name, owned, frame, is_full=bool(is_full))
        if is_join:
            holding.unreported = set(holding.assigned)
        is_told = bool(is_full or not is_current or holding.assigned != before or holding.unreported | holding.revoking)
        is_told |= was_in_doubt
        if name not in client.ids:
            client.ids.append(name)
        client.topics = client.topics if step.topics is None else step.topics
        client.reported = client.reported if owned is None else owned
        client.assigned = holding.assigned if is_told else client.assigned
        client.advance(holding.epoch)
        told = {"epoch": holding.epoch, "is_told": is_told, "assignment": sorted(client.assigned), "second error": None}
        if step.confirms and client.assigned - client.reported:
            holding.unreported -= client.assigned
            self._move(name, client.assigned, frame)
            client.reported, client.assigned, told["second error"] = client.assigned, holding.assigned, "NONE"
            client.advance(holding.epoch)
        return told | {"has_interval": True}

    def _move(self, name: str, owned: set[str] | None, frame: Answer, *, is_full: bool = False) -> None:
        def may_own(places: set[str]) -> bool:
            return bool(places if owned is None else places & owned)

        holding, subscribed = self.holdings[name], self.subscribed(frame, name)
        target, topics = set(dict(frame["group targets"])[name]), dict(frame["group topics"])[name]
        has_new_topics, holding.topics = topics != holding.topics, topics
        has_arrived = (holding.epoch, holding.assigned) == (frame["group assignment_epoch"], target)
        is_in_doubt = holding.revoking <= holding.unreported and any(map(self.logs.exists, holding.revoking))
        if is_in_doubt and (owned is None or is_full):
            holding.assigned, holding.revoking = holding.assigned | holding.revoking, set()
            return
        if may_own(holding.revoking - holding.unreported):
            left = holding.assigned - holding.unreported - subscribed if has_new_topics else set()
            holding.assigned, holding.revoking = holding.assigned - left, holding.revoking | left
            return
        if has_arrived and not holding.revoking:
            return
        holding.unreported -= holding.revoking
        taken, holding.revoking = holding.assigned - target, set()
        listed, in_doubt = taken - holding.unreported, set(filter(self.logs.exists, taken & holding.unreported))
        if in_doubt and (is_full or in_doubt & subscribed):
            return
        holding.assigned, holding.unreported = holding.assigned - taken, holding.unreported - (taken - in_doubt)
        holding.previous = holding.epoch
        holding.revoking = in_doubt | (listed if may_own(listed) else set())
        holding.is_behind = bool(holding.revoking)
        if holding.revoking:
            return
        free = target - {place for other, places in frame["group assignments"] if other != name for place in places}
        holding.unreported |= free - holding.assigned
        holding.epoch, holding.assigned = frame["group assignment_epoch"], holding.assigned | free
