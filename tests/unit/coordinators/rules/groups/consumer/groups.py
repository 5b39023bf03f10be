"""Consumer groups without a broker.

A topic's name is one letter. "a0 b1" means partition 0 of topic a and partition 1 of topic b, and "a0@3" a grant in epoch 3.
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace

from raftkafka.coordinators.rules.groups.consumer import heartbeats, targets
from raftkafka.coordinators.rules.groups.consumer.heartbeats import Beat
from raftkafka.coordinators.rules.groups.consumer.loading import restored
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.consumer.partitions import TopicShape, to_rows
from raftkafka.coordinators.rules.groups.consumer.roster import Member
from raftkafka.coordinators.rules.groups.consumer.values import Holding, Matches, MemberState, Profile, TargetEpoch
from raftkafka.coordinators.rules.groups.effects import Client, Now
from raftkafka.model.api.consumer_groups import ConsumerGroupHeartbeat
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.consumer_protocol import Subscription, encode_subscription
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.settings.values import ConsumerGroupSettings

SETTINGS = ConsumerGroupSettings()
CLIENT = Client(client_id="client", client_host="/host", software=("library", "1.0"))
SESSION_S, REBALANCE_S, CLASSIC_SESSION_S = 45, 20, 10


def at(seconds: float) -> Now:
    return Now(loop_s=seconds, wall_ms=1_000_000 + int(seconds * 1000))


NOW = at(0)


def topic_id(name: str) -> bytes:
    return name.encode() * 16


class Catalog:
    """The topics a, b and c, with two partitions each. Topic d is deleted."""

    version = 0

    def __init__(self) -> None:
        self.counts = dict.fromkeys("abc", 2)

    def shape(self, name):
        return TopicShape(topic_id(name), self.counts[name]) if name in self.counts else None

    def name_of(self, topic):
        return name if (name := topic[:1].decode()) in self.counts else None


TOPICS = Catalog()


def grants(text: str):
    """The epoch of a grant is 1 unless it is given."""
    found = {}
    for each in text.split():
        found.setdefault(topic_id(each[0]), {})[int(each[1])] = int(each[3:] or 1)
    return found


def partitions(text: str):
    return {topic: frozenset(indexes) for topic, indexes in grants(text).items()}


def by_name(text: str):
    return tuple((each[0], int(each[1])) for each in text.split())


def shown(found) -> str:
    return " ".join(f"{topic[:1].decode()}{index}" for topic in sorted(found) for index in sorted(found[topic]))


def held(assigned="", *, revoking="", unreported="", epoch=3, previous=2, state=None) -> Holding:
    usual = MemberState.UNREVOKED if revoking else MemberState.STABLE
    return Holding(
        epoch=epoch,
        previous_epoch=previous,
        state=usual if state is None else state,
        assigned=grants(assigned),
        revoking=grants(revoking),
        unreported=partitions(unreported),
    )


def matching(names: str, version: int = 1) -> Matches:
    return Matches(topics=frozenset(names), version=version, time_ms=5)


def protocols(*assignors: str, topics="a", owned="", rack=None, version=3):
    subscription = Subscription(topics=tuple(topics), owned_partitions=by_name(owned), rack_id=rack)
    metadata = encode_subscription(subscription, version)
    return tuple(JoinGroupProtocol(name=name, metadata=metadata) for name in assignors or ["range"])


def member(member_id="m", holding=None, target="", *, names="ab", **profile) -> Member:
    profile = Profile(topics=frozenset(names), rebalance_timeout_ms=REBALANCE_S * 1000, **profile)
    return Member(member_id=member_id, profile=profile, target=partitions(target), holding=holding or held())


def classic_member(*arguments, **profile) -> Member:
    return member(*arguments, **{"protocols": protocols(), "session_timeout_ms": CLASSIC_SESSION_S * 1000, **profile})


def group_of(*members: Member, epoch=3, target_epoch=None) -> ConsumerMembership:
    group = ConsumerMembership("g")
    group.generation, group.target_epoch = epoch, TargetEpoch(epoch=target_epoch or epoch, time_ms=0)
    for each in members:
        group.members.add(each)
    return group


def code_of(call, *arguments, **options) -> ErrorCode:
    try:
        call(*arguments, **options)
    except ApiError as error:
        return error.code
    return ErrorCode.NONE


def overdue(group: ConsumerMembership, seconds: float) -> list[str]:
    """The members that the coordinator removes at this time. Like the coordinator, it looks only once `due_s` is over."""
    return [each.member_id for each in group.overdue(at(seconds))] if group.due_s <= seconds else []


def beat_of(member_id="m", epoch=3, *, owned=None, names=None, client=CLIENT, **fields) -> Beat:
    listed = None if owned is None else partitions(owned)
    request = ConsumerGroupHeartbeat(
        group_id="g",
        member_id=member_id,
        member_epoch=epoch,
        subscribed_topic_names=None if names is None else tuple(names),
        topic_partitions=None if listed is None else to_rows(listed),
        **fields,
    )
    names = None if names is None else frozenset(names)
    return Beat(request=request, member_id=member_id, client=client, names=names, owned=listed)


def stored_state(group: ConsumerMembership):
    members = {each.member_id: (each.profile, each.target, each.holding) for each in group.members}
    matches = {regex: each.topics for regex, each in group.matches.items()}
    return group.generation, group.topics_hash, group.target_epoch, members, matches, group.state


class Coordinator:
    """Drives one group. After each request it checks that the log loads as the group (G9), and who holds what (G1)."""

    def __init__(self, **settings) -> None:
        self.group, self.topics, self.now = ConsumerMembership("g"), Catalog(), NOW
        self.settings = replace(SETTINGS, **settings)
        self.log = {}

    def __getitem__(self, member_id: str) -> Member:
        return self.group.members.get(member_id)

    def beat(self, member_id, epoch=None, *, matches=None, assigns=True, **fields) -> tuple[int, str | None]:
        """The epoch and the assignment in the response."""
        beat = beat_of(member_id, self[member_id].holding.epoch if epoch is None else epoch, **fields)
        found = heartbeats.admit(self.group, beat, matches, self.topics, settings=self.settings, now=self.now)
        if assigns:
            self.assign()
        is_told = heartbeats.advance(self.group, found, beat, self.topics, self.now)
        self.written()
        return found.holding.epoch, shown(found.holding.assigned) if is_told else None

    def join(self, member_id, names="a", **fields) -> tuple[int, str | None]:
        return self.beat(member_id, 0, names=names, owned="", rebalance_timeout_ms=REBALANCE_S * 1000, **fields)

    def leave(self, member_id, epoch=-1, **fields) -> None:
        heartbeats.leave(self.group, beat_of(member_id, epoch, **fields).request, self.now)
        self.written()

    def assign(self) -> None:
        problem = targets.problem_of(self.group, self.topics, self.settings.assignors)
        self.group.set_targets(problem.epoch, problem.changed_targets(), targets.hash_of(problem.counts), self.now)

    def settle(self) -> None:
        """Each member applies and reports its assignments, until all have their targets."""
        for _ in range(3):
            for each in self.group.members:
                self.beat(each.member_id, owned=shown(each.holding.assigned))

    def written(self) -> list:
        records = self.group.take_records()
        self.log |= {(each.kind, each.subject): each.value for each in records}
        live = {key: value for key, value in self.log.items() if value is not None}
        loaded, used = restored("g", live, 1, self.now)
        assert stored_state(loaded) == stored_state(self.group)
        assert live.keys() <= used
        for topic in map(topic_id, "abc"):
            held_sets = [each for m in self.group.members for each in (m.holding.assigned, m.holding.revoking)]
            holders = Counter(index for each in held_sets for index in each.get(topic, ()))
            assert self.group.members.holders(topic) == dict.fromkeys(holders, 1) == holders
        return records
