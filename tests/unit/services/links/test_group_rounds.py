"""What a link's rounds tell about its groups, and how their configs follow."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import SourceConfig, SourceGroup
from raftkafka.services.links.controller.metadata.group_offsets import RESEND_S
from tests.unit.services.links.standby import GONE, Standby, ours

LOCK, RESET = "share.record.lock.duration.ms", "share.auto.offset.reset"
UNSUPPORTED = ApiError(ErrorCode.UNSUPPORTED_VERSION, "it lacks the request")


@pytest.fixture
async def here():
    here = Standby()
    here.delay_s = 0
    return here


async def follow(here):
    """The groups that a round sends to their coordinators."""
    here.sent_groups = []
    here.problems = await here.controller.follow_groups()
    return [each.group_id for each in here.sent_groups]


async def with_configs(here, kind, configs):
    here.source.listed["billing"] = SourceGroup(1, kind=kind)
    here.source.group_configs["billing"] = configs
    await follow(here)
    return await here.controller.groups.follow_configs()


def fail_configs(here, error):
    async def configs(*_):
        raise error

    here.source.configs = configs


# Offsets


async def test_unchanged_offsets_are_sent_again_only_after_a_while_or_for_a_promotion(here):
    assert (await follow(here), len(here.controller.groups)) == (["billing"], 1)
    await asyncio.sleep(RESEND_S - 1)
    assert await follow(here) == []
    await asyncio.sleep(1)
    assert await follow(here) == ["billing"]

    controller = here.controller
    ours(is_verified=False)(here)
    here.source.group_offsets["billing"] = {("orders", 0): (7, "note"), ("orders", 1): (3, "")}
    topics = await controller.mirrors()
    for _ in range(2):
        reading = await controller.groups.read(await controller.remote.metadata([]))
        led = await controller.progress.ask_leaders(topics)
        assert await controller.groups.copy(reading, topics, led, is_final=True) == {"billing": None}
    assert here.stored["billing", "orders", 1] == 3


async def test_a_group_that_returns_to_the_source_is_sent_again_at_once(here):
    await follow(here)
    offsets = here.source.group_offsets.pop("billing")
    await follow(here)
    assert len(here.controller.groups) == 0
    await asyncio.sleep(1)
    here.source.group_offsets["billing"] = offsets
    assert await follow(here) == ["billing"]
    assert here.controller.groups.moved_at == {"orders": asyncio.get_running_loop().time()}


async def test_only_a_change_of_its_own_offsets_counts_as_movement_in_a_topic(here):
    began = asyncio.get_running_loop().time()
    for orders, bills in ((1, 1), (1, 2), (1, 2)):
        here.source.group_offsets["billing"] = {("orders", 0): (orders, ""), ("bills", 0): (bills, "")}
        await follow(here)
        await asyncio.sleep(1)
    assert here.controller.groups.moved_at == {"orders": began, "bills": began + 1}


async def test_a_group_without_offsets_in_the_mirrors_is_not_sent(here):
    here.source.group_offsets["billing"] = {("foreign", 0): (7, "")}
    assert (await follow(here), len(here.controller.groups)) == ([], 0)


@pytest.mark.parametrize(
    ("code", "problems", "notes"),
    [(ErrorCode.NON_EMPTY_GROUP, 0, 1), (ErrorCode.GROUP_ID_NOT_FOUND, 1, 0), (ErrorCode.NOT_COORDINATOR, 0, 0)],
)
async def test_a_refused_group_is_sent_again_and_one_that_is_in_use_is_only_a_note(here, code, problems, notes):
    here.coordinator_errors["billing"] = code
    assert [await follow(here) for _ in range(2)] == [["billing"]] * 2
    groups = here.controller.groups
    assert (len(here.problems), len(groups.notes), len(groups)) == (problems, notes, 0)


async def test_a_coordinator_here_that_lacks_the_request_is_a_problem_in_the_end(here):
    here.coordinator_errors["billing"] = ErrorCode.UNSUPPORTED_VERSION
    await follow(here)
    await asyncio.sleep(60)
    await follow(here)
    assert len(here.problems) == 1


async def test_a_link_without_mirrors_or_groups_asks_the_source_nothing_and_has_no_notes(here):
    here.coordinator_errors["billing"] = ErrorCode.NON_EMPTY_GROUP
    await follow(here)
    cluster = await here.controller.remote.metadata([])
    here.source.faults["metadata"] = GONE
    assert (await here.controller.groups.follow([]), here.controller.groups.notes) == ([], [])
    here.alter_link(groups=())
    assert await follow(here) == []
    assert (await here.controller.groups.read(cluster)).groups == {}


@pytest.mark.parametrize("fields", [{}, {"sees_offsets_topic": True}])
async def test_the_offsets_topic_is_asked_for_only_if_the_source_is_known_to_have_it(here, fields):
    await here.controller.groups.follow(await here.controller.mirrors(MirrorState.COPYING), **fields)
    assert (here.source.offsets_leader is not None) == bool(fields)


# Configs


@pytest.mark.parametrize(("kind", "copied"), [("share", {RESET: "earliest"}), ("classic", None)])
async def test_only_the_own_configs_of_groups_that_can_have_any_are_copied_and_only_once(here, kind, copied):
    configs = {RESET: SourceConfig("earliest", True), LOCK: SourceConfig("30000", False)}
    assert (await with_configs(here, kind, configs), here.image.group_configs.get("billing")) == ([], copied)
    index = here.index
    await here.controller.groups.follow_configs()
    assert here.index == index


@pytest.mark.parametrize(("kind", "problems", "notes"), [("share", 1, 0), ("streams", 0, 1)])
async def test_a_config_that_cannot_be_set_here_is_a_problem_except_for_a_streams_group(here, kind, problems, notes):
    found = await with_configs(here, kind, {"unknown": SourceConfig("1", True)})
    assert (len(found), len(here.controller.groups.notes)) == (problems, notes)
    assert "the configs of group 'billing' do not follow" in [*found, *here.controller.groups.notes][0]


@pytest.mark.parametrize(("has_worked", "notes", "waits"), [(False, 1, 0), (True, 0, 1)])
async def test_configs_that_the_source_has_served_hold_up_a_promotion_also_under_new_settings(
    here, has_worked, notes, waits
):
    if not has_worked:
        fail_configs(here, UNSUPPORTED)
    await with_configs(here, "share", {})
    before = here.controller
    here.alter_link(throttled_rate=1)
    here.controller.succeed(before)
    fail_configs(here, UNSUPPORTED)
    await with_configs(here, "share", {})
    verdict = here.controller.groups.of_configs
    assert (len(verdict.notes), len(verdict.waits)) == (notes, waits)


async def test_new_settings_keep_what_the_source_has_served_and_what_it_hides(here):
    def refuse(error):
        async def committed(groups, **_):
            return dict.fromkeys(groups, error)

        here.source.committed = committed

    await follow(here)
    here.source.listed = {}
    refuse(ApiError(ErrorCode.GROUP_AUTHORIZATION_FAILED, "it is hidden"))
    await follow(here)
    before = here.controller
    here.alter_link(throttled_rate=1)
    here.controller.succeed(before)
    here.source.listed = {"other": SourceGroup(1)}
    refuse(UNSUPPORTED)
    reading = await here.controller.groups.read(await here.controller.remote.metadata([]))
    assert [name in " ".join(reading.verdict.waits) for name in ("billing", "other")] == [True, True]
