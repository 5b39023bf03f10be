"""A leader appends each marker once, and confirms it when it is committed."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.coordinators.transactions import marker_writing
from raftkafka.coordinators.transactions.marker_writing import MarkerWriter
from raftkafka.metadata.links import Mirror
from raftkafka.model.api.links import MirrorState
from raftkafka.model.api.transactions import MarkedPartition, TxnMarker, WriteTxnMarkers
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_values
from raftkafka.record.header import TRANSACTIONAL, set_attributes
from tests.unit.coordinators.transactions.shards import settled

E = ErrorCode
OPERATOR = -1


class Leader:
    """`ended` has the producer and the outcome of each marker that the group coordinator has heard of."""

    def __init__(self, world, orders):
        self.world, self.orders, self.ended = world, orders, []
        self.writer = MarkerWriter(replicas=world.replicas, clock=world.clock, on_marked=self._on_marked)

    def _on_marked(self, key, producer_id, *, commits):
        assert key == self.orders.topic_partition
        self.ended.append((producer_id, commits))

    def open_transaction(self, epoch):
        batch = encode_values([b"one"], timestamp_ms=1, producer_id=7, producer_epoch=epoch, base_sequence=0)
        set_attributes(batch, 0, TRANSACTIONAL)
        self.orders.log.producers.allow(7, epoch)
        self.orders.append(memoryview(batch), self.orders.leader_epoch, False, 1_000)

    async def mark(self, number, *, epochs_ahead=0, **fields):
        """The answer, and how many markers were appended."""
        key, end = self.orders.topic_partition, self.orders.log.log_end_offset
        epoch = self.orders.leader_epoch + epochs_ahead
        place = MarkedPartition(topic_id=key.topic_id, partition=key.partition, leader_epoch=epoch)
        given = {"producer_id": 7, "producer_epoch": 4, "coordinator_epoch": 3, "committed": True} | fields
        request = WriteTxnMarkers(markers=(TxnMarker(partitions=(place,), number=number, **given),))
        return (await self.writer.write(request)).markers[0].error_codes[0], self.orders.log.log_end_offset - end


@pytest.fixture
async def leader(os_world, request, failed_tasks):
    os_world.start_brokers(1, 2)
    os_world.run()
    yield Leader(os_world, await os_world.leading("orders", *getattr(request, "param", ())))
    assert not failed_tasks


async def test_only_a_later_decision_or_an_operator_appends_another_marker(leader):
    for number, coordinator_epoch, appended in (
        (0, 3, 1),
        (0, 3, 0),
        (5, 3, 1),
        (4, 3, 0),
        (1, 4, 1),
        (OPERATOR, 4, 1),
        (OPERATOR, 4, 1),
        (1, 4, 0),
    ):
        leader.ended.clear()
        assert await leader.mark(number, coordinator_epoch=coordinator_epoch) == (E.NONE, appended), number
        assert leader.ended == [(7, True)] * appended
    assert await leader.mark(1, producer_id=8) == (E.NONE, 1)
    for number in (1, 2):
        assert await leader.mark(number, coordinator_epoch=4, epochs_ahead=1) == (E.UNKNOWN_LEADER_EPOCH, 0)


async def test_an_outdated_marker_is_refused_only_if_records_wait_or_an_operator_asks(leader):
    await leader.mark(1)
    outdated = [
        ({"producer_epoch": 3}, E.INVALID_PRODUCER_EPOCH),
        ({"coordinator_epoch": 4}, E.TRANSACTION_COORDINATOR_FENCED),
    ]
    await leader.mark(OPERATOR, coordinator_epoch=5)
    leader.ended.clear()
    for fields, code in outdated:
        assert await leader.mark(2, **fields) == (E.NONE, 0)
        assert await leader.mark(OPERATOR, **fields) == (code, 0)
    leader.open_transaction(epoch=4)
    for fields, code in outdated:
        assert await leader.mark(2, **fields) == (code, 0)
    assert not leader.ended


async def test_a_marker_that_raises_the_epoch_does_not_end_the_records_of_its_own_epoch(leader):
    """They belong to the next transaction (KIP-1228)."""
    leader.open_transaction(epoch=4)
    assert await leader.mark(1, transaction_version=2) == (E.INVALID_PRODUCER_EPOCH, 0)
    assert await leader.mark(1, transaction_version=1, committed=False) == (E.NONE, 1)
    assert (leader.ended, len(leader.orders.log.aborted)) == ([(7, False)], 1)


async def test_a_mirrored_partition_confirms_a_coordinators_marker_without_appending_it(leader, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(leader.orders, "mirror", Mirror(link="east"))
        assert await leader.mark(1) == (E.NONE, 0)
    assert not leader.ended


async def test_a_topic_that_a_restore_holds_gets_its_marker_after_the_hold(leader):
    own_id = leader.orders.topic_partition.topic_id
    leader.orders.set_mirror(Mirror(link=RESTORE_MARK, source_topic_id=own_id))
    assert await leader.mark(1) == (E.NOT_ENOUGH_REPLICAS, 0)
    leader.orders.set_mirror(Mirror(link="", source_topic_id=own_id, state=MirrorState.PROMOTED))
    assert await leader.mark(1) == (E.NONE, 1)


async def test_the_oldest_markers_and_those_of_deleted_topics_are_forgotten(leader, monkeypatch):
    monkeypatch.setattr(marker_writing, "REMEMBERED_MAX", 3)

    async def appended(*markers):
        return [(await leader.mark(number, producer_id=producer_id))[1] for producer_id, number in markers]

    assert await appended((1, 1), (2, 1), (1, 2), (3, 1), (4, 1)) == [1] * 5
    leader.writer.forget_topics({b"another topic's"})
    assert await appended((1, 2), (3, 1), (4, 1), (2, 1)) == [0, 0, 0, 1]
    leader.writer.forget_topics({leader.orders.topic_partition.topic_id})
    assert await appended((2, 1)) == [1]


@pytest.mark.parametrize("leader", [(1, 2)], indirect=True)
async def test_a_marker_and_its_repetition_count_only_once_the_followers_have_it(leader):
    world, orders = leader.world, leader.orders
    abandoned, repeated = [asyncio.ensure_future(leader.mark(1)) for _ in range(2)]
    await settled()
    assert (abandoned.done(), repeated.done(), leader.ended) == (False, False, [])
    abandoned.cancel()
    world.ask(orders, 1, follower=2, last_fetched_epoch=orders.leader_epoch)
    assert ((await asyncio.wait_for(repeated, 1))[0], leader.ended) == (E.NONE, [(7, True)])
    lost = asyncio.ensure_future(leader.mark(2))
    await settled()
    world.set_leader(orders.topic_partition, 2)
    assert ((await lost)[0], leader.ended) == (E.NOT_LEADER_OR_FOLLOWER, [(7, True)])
