"""A restore of one topic takes a partial restore point if, and only if, that keeps every promise for the topic."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.model.backup import SELECTIVE_RESTORES, RestoreState
from raftkafka.model.tiers import NO_HEAD
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.services.backup.controller.completeness import READS_MAX
from raftkafka.services.backup.controller.consistent_cut import take_cut
from raftkafka.services.backup.controller.store_doubts import DOUBTED_MS
from raftkafka.services.backup.controller.upload import Uploads
from tests.unit.services.backup.controlled import Controlled
from tests.unit.services.backup.restoring import Restoring
from tests.unit.storage.backup.trails import trail

TOPICS = ("orders", "bills", OFFSETS_TOPIC, TRANSACTIONS_TOPIC)
UNSAVED = trail(0, 10, is_whole=False)
IN_DOUBT = trail(0, 10)._replace(head=replace(NO_HEAD, manifest="manifest"), since_ms=DOUBTED_MS)


@pytest.fixture
async def here():
    made = Restoring()
    made.lost.add(1_000, *TOPICS)
    return made


def add_partial(here, time_ms, topics=TOPICS, *, level=SELECTIVE_RESTORES, **trails):
    """`bills` has no leader."""
    here.lost.add(time_ms, *topics, is_complete=False, trails={"bills": UNSAVED} | trails, feature_level=level)


async def choice(here, **fields):
    plan = (await here.begin(is_plan=True, **fields)).plan
    assert plan.is_complete
    return plan.time_ms


async def test_only_the_other_topics_take_the_newest_point(here):
    for time_ms in (2_000, 3_000):
        add_partial(here, time_ms)
    assert [await choice(here, topic=each) for each in ("orders", "bills", "")] == [3_000, 1_000, 1_000]
    assert [await choice(here, topic="orders", at_ms=each) for each in (1_999, 2_999)] == [1_000, 2_000]
    assert (await here.begin(is_plan=True, topic="orders", at_ms=2_000)).plan.notes == ()
    here.lost.damage(3)
    assert await choice(here, topic="orders") == 2_000
    here.lost.add(4_000, *TOPICS)
    assert await choice(here, topic="orders") == 4_000


@pytest.mark.parametrize(
    "fault",
    [
        {"orders": UNSAVED},
        {"orders": IN_DOUBT},
        {OFFSETS_TOPIC: UNSAVED},
        {TRANSACTIONS_TOPIC: UNSAVED},
        {"level": SELECTIVE_RESTORES - 1},
    ],
    ids=["its records", "its remote log", "offsets", "commits", "an earlier release"],
)
async def test_a_point_that_may_lack_anything_of_the_topic_is_passed_over(here, fault):
    add_partial(here, 2_000)
    add_partial(here, 3_000, **fault)
    assert await choice(here, topic="orders") == 2_000


async def test_a_topic_that_is_deleted_while_all_points_are_partial_comes_from_its_last_one(here):
    add_partial(here, 2_000)
    add_partial(here, 3_000, TOPICS[1:])
    assert await choice(here, topic="orders") == 2_000


@pytest.mark.parametrize(("later", "chosen"), [(READS_MAX - 1, 2_000), (READS_MAX, 1_000)])
async def test_the_search_is_bounded(here, later, chosen):
    add_partial(here, 2_000)
    for number in range(later):
        add_partial(here, 2_001 + number, orders=UNSAVED)
    assert await choice(here, topic="orders") == chosen


async def test_the_restore_of_such_a_topic_ends_complete():
    here = Restoring()
    here.save(changed={"bills": {"is_whole": False}}, is_complete=False, feature_level=SELECTIVE_RESTORES)
    done = await here.restore(topic="orders")
    assert (done.state, done.report.is_complete, here.offsets()) == (
        RestoreState.DONE,
        True,
        {("billing", "orders"): 7},
    )


@pytest.mark.parametrize("has_held", [True, False])
async def test_a_round_records_the_commits_that_were_not_held(has_held):
    here = Controlled()
    here.create(TRANSACTIONS_TOPIC, (2,))
    if not has_held:
        here.answers["CutLogs"] = lambda *_: None
    uploads = Uploads(here.context, here, generation=1, purpose="test")
    uploads.add_cut(await take_cut(here.context, here.services, 1), {})
    assert [each.is_whole for each in uploads.trails.values()] == ([] if has_held else [False])
