"""A restore gives each group's positions to its coordinator, in parts that it can store."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.coordinators.groups.offset_parts import ROW_BYTES
from raftkafka.coordinators.rules.groups import records
from raftkafka.coordinators.rules.groups.partition_of import partition_of
from raftkafka.coordinators.rules.groups.share.records import Kind, ShareRecord, StoredState
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.losses import Losses
from raftkafka.coordinators.rules.shares.spans import Span, State
from raftkafka.model.api.backup_steps import GroupPositions
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.object_store import StoreError
from raftkafka.record.build import encode_records
from raftkafka.services.backup.controller.group_offsets import PART_BYTES, PARTS_MAX, read_positions, send_positions
from tests.unit.services.backup.controlled import Controlled, refusal, topic
from tests.unit.services.backup.restoring import commit
from tests.unit.services.backup.saved_logs import PREFIX, SAVED, Saved
from tests.unit.storage.backup.trails import trail

NEW_ID = b"n" * 16
NEXT = 500
LOSSES = Losses(given_up=1, expired=2, last_ms=3)


def batch_of(found):
    return bytes(encode_records([(*records.encode(each), 1, ()) for each in found]))


def share_group(*snapshots, first_count=1, topic_id=SAVED.topic_id):
    """The records of the group `jobs`, with a snapshot for each of the first partitions."""
    values = [(Kind.EPOCH, None, 3), (Kind.TOPIC, topic_id, first_count)]
    for index, each in enumerate(snapshots):
        state = StoredState(leader_epoch=4, claim="claim", number=1, snapshot=each)
        values.append((Kind.STATE, SAVED._replace(topic_id=topic_id, partition=index), state))
    return batch_of([ShareRecord(kind=kind, group_id="jobs", subject=key, value=value) for kind, key, value in values])


def spans(*ranges):
    return [Span(first, last, State.AVAILABLE, 2, 1) for first, last in ranges]


async def read(here, offsets_log, *, orders=None, partitions=1, skips_damage=False):
    trails = {OFFSETS_TOPIC: offsets_log, "orders": orders or trail(0, 30)}
    here.lost.add(1, topic("orders", partitions=partitions), "bills", OFFSETS_TOPIC, trails=trails, committing=[1])
    found = await read_positions(
        here.reader,
        PREFIX,
        here.lost.newest,
        {SAVED.topic_id: NEW_ID},
        {NEW_ID: (NEXT,) * partitions},
        skips_damage=skips_damage,
    )
    return found.parts


@pytest.fixture
async def here():
    return Saved()


# Share groups


async def test_a_share_group_keeps_its_unfinished_jobs_and_losses_but_no_leader_epoch(here):
    saved = snapshot.encode(20, spans((3, 4), (8, 8)), 4, LOSSES)
    other_topic = share_group(saved, topic_id=topic("bills").topic_id)
    jobs, billing = sorted(
        await read(here, here.log(share_group(saved) + other_topic + commit("billing", 7))),
        key=lambda each: each.group_id != "jobs",
    )
    assert (jobs.is_share_group, billing.is_share_group, billing.positions[0].metadata) == (True, False, "note")
    expected = snapshot.encode(20, spans((3, 4), (8, 8)), -1, LOSSES)
    assert [(each.topic_id, each.partition, each.snapshot) for each in jobs.positions] == [(NEW_ID, 0, expected)]


async def test_a_share_group_reads_a_later_partition_from_its_start_and_has_no_position_in_an_unread_one(here):
    (jobs,) = await read(here, here.log(share_group(snapshot.encode(5), b"", first_count=3)), partitions=4)
    assert {each.partition: each.snapshot for each in jobs.positions} == {0: snapshot.encode(5), 3: snapshot.encode(0)}


async def test_no_share_group_skips_new_records_because_it_has_finished_lost_ones():
    for is_whole, (next_offset, *ranges), (expected_next, *expected) in [
        (False, (15,), (NEXT,)),
        (False, (9, (2, 3)), (9, (2, 3))),
        (False, (15, (2, 3), (9, 11), (13, 13)), (NEXT, (2, 3), (9, 9))),
        (False, (15, (10, 12)), (NEXT,)),
        (True, (10, (2, 3)), (NEXT, (2, 3))),
        (True, (15,), (NEXT,)),  # An operator has set this offset.
    ]:
        here = Saved()
        saved = share_group(snapshot.encode(next_offset, spans(*ranges), 4))
        orders = trail(0, 10)._replace(end=10 if is_whole else 20, is_whole=is_whole)
        (jobs,) = await read(here, here.log(saved), orders=orders)
        assert jobs.positions[0].snapshot == snapshot.encode(expected_next, spans(*expected)), (next_offset, ranges)


# Consumer groups


@pytest.mark.parametrize(("saved", "restored"), [(-2, -2), (-1, -1), (29, 29), (30, NEXT), (99, NEXT)])
async def test_only_a_group_that_has_read_all_restored_records_moves_to_the_first_new_one(here, saved, restored):
    (billing,) = await read(here, here.log(commit("billing", saved)))
    assert billing.positions[0].offset == restored


@pytest.mark.parametrize(("expiry_ms", "retention_ms"), [(-1, 0), (50, 40)])
async def test_a_position_has_the_retention_that_its_commit_asked_for(here, expiry_ms, retention_ms):
    value = records.CommittedOffset(offset=3, commit_timestamp_ms=10, expire_timestamp_ms=expiry_ms)
    saved = batch_of([records.OffsetRecord(group_id="billing", topic="orders", partition=0, value=value)])
    (billing,) = await read(here, here.log(saved))
    assert billing.positions[0].retention_ms == retention_ms


async def test_a_group_that_has_not_read_an_added_partition_begins_at_its_first_restored_record(here):
    value = records.CommittedOffset(
        offset=0, commit_timestamp_ms=1, topic_id=SAVED.topic_id, known_partitions=1, is_start=True
    )
    record = records.OffsetRecord(group_id="billing", topic="orders", partition=0, value=value)
    row = (*records.encode(record, topic(OFFSETS_TOPIC).topic_id), 1, ())
    (billing,) = await read(here, here.log(bytes(encode_records([row]))), orders=trail(4, 10))
    assert billing.positions[0].offset == 4


async def test_only_offsets_of_the_saved_topic_are_restored_and_none_of_an_earlier_one_of_its_name(here):
    rows = []
    for group, topic_id in (("current", SAVED.topic_id), ("earlier", b"e" * 16)):
        value = records.CommittedOffset(offset=7, commit_timestamp_ms=1, topic_id=topic_id)
        record = records.OffsetRecord(group_id=group, topic="orders", partition=0, value=value)
        rows.append((*records.encode(record, topic(OFFSETS_TOPIC).topic_id), 1, ()))
    (found,) = await read(here, here.log(bytes(encode_records(rows))))
    assert (found.group_id, found.positions[0].topic_id) == ("current", NEW_ID)


async def test_no_transaction_is_taken_for_committed_if_its_marker_may_be_lost(here):
    log = here.log(commit("billing", 7) + commit("billing", 8, producer_id=1), commit("billing", 9))
    here.remove(log, 1)
    (billing,) = await read(here, log, skips_damage=True)
    assert billing.positions[0].offset == 7


async def test_a_store_that_does_not_answer_is_no_damage_to_skip(here):
    here.bucket.fails = lambda *_: True
    with pytest.raises(StoreError, match="no answer"):
        await read(here, here.log(commit("billing", 7)), skips_damage=True)


@pytest.mark.parametrize(("more", "sizes"), [(0, [2, 2, 1]), (1, [1] * 5)])
async def test_a_part_has_as_many_offsets_as_fit_even_if_each_character_takes_four_bytes(here, more, sizes):
    metadata = "m" * ((PART_BYTES // 2 - ROW_BYTES) // 4 - len("group") + more)
    value = records.CommittedOffset(offset=1, metadata=metadata, commit_timestamp_ms=1)
    saved = [records.OffsetRecord(group_id="group", topic="orders", partition=at, value=value) for at in range(5)]
    parts = await read(here, here.log(batch_of(saved)), partitions=5)
    assert [len(each.positions) for each in parts] == sizes


@pytest.mark.long
async def test_large_states_of_a_share_group_go_into_separate_parts(here):
    count = PART_BYTES // 2 // (len(snapshot.encode(9, spans((0, 0)))) - len(snapshot.encode(9)))
    saved = snapshot.encode(2 * count, spans(*[(2 * at, 2 * at) for at in range(count)]))
    parts = await read(
        here, here.log(share_group(saved, saved, first_count=2)), orders=trail(0, 3 * count), partitions=2
    )
    assert [len(each.positions) for each in parts] == [1, 1]


# Coordinators


def groups(count):
    return [GroupPositions(group_id=f"group-{at}", is_share_group=False, positions=()) for at in range(count)]


async def test_each_group_goes_once_to_its_own_coordinator_in_requests_of_bounded_size():
    here, parts = Controlled(), groups(3 * PARTS_MAX)
    here.create(OFFSETS_TOPIC, (2,), (1,))
    assert await send_positions(here.context, parts) == set()
    sent = [(group.group_id, node_id) for node_id, request in here.requests for group in request.groups]
    assert sorted(sent) == sorted([(each.group_id, 2 - partition_of(each.group_id, 2)) for each in parts])
    assert max([len(request.groups) for _, request in here.requests]) == PARTS_MAX


async def test_the_offsets_topic_is_created_only_if_it_is_missing_and_a_group_needs_it():
    async def create():
        here.create(OFFSETS_TOPIC, (1,))  # A second call fails.

    here = Controlled()
    assert (await refusal(send_positions(here.context, groups(1)))).code is ErrorCode.COORDINATOR_NOT_AVAILABLE
    context = replace(here.context, create_offsets_topic=create)
    await send_positions(context, [])
    assert not here.image.topics
    for _ in range(2):
        await send_positions(context, groups(1))
    assert len(here.sent("RestoreGroups")) == 2
