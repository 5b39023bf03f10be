"""A follower keeps an imported log that the leader lacks, and an empty leader hands the partition over to it."""

from types import SimpleNamespace

import pytest

from raftkafka.broker.replication.followed import OFFER_BYTES
from raftkafka.broker.replication.progress import note_progress
from raftkafka.model.api.fetch import (
    START_AGAIN,
    EpochEndOffset,
    Fetch,
    FetchPartition,
    FetchPartitionResponse,
    FetchResponse,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.fetch_table import table_of
from raftkafka.model.ids import NO_EPOCH
from raftkafka.record.build import encode_values
from raftkafka.storage.saved_log import IMPORTED_SUFFIX
from raftkafka.storage.segment.segment import file_name
from tests.unit.broker.replication.following import EPOCH, following
from tests.unit.broker.replication.lone_replica import LoneReplica, stored_batch
from tests.unit.storage.replica.leading import everybody, ids, lead, local


def mark_imported(follower, end):
    path = f"{follower.log.directory}/{file_name(end, IMPORTED_SUFFIX)}"
    follower.replica.disk.write_atomic(path, b"")
    follower.log.saved.imported_end = end
    return path


def offers(follower):
    follower.followed.pausing.end(follower.key)
    follower.followed.look()
    return follower.followed.session.rows[follower.key].max_bytes == OFFER_BYTES


async def test_an_import_that_the_leader_has_compacted_since_is_copied_again():
    follower = await following(watermark=0)
    path = mark_imported(follower, 3)
    follower.take(diverging_epoch=START_AGAIN)
    assert (follower.offsets, offers(follower), follower.replica.disk.exists(path)) == ((0, 0, 0), False, False)


@pytest.mark.parametrize("leader_end", [0, 2])
async def test_an_import_that_the_leader_lacks_is_kept_and_offered(leader_end):
    follower = await following(watermark=0)
    mark_imported(follower, 3)
    assert not offers(follower)
    follower.take(diverging_epoch=EpochEndOffset(epoch=0, end_offset=leader_end))
    assert (follower.offsets, offers(follower)) == ((0, 0, 3), True)
    follower.replica.become(leader=3, leader_epoch=EPOCH + 1)  # it may have the records
    follower.followed.add(follower.replica)
    assert not offers(follower)


def asks(follower):
    follower.followed.pausing.end(follower.key)
    follower.followed.touched[follower.key] = None
    follower.followed.look()
    return follower.followed.session.rows[follower.key]


def answer(follower, **fields):
    response = FetchPartitionResponse(**follower.key._asdict(), **fields)
    follower.answers.take({follower.key: asks(follower)}, FetchResponse(partitions=(response,)))


@pytest.mark.parametrize(
    ("leader", "goes_on"),
    [
        pytest.param({"high_watermark": 0}, True, id="empty"),
        pytest.param({"records": stored_batch(0), "high_watermark": 8}, True, id="the import"),
        pytest.param({"records": stored_batch(3), "high_watermark": 8}, True, id="only later records"),
        pytest.param({"records": encode_values([b"own"], timestamp_ms=5), "high_watermark": 8}, False, id="its own"),
        pytest.param({"high_watermark": 8}, False, id="no room"),
        pytest.param({"error_code": ErrorCode.NOT_LEADER_OR_FOLLOWER}, False, id="refused"),
    ],
)
async def test_an_import_counts_for_nothing_until_it_is_compared_with_the_leaders_first_batch(leader, goes_on):
    follower = await following(watermark=0)
    mark_imported(follower, 3)
    follower.followed.add(follower.replica)
    follower.take(records=stored_batch(3), high_watermark=4)  # the response to an earlier request
    answer(follower, **leader)
    row = asks(follower)
    assert (row.current_leader_epoch, row.fetch_offset) == ((EPOCH, 3) if goes_on else (NO_EPOCH, 0))
    assert follower.offsets == (0, 0, 3)


async def test_the_comparison_begins_at_the_leaders_start():
    follower = await following(watermark=0)
    mark_imported(follower, 3)
    follower.followed.add(follower.replica)
    answer(follower, error_code=ErrorCode.OFFSET_OUT_OF_RANGE, log_start_offset=2)
    assert asks(follower).fetch_offset == 2
    answer(follower, records=stored_batch(2), high_watermark=3)
    assert asks(follower).current_leader_epoch == EPOCH


async def test_an_import_without_records_keeps_its_offsets():
    follower = await following(end=0)
    follower.take(error_code=ErrorCode.OFFSET_OUT_OF_RANGE, log_start_offset=5)
    mark_imported(follower, 5)
    follower.take(error_code=ErrorCode.OFFSET_OUT_OF_RANGE, log_start_offset=0)
    assert (follower.offsets, offers(follower)) == ((5, 5, 5), True)


async def test_records_behind_an_import_are_truncated():
    follower = await following(watermark=0)
    mark_imported(follower, 2)
    follower.take(diverging_epoch=EpochEndOffset(epoch=0, end_offset=2))
    assert (follower.offsets, offers(follower)) == ((0, 0, 2), False)


async def test_a_committed_import_yields_to_an_unclean_election():
    follower = await following(watermark=3)
    mark = mark_imported(follower, 3)
    for end in (1, 0):
        follower.take(diverging_epoch=EpochEndOffset(epoch=0, end_offset=end))
        assert follower.offsets == (0, end, end)
    assert not follower.replica.disk.exists(mark)


@pytest.mark.parametrize(
    ("max_bytes", "copied", "written", "proposal"),
    [(OFFER_BYTES, 0, 0, [2]), (OFFER_BYTES, 1, 0, [2]), (OFFER_BYTES, 1, 1, None), (1, 0, 0, None)],
)
async def test_a_leader_without_records_of_its_own_gives_way_only_to_an_offer(max_bytes, copied, written, proposal):
    replica = await LoneReplica.open()
    for _ in range(copied):
        replica.copy_batch()
    replica.become(leader_epoch=EPOCH)
    for _ in range(written):
        replica.produce(b"own")
    key = replica.topic_partition
    wanted = FetchPartition(
        **key._asdict(), current_leader_epoch=EPOCH, fetch_offset=3, last_fetched_epoch=0, max_bytes=max_bytes
    )
    session = SimpleNamespace(rows={key: SimpleNamespace(key=key, asked=wanted)})
    note_progress({key: replica}, session, table_of(Fetch(replica_id=2, replica_epoch=1, partitions=(wanted,))))
    assert ids(replica.leader.isr_proposal(replica.now(), everybody)) == proposal


def test_a_leader_with_a_record_never_hands_over():
    leader = lead(isr=(1,))
    leader.on_offer(2, 10)
    assert leader.isr_proposal(100.0, lambda _: False) is None
    local(leader, 1)
    assert leader.isr_proposal(100.0, everybody) is None


def test_nothing_is_committed_during_a_handover():
    leader = lead(isr=(1,))
    leader.on_offer(2, 10)
    leader.on_isr_proposed(leader.isr_proposal(100.0, everybody))
    local(leader, 1)
    assert leader.high_watermark == 0
    leader.on_isr_refused(partition_epoch=leader.partition_epoch)
    assert leader.high_watermark == 1
