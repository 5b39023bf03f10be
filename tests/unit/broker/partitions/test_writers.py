"""Who may write to a leader: clients, coordinators, and the link of a mirror."""

from functools import partial

from raftkafka.metadata.links import Mirror
from raftkafka.model.errors import DiskFullError, ErrorCode, StorageError
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.record.build import encode_values
from raftkafka.record.markers import Marker
from tests.unit.broker.partitions.lone_replica import refusal, replica

MIRROR = Mirror(link="l")


def coordinator_writes(one, epoch=-1):
    """Records, records in the open transaction of the producer 7, and its marker."""
    partition, options = one.partition, {"epoch": epoch, "now_ms": 1_000}
    return (
        partial(one.append, epoch=epoch, needs_isr=True),
        partial(partition.append_in_transaction, [(b"k", b"v", 1_000, ())], (7, 0), **options),
        partial(partition.append_marker, Marker(True, 0), producer_id=7, producer_epoch=0, **options),
    )


def link_writes(one, mirror=MIRROR):
    return (
        lambda: one.partition.append_copied(one.copy(), mirror=mirror, now_ms=1_000),
        partial(one.partition.end_copied, 7, 1_000),
    )


async def test_only_the_coordinator_writes_to_an_internal_topic():
    one = await replica("a@7t", topic=OFFSETS_TOPIC)
    one.lead((1,))
    assert refusal(one.append, is_client=True) is ErrorCode.INVALID_TOPIC_EXCEPTION
    assert [write().first_offset for write in coordinator_writes(one)] == [1, 2, 3]
    assert one.partition.last_stable_offset == 4


async def test_a_coordinator_needs_the_current_epoch_and_enough_replicas_in_sync():
    one = await replica("a@7t")
    one.lead(isr=(1,), least=2, leader_epoch=1)
    for epoch, code in (
        (0, ErrorCode.FENCED_LEADER_EPOCH),
        (1, ErrorCode.NOT_ENOUGH_REPLICAS),
        (2, ErrorCode.UNKNOWN_LEADER_EPOCH),
    ):
        assert [refusal(write) for write in coordinator_writes(one, epoch)] == [code] * 3
        assert refusal(one.append, epoch=epoch, needs_isr=True, is_client=True) is code
    assert one.log.log_end_offset == 1


async def test_a_mirror_refuses_coordinators_and_sends_them_to_the_leader_first():
    one = await replica("a@7t")
    one.partition.set_mirror(MIRROR)
    assert {refusal(write) for write in coordinator_writes(one)} == {ErrorCode.NOT_LEADER_OR_FOLLOWER}
    one.lead()
    assert {refusal(write) for write in coordinator_writes(one)} == {ErrorCode.POLICY_VIOLATION}
    assert one.log.log_end_offset == 1


async def test_a_link_is_fenced_once_the_mirror_state_has_changed():
    one = await replica()
    one.lead()
    copy, _ = link_writes(one)
    for current in (Mirror(link="l", epoch=1), None):
        one.partition.set_mirror(current)
        assert refusal(copy) is ErrorCode.FENCED_LEADER_EPOCH
    one.partition.set_mirror(MIRROR)
    assert copy().first_offset == 0


async def test_a_link_needs_a_leader_with_enough_replicas_in_sync():
    one = await replica("a@7t")
    one.partition.set_mirror(MIRROR)
    assert {refusal(write) for write in link_writes(one)} == {ErrorCode.NOT_LEADER_OR_FOLLOWER}
    one.lead(isr=(1,), least=2)
    assert {refusal(write) for write in link_writes(one)} == {ErrorCode.NOT_ENOUGH_REPLICAS}
    assert one.log.log_end_offset == 1


async def test_a_link_ends_only_open_transactions_and_only_in_a_mirror():
    one = await replica("a@7t b@8")
    one.lead((1,))
    assert one.partition.end_copied(7, 1_000) is False
    one.partition.set_mirror(MIRROR)
    assert [one.partition.end_copied(producer, 1_000) for producer in (6, 8, 7, 7)] == [False, False, True, False]
    assert (await one.files.shown(), one.partition.last_stable_offset) == ("a@7t b@8 abort@7", 3)


async def test_a_marker_of_the_records_own_epoch_is_refused_only_if_it_should_raise_the_epoch():
    one = await replica("a@7t")
    one.lead()
    *_, end = coordinator_writes(one)
    assert refusal(end, raises_epoch=True) is ErrorCode.INVALID_PRODUCER_EPOCH
    assert end().first_offset == 1


async def test_a_repeated_batch_is_not_counted_and_wakes_no_follower():
    one = await replica()
    one.lead()
    batch = encode_values([b"a", b"b"], timestamp_ms=1_000, producer_id=7, producer_epoch=0, base_sequence=0)
    for heard in ([True], []):
        follower = one.watch(follower=True)
        assert one.partition.append(memoryview(batch), -1, False, 1_000).first_offset == 0
        assert (one.log.appender.records_in, one.log.appender.bytes_in, follower) == (2, len(batch), heard)


async def test_the_records_of_a_producer_are_checked():
    one = await replica()
    one.lead()
    batch = encode_values([b"value"], timestamp_ms=1_000)
    batch[-2] ^= 1
    assert refusal(one.partition.append, memoryview(batch), -1, False, 1_000) is ErrorCode.CORRUPT_MESSAGE


async def test_a_failed_write_of_any_writer_costs_the_replica_unless_the_disk_is_only_full():
    for error, told in ((DiskFullError("full"), ["unfit"]), (StorageError("EIO"), ["device", "unfit"])):
        for at in range(3):
            one = await replica("a@7t")
            one.lead()
            one.disk.append_error = error
            assert refusal(coordinator_writes(one)[at]) is ErrorCode.KAFKA_STORAGE_ERROR
            assert (one.told, one.partition.is_leader) == (told, told == ["unfit"]), (error, at)
