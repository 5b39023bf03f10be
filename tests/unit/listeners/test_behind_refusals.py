"""The batches in flight behind a passing refusal get its error (I8)."""

import errno
from dataclasses import replace
from unittest.mock import patch

import pytest

from raftkafka.adapters.disk import os_file
from raftkafka.model import refused_batches
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_values
from tests.support.partitions.leading_node import files_up_to, lead, next_state, row, running
from tests.support.partitions.produce_frames import WAYS, Client, Orders, frame
from tests.support.partitions.random_batches import NOW_MS

E = ErrorCode
RECORDS = 3
"""In each batch."""


def numbered(batch, *, epoch=0, first=0, producer_id=7, size=1):
    sequence = (first + batch * RECORDS) % 2**31
    numbers = {"producer_id": producer_id, "producer_epoch": epoch, "base_sequence": sequence}
    return encode_values([bytes(size)] * RECORDS, timestamp_ms=NOW_MS, **numbers)


async def codes(client, *batches, partition=0, acks=-1, **numbers):
    await client.send(*[frame([(partition, numbered(each, **numbers))], acks=acks) for each in batches])
    return [code for [(code, _)] in client.rows()]


@pytest.fixture(params=WAYS)
async def client(request):
    async with running(2) as node:
        yield await Client.connect(node, way=request.param)


async def full_disk(client, *batches, **numbers):
    with files_up_to(client.node.partitions[0].log.size_bytes), patch.object(os_file, "_FULL", {errno.EFBIG}):
        return await codes(client, *batches, **numbers)


async def other_leader(client, *batches, **numbers):
    partition = client.node.partitions[0]
    partition.follow(next_state(partition))
    found = await codes(client, *batches, **numbers)
    lead(partition)
    return found


async def no_lease(client, *batches, **numbers):
    client.node.has_lease = False
    found = await codes(client, *batches, **numbers)
    client.node.has_lease = True
    return found


async def few_replicas(client, *batches, **numbers):
    partition = client.node.partitions[0]
    lead(partition, 2, replicas=(1, 2), leader_epoch=partition.leader_epoch)
    found = await codes(client, *batches, **numbers)
    lead(partition, 1, replicas=(1,), leader_epoch=partition.leader_epoch)
    return found


FAULTS = {
    full_disk: E.KAFKA_STORAGE_ERROR,
    other_leader: E.NOT_LEADER_OR_FOLLOWER,
    no_lease: E.NOT_LEADER_OR_FOLLOWER,
    few_replicas: E.NOT_ENOUGH_REPLICAS,
}


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("first", [0, 2**31 - 2 * RECORDS], ids=["", "wrapping"])
async def test_the_batches_behind_a_refused_one_get_its_error_until_it_comes_again(client, fault, first):
    code, log = FAULTS[fault], client.node.partitions[0].log
    start = log.log_end_offset
    assert await codes(client, 0, first=first, size=2_000) == [E.NONE]
    for _ in range(2):
        assert await fault(client, 1, 2, first=first) == [code] * 2
        assert await codes(client, 3, 4, 5, first=first) == [code] * 3
    assert await codes(client, 1, 2, 3, 4, 5, first=first) == [E.NONE] * 5
    assert log.log_end_offset == start + 6 * RECORDS
    assert await codes(client, 7, first=first) == [E.OUT_OF_ORDER_SEQUENCE_NUMBER]


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("producer", [{"producer_id": 8}, {"epoch": 1}], ids=["unknown", "new epoch"])
async def test_no_batch_overtakes_a_producers_first(client, fault, producer):
    """librdkafka would take the success of the second batch for that of the first."""
    assert await codes(client, 0, size=2_000) == [E.NONE]
    assert await fault(client, 0, **producer) + await codes(client, 1, **producer) == [FAULTS[fault]] * 2
    assert await codes(client, 0, 1, **producer) == [E.NONE] * 2


async def test_no_batch_overtakes_one_for_a_topic_that_the_node_did_not_know(client):
    with patch.object(Orders, "topic_id", return_value=None):
        assert await codes(client, 0) == [E.UNKNOWN_TOPIC_OR_PARTITION]
    assert all(E(code).retriable for code in await codes(client, 1))
    assert await codes(client, 0, 1) == [E.NONE] * 2


async def test_a_producer_that_gives_up_the_refused_batch_learns_of_the_gap(client):
    await codes(client, 0)
    await no_lease(client, 1)
    assert await codes(client, 2, 3, 2, 3) == [E.NOT_LEADER_OR_FOLLOWER] * 2 + [E.OUT_OF_ORDER_SEQUENCE_NUMBER] * 2


async def test_a_lasting_refusal_is_not_passed_on(client):
    await codes(client, 0)
    await no_lease(client, 1)
    assert await codes(client, 1, size=400_000) == [E.MESSAGE_TOO_LARGE]
    assert await codes(client, 2) == [E.OUT_OF_ORDER_SEQUENCE_NUMBER]


async def test_a_damaged_batch_does_not_cost_the_next_one(client):
    damaged = numbered(0)
    damaged[-1] ^= 1
    await client.send(frame([(0, damaged)]))
    assert client.rows() == [[(E.CORRUPT_MESSAGE, -1)]]
    assert await codes(client, 1) == [E.NONE]


async def test_no_batch_is_behind_one_that_claims_no_records(client):
    empty = numbered(0)
    empty[23:27] = (-1).to_bytes(4, signed=True)  # the last offset delta
    with patch.object(Orders, "topic_id", return_value=None):
        await client.send(frame([(0, empty)]))
        assert client.rows() == [[(E.UNKNOWN_TOPIC_OR_PARTITION, -1)]]
    assert await codes(client, 0) == [E.NONE]


async def test_other_partitions_producers_and_connections_are_not_affected(client):
    await no_lease(client, 0)
    assert await codes(client, 1, partition=1) + await codes(client, 1, producer_id=8) == [E.NONE] * 2
    assert await codes(await Client.connect(client.node), 1) == [E.NONE]


@pytest.mark.parametrize("written", [(0,), (0, 1), (0, 1, 2)])
async def test_a_batch_passes_if_the_refused_one_has_arrived_another_way(client, written):
    await no_lease(client, 0)
    await codes(await Client.connect(client.node), *written)
    assert await codes(client, 1) == [E.NONE]


async def test_a_fenced_producer_is_told_so_at_once(client):
    await codes(client, 0, epoch=1)
    await no_lease(client, 0)
    assert await codes(client, 1) == [E.INVALID_PRODUCER_EPOCH]


@pytest.mark.parametrize("is_lost", [True, False])
async def test_a_leader_that_returns_without_an_uncommitted_batch_asks_for_it(client, is_lost):
    partition = client.node.partitions[0]
    await codes(client, 0)
    lead(partition, replicas=(1, 2), isr=(1, 2))
    assert await codes(client, 1) == []
    partition.follow(next_state(partition))
    if is_lost:
        partition.log.truncation.truncate_to(partition.high_watermark)
    lead(partition, replicas=(1,), isr=(1,))
    behind = [E.NOT_LEADER_OR_FOLLOWER if is_lost else E.NONE] * 2
    assert await codes(client, 2, 3) == [E.NOT_LEADER_OR_FOLLOWER, *behind]
    assert await codes(client, 2) == [E.OUT_OF_ORDER_SEQUENCE_NUMBER if is_lost else E.NONE]
    assert await codes(client, 1, 2, 3) == [E.NONE] * 3


async def test_a_leader_that_returns_amid_the_retries_of_lost_batches_asks_for_the_first(client):
    partition = client.node.partitions[0]
    await codes(client, 0)
    lead(partition, replicas=(1, 2), isr=(1, 2))
    assert await codes(await Client.connect(client.node), 1, 2, 3) + await codes(client, 1) == []
    partition.follow(next_state(partition))
    partition.log.truncation.truncate_to(partition.high_watermark)
    lead(partition, replicas=(1,), isr=(1,))
    assert await codes(client, 2, 3) == [E.NOT_LEADER_OR_FOLLOWER] * 3
    assert await codes(client, 1, 2, 3) == [E.NONE] * 3


def test_topics_that_a_producer_writes_in_step_each_pass_their_refusal_on():
    refused = refused_batches.RefusedBatches()
    first, second = [[replace(row(0, numbered(batch)), topic_id=each) for each in (b"a", b"b")] for batch in (0, 1)]
    refused.note(first[0], E.NOT_ENOUGH_REPLICAS)
    refused.note(first[1], E.KAFKA_STORAGE_ERROR)
    found = [refused.take("orders", each, refused_batches.start_of(each)) for each in second]
    assert found == [E.NOT_ENOUGH_REPLICAS, E.KAFKA_STORAGE_ERROR]


def test_a_connection_remembers_a_limited_number_of_refusals(monkeypatch):
    monkeypatch.setattr(refused_batches, "BATCHES_MAX", 2)
    refused = refused_batches.RefusedBatches()
    for partition in range(3):
        refused.note(row(partition, numbered(0)), E.NOT_ENOUGH_REPLICAS)
    assert [partition for _, partition, _ in refused.behind] == [1, 2]
