"""Members that change their subscriptions while responses, metadata and their applications are late, in random orders.

No time passes, so no timeout can end a wait. The members follow the heartbeat code of their libraries.
"""

from __future__ import annotations

from itertools import combinations
from random import Random

import pytest

from raftkafka.coordinators.rules.groups.consumer import heartbeats, targets
from raftkafka.coordinators.rules.groups.consumer.heartbeats import Beat
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import TopicShape, from_rows
from raftkafka.coordinators.rules.groups.effects import Client, GroupState, Now
from raftkafka.model.api.consumer_groups import ConsumerGroupHeartbeat, TopicPartitions
from raftkafka.settings.values import ConsumerGroupSettings
from tests.support.example_counts import examples

NAMES = ("a", "b", "c")
NOW = Now(loop_s=0.0, wall_ms=1)
SETTINGS = ConsumerGroupSettings()
NOTHING = frozenset()


class Coordinator:
    """A group and its topics. A topic's id is its name, repeated."""

    version = 0

    def __init__(self) -> None:
        self.group, self.topics = ConsumerMembership("g"), set(NAMES)

    def shape(self, name):
        return TopicShape(name.encode() * 16, 2) if name in self.topics else None

    def name_of(self, topic_id):
        return name if (name := topic_id[:1].decode()) in self.topics else None

    def delete(self, name: str) -> None:
        self.topics.discard(name)
        self.group.raise_epoch("a topic is deleted", NOW)

    def respond(self, member: Member, names, owned, *, is_full: bool, assigns: bool):
        rows = [TopicPartitions(topic_id=name.encode() * 16, partitions=(at,)) for name, at in owned or ()]
        request = ConsumerGroupHeartbeat(
            group_id="g", member_id=member.id, member_epoch=member.epoch, rebalance_timeout_ms=9 if is_full else -1
        )
        client = Client(client_id="", client_host="", software=(member.software, ""))
        listed = None if owned is None else from_rows(rows)
        beat = Beat(request=request, member_id=member.id, client=client, names=names, owned=listed)
        found = heartbeats.admit(self.group, beat, None, self, settings=SETTINGS, now=NOW)
        if assigns:
            problem = targets.problem_of(self.group, self, SETTINGS.assignors)
            self.group.set_targets(problem.epoch, problem.changed_targets(), 0, NOW)
        is_told = heartbeats.advance(self.group, found, beat, self, NOW)
        places = frozenset((topic[:1].decode(), at) for topic, each in found.holding.assigned.items() for at in each)
        return found.holding.epoch, places if is_told else None


class Member:
    """`owned` is what the application reads, and `applying` what it will read once it has run its callbacks."""

    software = ""

    def __init__(self, member_id: str, coordinator: Coordinator) -> None:
        self.id, self.coordinator, self.epoch = member_id, coordinator, 0
        self.names, self.sent_names = frozenset("a"), None
        self.told = self.owned = NOTHING
        self.applying = self.in_flight = None
        self.known = set()
        self.is_full, self.owes_report = True, False

    @property
    def reading(self):
        return self.owned | (self.applying or NOTHING)

    def send(self, *, assigns: bool) -> None:
        if self.in_flight is None:
            names, owned, is_full = self.request()
            response = self.coordinator.respond(self, names, owned, is_full=is_full, assigns=assigns)
            self.in_flight = names, owned, response

    def receive(self) -> None:
        if self.in_flight is not None:
            (names, owned, (self.epoch, told)), self.in_flight = self.in_flight, None
            self.sent_names, self.is_full = self.sent_names if names is None else names, False
            self.accept(owned, self.told if told is None else told)

    def time_out(self, *, reconnects: bool) -> None:
        if self.in_flight is not None:
            self.in_flight, self.is_full = None, True

    def look_up(self) -> None:
        self.known = self.names & self.coordinator.topics

    def poll(self) -> None:
        if self.applying is not None:
            self.owned, self.applying, self.owes_report = self.applying, None, True

    def named(self):
        return frozenset(each for each in self.told if each[0] in self.known | {name for name, _ in self.owned})


class Librdkafka(Member):
    software = "librdkafka"
    acknowledged = NOTHING
    has_begun = is_acknowledging = False

    def request(self):
        is_full = self.is_full or not self.has_begun
        is_new = self.names != self.sent_names and (self.applying is None or self.sent_names is None)
        owned = self.owned if self.owes_report else self.acknowledged if is_full else None
        return self.names if is_full or is_new else None, owned, is_full

    def time_out(self, *, reconnects: bool) -> None:
        if self.in_flight is not None:
            self.sent_names = self.sent_names if self.in_flight[0] is None else None
            self.in_flight, self.is_full = None, self.is_full or reconnects

    def send(self, *, assigns: bool) -> None:
        self.is_acknowledging = self.owes_report if self.in_flight is None else self.is_acknowledging
        super().send(assigns=assigns)

    def accept(self, owned, told) -> None:
        self.told = told
        if self.is_acknowledging:
            self.acknowledged, self.owes_report = owned, False
        if self.named() == told:
            self._begin()

    def look_up(self) -> None:
        self.known = {name for name, _ in self.told} & self.coordinator.topics
        self._begin()

    def _begin(self) -> None:
        if self.applying is None and not self.owes_report and self.named() != self.owned:
            self.applying, self.has_begun = self.named(), True


class Java(Member):
    software = "apache-kafka-java"
    has_news = False

    def request(self):
        owned, self.owes_report = self.owned if self.is_full or self.owes_report else None, False
        return self.names if self.is_full or self.names != self.sent_names else None, owned, self.is_full

    def accept(self, owned, told) -> None:
        self.told, self.has_news = told, self.has_news or told != self.told

    def poll(self) -> None:
        if self.applying is not None:
            super().poll()
        elif not self.owes_report and (self.has_news or self.named() != self.owned):
            self.applying, self.has_news = self.named(), False


class RenamedJava(Java):
    software = "unknown"


class Native(Member):
    software = "raftkafka"
    confirmed = None

    def request(self):
        is_full = self.is_full or (self.sent_names, self.confirmed) != (self.names, self.owned)
        return (self.names, self.owned, True) if is_full else (None, None, False)

    def accept(self, owned, told) -> None:
        self.told, self.confirmed = told, self.confirmed if owned is None else owned

    def poll(self) -> None:
        self.owned = frozenset(each for each in self.named() if each in self.owned or each[0] in self.names)


def check_owners(coordinator: Coordinator, members: list[Member]) -> None:
    for one, other in combinations(members, 2):
        assert not {name for name, _ in one.reading & other.reading} & coordinator.topics


def play(seed: int, kinds: list[type[Member]]) -> None:
    random, coordinator = Random(seed), Coordinator()
    members = [kind(f"m{at}", coordinator) for at, kind in enumerate(kinds)]
    weights = [[random.choice([1, 3, 9]) for _ in range(6)] for _ in members]
    for _ in range(random.randint(10, 120)):
        member = members[at := random.randrange(len(members))]
        match random.choices(["subscribe", "send", "receive", "time out", "look up", "poll"], weights[at])[0]:
            case "subscribe":
                member.names = frozenset(random.sample(NAMES, random.randint(1, 3)))
            case "send":
                member.send(assigns=random.random() < 0.8)
            case "receive":
                member.receive()
            case "time out":
                member.time_out(reconnects=random.random() < 0.5)
            case "look up":
                member.look_up()
            case "poll":
                member.poll()
        if random.random() < 0.005:
            coordinator.delete(random.choice(NAMES))
        check_owners(coordinator, members)
    for _ in range(16):
        for member in members:
            member.send(assigns=True)
            for step in (member.receive, member.look_up, member.poll, member.poll):
                step()
                check_owners(coordinator, members)
    assert coordinator.group.state is GroupState.STABLE
    assert all(name in each.names & coordinator.topics for each in members for name, _ in each.owned)
    wanted = {name for each in members for name in each.names} & coordinator.topics
    assert sum(len(each.owned) for each in members) == 2 * len(wanted)


@pytest.mark.long
@pytest.mark.parametrize("kind", [Librdkafka, Java, RenamedJava, Native])
def test_no_partition_has_two_owners_and_no_member_waits_for_ever(kind):
    for seed in range(examples(1_000)):
        try:
            play(seed, [kind, *Random(seed).choices([Librdkafka, Java, Native], k=seed % 3)])
        except Exception as error:
            error.add_note(f"seed {seed}")
            raise
