"""Clients cannot write to a mirror, and the source's producers leave no trace that would hinder them afterwards (L9)."""

from __future__ import annotations

import pytest

from raftkafka.broker.partitions.mirror_rules import write_refusal
from raftkafka.metadata.links import Mirror
from raftkafka.model.api.links import MirrorState
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC, SCHEMAS_TOPIC
from raftkafka.record.build import encode_values
from raftkafka.record.copying import is_stand_in
from raftkafka.record.header import TRANSACTIONAL, iter_headers, set_attributes, stamp
from raftkafka.record.markers import Marker, encode_marker, read_marker

RETRIED, REFUSED = ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.POLICY_VIOLATION


def test_clients_retry_a_write_only_if_its_topic_is_about_to_open():
    for topic, mirror, has_registry, code in (
        ("t", None, True, None),
        (SCHEMAS_TOPIC, None, False, None),
        (SCHEMAS_TOPIC, None, True, REFUSED),
        (OFFSETS_TOPIC, None, False, ErrorCode.INVALID_TOPIC_EXCEPTION),
        ("t", Mirror(link=RESTORE_MARK), False, RETRIED),
        ("t", Mirror(link="l", state=MirrorState.PROMOTING), False, RETRIED),
        ("t", Mirror(link="l", state=MirrorState.FORCING), False, RETRIED),
        ("t", Mirror(link="l", state=MirrorState.COPYING), False, REFUSED),
        ("t", Mirror(link="l", state=MirrorState.STOPPED), False, REFUSED),
    ):
        refusal = write_refusal(topic, mirror, has_registry)
        assert (refusal and refusal.code) is code, (topic, mirror)


def batch(producer_id, *, epoch=0, attributes=0):
    made = encode_values([b"v"], timestamp_ms=1_000, producer_id=producer_id, producer_epoch=epoch, base_sequence=0)
    set_attributes(made, 0, attributes)
    return made


@pytest.fixture
async def mirrored(os_world):
    os_world.start_brokers(1)
    os_world.run()
    partition = await os_world.leading("orders")
    partition.set_mirror(Mirror(link="l"))
    return partition


def copy(partition, *batches):
    for each in batches:
        stamp(each, 0, partition.log.log_end_offset, partition.leader_epoch)
        partition.append_copied(bytes(each), mirror=partition.mirror, now_ms=1_000)


@pytest.mark.parametrize(("end_offsets", "offsets"), [((2,), [2, 1]), ((), [0, 1])], ids=["copied", "added later"])
async def test_a_new_producer_with_the_id_of_a_foreign_one_is_not_taken_to_repeat_a_batch(
    os_world, mirrored, end_offsets, offsets
):
    copy(mirrored, batch(7), batch(8))
    mirrored.set_mirror(Mirror(link="l", state=MirrorState.PROMOTED, end_offsets=end_offsets, foreign_ids_below=8))
    responses = [os_world.send(mirrored, acks=1, records=memoryview(batch(each))) for each in (7, 8)]
    assert [each.partitions[0].base_offset for each in responses] == offsets


async def test_a_stand_in_marker_lowers_no_epoch(mirrored):
    earlier = encode_marker(Marker(True, 5), producer_id=7, producer_epoch=2, timestamp_ms=1_000)
    copy(mirrored, earlier, *[batch(each, epoch=2, attributes=TRANSACTIONAL) for each in (7, 8)])
    mirrored.end_copied(7, 1_000, least_epoch=1)
    mirrored.end_copied(8, 1_000, least_epoch=3, commits=True)
    stored = (await mirrored.log.reads.read_cold(3, max_bytes=1 << 20, end=5)).records
    markers = [(read_marker(stored, at), each.producer_epoch, is_stand_in(each)) for at, each in iter_headers(stored)]
    assert markers == [(Marker(False, 5), 2, True), (Marker(True, 0), 3, True)]
