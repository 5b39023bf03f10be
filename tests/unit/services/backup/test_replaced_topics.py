"""A restore replaces a topic that has its name only if that is empty for good. Otherwise the topic keeps its records."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.metadata.commands import DeleteTopic
from raftkafka.metadata.decide import replaced_topics, restores
from raftkafka.metadata.links import Mirror
from raftkafka.model.api.backup_steps import FilledLog, FillLogsResponse
from raftkafka.model.api.links import MirrorState
from raftkafka.model.api.offsets import ListOffsetsPartitionResponse, ListOffsetsResponse
from raftkafka.model.backup import RestoreState
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.services.backup.controller import clearing, restore_start
from tests.unit.services.backup.controlled import OWN, Backup, refusal, topic
from tests.unit.services.backup.restoring import NOW_MS, Restoring
from tests.unit.storage.backup.trails import trail

EXISTS = ErrorCode.TOPIC_ALREADY_EXISTS


class Occupied(Restoring):
    """A client has created `orders`. Its leader reports `end` while the topic is open, and `held` under the hold."""

    def __init__(self):
        super().__init__()
        self.create("orders", (1,))
        self.early_id = self.image.topic_ids["orders"]
        self.early_epoch = self.early.partitions[0].leader_epoch
        self.end, self.code, self.held = 0, ErrorCode.NONE, {"end": 0}
        self.answers |= {"ListOffsets": self.list_offsets, "FillLogs": self.fill_or_report}
        self.save()

    def list_offsets(self, _, request):
        fields = {"offset": self.end, "error_code": self.code}
        rows = [
            ListOffsetsPartitionResponse(topic_id=each.topic_id, partition=each.partition, **fields)
            for each in request.partitions
        ]
        return ListOffsetsResponse(partitions=tuple(rows))

    def fill_or_report(self, node_id, request):
        if request.jobs[0].topic_id != self.early_id:
            return self.fill(node_id, request)
        return FillLogsResponse(logs=(FilledLog(**{"leader_epoch": self.early_epoch} | self.held),))

    @property
    def early(self):
        return self.image.topics.get(self.early_id)


@pytest.fixture
async def here():
    made = Occupied()
    yield made
    await made.tasks.stop()


@pytest.mark.parametrize("fields", [{}, {"topic": "orders"}, {"topic": "bills", "new_name": "orders"}])
async def test_an_empty_topic_is_closed_at_the_start_and_then_replaced(here, fields):
    plan = (await here.begin(is_plan=True, **fields)).plan
    assert "empty topics that are replaced, with their configs: orders" in plan.notes
    assert not here.early.is_mirrored
    await here.begin(**fields)
    assert replaced_topics.is_held(here.early)
    assert (await here.work()).state is RestoreState.DONE
    assert (here.early, "orders" in here.names(are_closed=False)) == (None, True)


async def test_an_empty_topic_that_the_backup_lacks_stays(here):
    here.create("other", (1,))
    other = here.image.topic_by_name("other")
    assert (await here.restore()).state is RestoreState.DONE
    assert here.image.topic_by_name("other") == other


async def test_an_empty_topic_that_appears_during_the_restore_is_replaced(here):
    await here.begin()
    here.apply(replaced_topics.release(here.early))
    assert (await here.work(seconds=2)).state is RestoreState.DONE
    assert here.early is None


@pytest.mark.parametrize("fields", [{}, {"topic": "orders"}])
@pytest.mark.parametrize("obstacle", ["records", "error", "silence", "no deletions", "link"])
async def test_a_topic_that_is_not_known_to_be_empty_and_replaceable_refuses_the_restore(here, obstacle, fields):
    if obstacle == "records":
        here.end = 1
    elif obstacle == "error":
        here.code = ErrorCode.NOT_LEADER_OR_FOLLOWER
    elif obstacle == "silence":
        here.answers["ListOffsets"] = lambda *_: None
    elif obstacle == "no deletions":
        here.context.live.file = replace(here.settings, delete_topic_enable=False)
    else:
        linked = replace(here.early, mirror=Mirror(link="east", state=MirrorState.PROMOTED))
        here.image = replace(here.image, topics={**here.image.topics, here.early_id: linked})
    assert (await refusal(here.begin(**fields))).code is EXISTS
    assert (here.image.backup.restore, here.early.is_mirrored) == (None, False)


async def test_a_topic_that_got_a_record_before_the_hold_is_opened_again_and_named(here):
    await here.begin()
    here.end, here.held = 1, {"end": 1}
    assert (await here.work(seconds=5)).state is RestoreState.RUNNING
    assert not here.early.is_mirrored
    assert "topic 'orders' meanwhile, or written to it" in here.restorer.describe().problem


@pytest.mark.parametrize("report", [{"end": -1}, {"end": 0, "leader_epoch": 99}], ids=["no hold yet", "other epoch"])
async def test_only_the_current_leader_under_the_hold_confirms_that_a_log_is_empty(here, report):
    here.held = report
    await here.begin()
    await here.work(seconds=5)
    assert replaced_topics.is_held(here.early)
    here.held = {"end": 0}
    await asyncio.sleep(5)
    assert (here.early, here.image.backup.restore.state) == (None, RestoreState.DONE)


async def test_a_cancelled_restore_opens_a_held_topic_and_a_later_one_can_replace_it(here):
    await here.begin()
    here.apply(*restores.cancel(here.image, "first"))
    assert (here.names(are_closed=False), here.names(are_closed=True)) == (["orders"], [])
    assert here.image.backup.running is None
    assert (await here.restore(restore_id="second")).state is RestoreState.DONE
    assert here.early is None


async def test_no_name_is_ever_free_although_one_decision_cannot_replace_all_topics(here, monkeypatch):
    for module in (clearing, restore_start):
        monkeypatch.setattr(module, "TOPICS_AT_ONCE", 1)
    here.create("bills", (1,))
    here.lost.add(NOW_MS + 1, "first", "second", "orders", "bills")
    await here.begin()
    saved, running = here.lost.newest.image, here.image.backup.running
    here.answers["FillLogs"] = lambda _, request: FillLogsResponse(
        logs=tuple(FilledLog(end=0, leader_epoch=here.early_epoch) for _ in request.jobs)
    )
    for left in (1, 0):
        await clearing.clear_names(here.context, here.context.commit, saved, running)
        assert {"orders", "bills"} <= set(here.names(are_closed=True))
        assert len(restores.occupants(here.image, saved, running)) == left


async def test_a_schema_that_is_registered_during_the_restore_gets_the_advice_that_works(here):
    here.lost.add(NOW_MS + 1, "orders", SCHEMAS_TOPIC)
    await here.begin()
    here.apply(DeleteTopic(topic_id=here.image.topic_ids[SCHEMAS_TOPIC]))
    here.create(SCHEMAS_TOPIC, (1,))
    here.end = 1
    await here.work(seconds=5)
    assert "run rk schema delete-all" in here.restorer.describe().problem


def saved_empty(here, own):
    return own.add(NOW_MS, here.early, trails={"orders": trail(0, 0)})


@pytest.mark.parametrize("fields", [{}, {"topic": "orders"}])
async def test_the_own_backup_of_the_empty_topic_is_not_the_one_that_is_meant(here, fields):
    saved_empty(here, Backup(here.bucket, OWN))
    assert (await here.begin(is_plan=True, **fields)).prefix == "lost"
    del here.bucket.objects[here.lost.newest.id.name("lost")]
    assert await refusal(here.begin(**fields)) is not None


async def test_a_deleted_topic_is_restored_over_the_empty_one_that_took_its_name(here):
    here.bucket.objects.clear()
    own = saved_empty(here, Backup(here.bucket, OWN).add(NOW_MS - 1, topic("orders")))
    assert (await here.begin(is_plan=True, topic="orders")).plan.time_ms == NOW_MS - 1
    own.add(NOW_MS + 1, here.early)  # The topic had records, which its replicas have lost.
    assert (await here.begin(is_plan=True, topic="orders")).plan.time_ms == NOW_MS + 1
