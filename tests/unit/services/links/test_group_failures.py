"""Each group of a source either advances, or the link says why not."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.model.api.links import LinkSettings
from raftkafka.model.api.mirrors import CopyOffsetsResponse
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.peer import PeerUnavailableError
from raftkafka.ports.source import Leader, SourceCluster, SourceConfig, SourceGroup, SourceTopic
from raftkafka.services.links.controller.metadata.group_failures import (
    CAUSES_SHOWN,
    LASTING_S,
    offsets_stay,
    sentences,
)
from raftkafka.services.links.controller.metadata.group_offsets import Groups
from raftkafka.services.links.controller.metadata.offset_sending import REQUEST_BYTES
from raftkafka.services.links.controller.selection import Selection

E = ErrorCode
ORDERS = SimpleNamespace(name="orders", topic_id=b"o" * 16, mirror=SimpleNamespace(epoch=1))
PARTITIONS = 100


class Sides:
    """A source with the brokers 1 and 2, and one coordinator here.

    `errors` has the failures of the source by method and group, `answers` those of the coordinator by group.
    """

    def __init__(self):
        self.now, self.errors, self.answers, self.requests, self.stored = 0.0, {}, {}, [], {}
        self.listed = {"audit": SourceGroup(1, "consumer"), "billing": SourceGroup(2, "streams")}
        self.coordinators = {"audit": 1, "billing": 2}
        self.offsets, self.own_configs, self.is_silent = {("orders", 0): (5, "")}, {}, False
        self.cluster = SourceCluster(cluster_id="", brokers={1: ("", 1), 2: ("", 2)}, topics={})
        self.context = context = Mock(peers=self)
        context.live.file.network.request_max_bytes = 100 << 20
        context.store.image.topic_ids, context.store.image.brokers, context.store.image.group_configs = (
            {OFFSETS_TOPIC},
            {7},
            {},
        )
        context.store.image.topic_by_name.return_value.partitions = [SimpleNamespace(leader=7)]
        self.link = self.new_follower()

    def new_follower(self, **patterns):
        remote = Mock(source=self, open=AsyncMock(return_value=self), metadata=self.metadata)
        led = {(ORDERS.topic_id, p): SimpleNamespace(is_verified=True, high_watermark=9) for p in range(PARTITIONS)}
        selection = Selection(LinkSettings(bootstrap_servers="", **{"groups": ("audit", "b.*"), **patterns}))
        groups = Groups(self.context, remote, selection, Mock(ask_leaders=AsyncMock(return_value=led)))
        groups._now = groups._reader._now = lambda: self.now
        return groups

    def _error(self, method, name):
        code = self.errors.get((method, name)) or self.errors.get(method)
        return code and ApiError(code, f"cannot read {name!r}")

    async def metadata(self, _):
        return self.cluster

    async def groups(self, node_id):
        if error := self._error("groups", node_id):
            raise error
        return {name: each for name, each in self.listed.items() if each.coordinator == node_id}

    async def coordinator(self, name):
        if error := self._error("coordinator", name):
            raise error
        return self.coordinators[name]

    async def committed(self, groups, *, stable_in):
        moved = {name: ApiError(E.NOT_COORDINATOR) for name, g in groups.items() if g[0] != self.coordinators[name]}
        return {name: self._error("committed", name) or moved.get(name) or dict(self.offsets) for name in groups}

    async def configs(self, _, names):
        if code := self.errors.get("configs"):
            raise ApiError(code, "no configs")
        return {name: self._error("configs", name) or self.own_configs.get(name, {}) for name in names}

    async def request(self, node_id, request, **_):
        if self.is_silent:
            raise PeerUnavailableError("node 7 did not answer")
        self.requests.append(request)
        for group in request.groups:
            if group.group_id not in self.answers:
                rows = {each.partition: each.offset for each in group.topics[0].partitions}
                self.stored.setdefault(group.group_id, {}).update(rows)
        return CopyOffsetsResponse(error_codes=tuple(self.answers.get(g.group_id, E.NONE) for g in request.groups))

    async def round(self, after_s=0.0, offset=None):
        self.now += after_s
        if offset is not None:
            self.offsets["orders", 0] = offset, ""
        return await self.link.follow([ORDERS])

    async def verdict(self):
        """What a promotion would find."""
        return (await self.link.read(self.cluster)).verdict


@pytest.fixture
async def sides():
    return Sides()


async def test_a_healthy_link_has_nothing_to_say_and_copies_a_streams_group(sides):
    assert await sides.round() == await sides.round(2 * LASTING_S) == await sides.link.follow_configs() == []
    assert sides.link.notes == []
    assert sides.stored == {"audit": {0: 5}, "billing": {0: 5}}


async def test_an_offset_below_minus_one_is_sent_after_the_other_groups_and_apart(sides):
    sides.committed = AsyncMock(return_value={"audit": {("orders", 0): (-2, "")}, "billing": {("orders", 0): (-1, "")}})
    assert await sides.round() == []
    assert [[each.group_id for each in request.groups] for request in sides.requests] == [["billing"], ["audit"]]
    assert sides.stored == {"audit": {0: -2}, "billing": {0: -1}}


async def test_one_large_group_is_spread_over_requests(sides):
    sides.offsets = {("orders", each): (3, "é" * 16_000) for each in range(PARTITIONS)}
    assert await sides.round() == []
    assert sides.stored["audit"] == sides.stored["billing"] == dict.fromkeys(range(PARTITIONS), 3)
    assert max(32_000 * sum(len(g.topics[0].partitions) for g in r.groups) for r in sides.requests) <= REQUEST_BYTES


@pytest.mark.parametrize(
    ("errors", "answers", "cause"),
    [
        ({("committed", "audit"): E.COORDINATOR_LOAD_IN_PROGRESS}, {}, "source answers COORDINATOR_LOAD_IN_PROGRESS"),
        ({("committed", "audit"): E.UNKNOWN_SERVER_ERROR}, {}, "source answers UNKNOWN_SERVER_ERROR"),
        ({}, {"audit": E.COORDINATOR_NOT_AVAILABLE}, "here, node 7, answers COORDINATOR_NOT_AVAILABLE"),
    ],
)
async def test_a_failure_that_lasts_becomes_a_problem_of_its_group_alone(sides, errors, answers, cause):
    await sides.round()
    sides.errors, sides.answers = errors, answers
    assert await sides.round(offset=6) == await sides.round(LASTING_S - 1) == []
    (problem,) = await sides.round(1)
    assert problem.startswith("the offsets of group 'audit' do not follow")
    assert problem.endswith(cause)
    assert sides.stored == {"audit": {0: 5}, "billing": {0: 6}}
    sides.errors, sides.answers = {}, {}
    assert await sides.round() == []
    assert sides.stored["audit"] == {0: 6}


async def test_a_success_in_between_restarts_the_patience(sides):
    for errors in ({"committed": E.NOT_COORDINATOR}, {}, {"committed": E.NOT_COORDINATOR}):
        sides.errors = errors
        assert await sides.round(LASTING_S) == []


async def test_a_request_that_never_arrives_is_named(sides):
    sides.is_silent = True
    await sides.round()
    (problem,) = await sides.round(LASTING_S)
    assert "'audit', 'billing'" in problem
    assert "node 7 did not answer" in problem


async def test_a_group_whose_coordinator_is_away_is_named_although_no_broker_lists_it(sides):
    await sides.round()
    del sides.listed["audit"]
    sides.errors = {"coordinator": E.COORDINATOR_NOT_AVAILABLE}
    await sides.round()
    assert await sides.round(LASTING_S) == [f"{offsets_stay(['audit'])}: the source answers COORDINATOR_NOT_AVAILABLE"]


async def test_an_offsets_partition_without_a_leader_makes_the_list_incomplete(sides):
    sides.cluster.topics[OFFSETS_TOPIC] = SourceTopic(name=OFFSETS_TOPIC, leaders=(Leader(-1, 3),))
    await sides.round()
    (problem,) = await sides.round(LASTING_S)
    assert f"{OFFSETS_TOPIC} has no leader" in problem


async def test_known_groups_advance_while_the_list_is_incomplete(sides):
    await sides.round()
    sides.errors = {("groups", 2): E.COORDINATOR_LOAD_IN_PROGRESS}
    assert await sides.round(offset=6) == []
    assert sides.stored["billing"] == {0: 6}
    (problem,) = await sides.round(LASTING_S)
    assert "does not list all its groups" in problem


async def test_a_group_with_members_here_is_a_note_for_as_long_as_it_has_them(sides):
    sides.answers = {"audit": E.NON_EMPTY_GROUP}
    assert await sides.round() == await sides.round(LASTING_S) == []
    (note,) = sides.link.notes
    assert "'audit': it has members here" in note
    sides.answers = {}
    await sides.round()
    assert sides.link.notes == []


async def test_a_group_that_the_user_may_no_longer_describe_stays_a_note(sides):
    await sides.round()
    del sides.listed["audit"]
    sides.errors = {"coordinator": E.GROUP_AUTHORIZATION_FAILED}
    await sides.round()
    assert await sides.round() == []
    (note,) = sides.link.notes
    assert "'audit' do not follow: the link's user may no longer describe it" in note
    for excluded, is_held_up in [((), True), (("audit",), False)]:
        before, sides.link = sides.link, sides.new_follower(excluded_groups=excluded)
        sides.link.succeed(before)
        assert bool((await sides.verdict()).waits) is is_held_up


def test_sentences_are_bounded_in_number_and_length():
    found = sentences(offsets_stay, {f"{each:<1000}": f"{each % 50:<1000}" for each in range(500)})
    assert len(found) == CAUSES_SHOWN + 1
    assert max(map(len, found)) < 2_000


FAILURES = [
    E.UNKNOWN_SERVER_ERROR,
    E.INVALID_REQUEST,
    E.POLICY_VIOLATION,
    E.CLUSTER_AUTHORIZATION_FAILED,
    E.GROUP_AUTHORIZATION_FAILED,
    E.NETWORK_EXCEPTION,
]


@pytest.mark.parametrize(("code", "pattern"), [(E.UNSUPPORTED_VERSION, "b.*"), *[(each, "audit") for each in FAILURES]])
async def test_without_a_list_the_named_groups_follow(sides, code, pattern):
    sides.errors, sides.link = {"groups": code}, sides.new_follower(groups=("audit", pattern))
    assert await sides.round() == await sides.round(LASTING_S) == []
    assert list(sides.stored) == ["audit"]
    verdict = await sides.verdict()
    assert not verdict.waits
    assert list(verdict.notes) == sides.link.notes != []


async def test_without_find_coordinator_an_unlisted_group_is_looked_for_at_every_broker(sides):
    sides.errors = {"coordinator": E.UNSUPPORTED_VERSION}
    await sides.round()
    del sides.listed["audit"]
    sides.coordinators["audit"] = 2
    assert await sides.round(offset=6) == sides.link.notes == []
    assert sides.stored["audit"] == {0: 6}
    sides.coordinators["audit"] = 3
    assert (await sides.verdict()).waits


@pytest.mark.parametrize("code", FAILURES)
@pytest.mark.parametrize(("method", "option"), [("groups", "--groups"), ("committed", "--exclude-groups")])
async def test_a_failure_holds_up_a_promotion_however_long_it_lasts(sides, method, option, code):
    sides.errors = {method: code}
    await sides.round()
    assert await sides.round(10 * LASTING_S)
    verdict = await sides.verdict()
    assert option in verdict.waits[0]
    assert not verdict.notes


@pytest.mark.parametrize("code", FAILURES)
async def test_configs_that_were_never_read_hold_up_a_promotion(sides, code):
    await sides.round()
    sides.errors = {"configs": code}
    await sides.link.follow_configs()
    sides.now += 10 * LASTING_S
    assert await sides.link.follow_configs()
    assert sides.link.of_configs.waits


@pytest.mark.parametrize("method", ["groups", "committed"])
async def test_a_request_that_has_worked_is_waited_for_even_after_a_change_of_the_link(sides, method):
    await sides.round()
    before, sides.link = sides.link, sides.new_follower()
    sides.link.succeed(before)
    sides.errors = {method: E.UNKNOWN_SERVER_ERROR}
    await sides.round()
    assert await sides.round(10 * LASTING_S)
    verdict = await sides.verdict()
    assert verdict.waits
    assert not verdict.notes


async def test_an_api_that_the_source_withdraws_is_waited_for(sides):
    await sides.round()
    sides.errors = {"committed": E.UNSUPPORTED_VERSION}
    assert (await sides.verdict()).waits
    sides.now += 10 * LASTING_S
    assert (await sides.verdict()).waits


async def test_unread_configs_hold_up_a_promotion_and_become_a_problem(sides):
    await sides.round()
    sides.errors = {("configs", "audit"): E.REQUEST_TIMED_OUT}
    assert await sides.link.follow_configs() == []
    assert sides.link.of_configs.waits
    sides.now += LASTING_S
    expected = "the configs of group 'audit' do not follow: the source answers REQUEST_TIMED_OUT"
    assert await sides.link.follow_configs() == [expected]


@pytest.mark.parametrize(
    ("errors", "configs"),
    [
        ({"configs": E.UNSUPPORTED_VERSION}, {}),
        ({}, {"billing": {"streams.session.timeout.ms": SourceConfig("1", True)}}),
    ],
)
async def test_configs_that_one_side_does_not_offer_are_a_note(sides, errors, configs):
    await sides.round()
    sides.errors, sides.own_configs = errors, configs
    assert await sides.link.follow_configs() == []
    assert not sides.link.of_configs.waits
    (note,) = sides.link.notes
    assert "'billing' do not follow" in note
