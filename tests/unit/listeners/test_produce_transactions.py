"""A transactional frame opens its transaction only with the coordinator's consent, and keeps its place meanwhile."""

import pytest

from raftkafka.model.errors import ErrorCode as E
from tests.support.partitions.leading_node import running
from tests.support.partitions.produce_frames import WAYS, Client, frame, in_transaction, plain


@pytest.fixture(params=WAYS)
async def client(request):
    async with running(2) as node:
        yield await Client.connect(node, way=request.param)


def billing(*rows, **fields):
    return frame(rows, transactional_id="billing", **fields)


def ends(client):
    return [each.log.log_end_offset for each in client.node.partitions]


async def test_only_the_first_batch_in_a_partition_needs_the_coordinator(client):
    await client.send(*[billing(in_transaction(0, sequence), in_transaction(1, sequence)) for sequence in range(3)])
    assert (client.rows(), client.node.coordinator.asked) == ([[(0, offset)] * 2 for offset in (2, 3, 4)], 1)


@pytest.mark.parametrize(("version", "code"), [(10, E.INVALID_TXN_STATE), (11, E.TRANSACTION_ABORTABLE)])
async def test_a_refusal_by_the_coordinator_appends_only_the_other_rows(client, version, code):
    client.node.coordinator.code = E.TRANSACTION_ABORTABLE
    await client.send(billing(in_transaction(0, 0), *plain(1), version=version))
    assert (client.rows(version), ends(client)) == ([[(code, -1), (0, 2)]], [2, 3])


async def test_a_refusal_by_the_coordinator_closes_a_connection_without_acks(client):
    client.node.coordinator.code = E.TRANSACTION_ABORTABLE
    await client.send(billing(in_transaction(0, 0), acks=0))
    assert (client.is_closed, ends(client)) == (True, [2, 2])


@pytest.mark.parametrize(
    ("name", "producer_id", "code"),
    [(None, 7, E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED), ("billing", 8, E.INVALID_PRODUCER_ID_MAPPING)],
)
async def test_an_open_transaction_continues_only_with_its_id_and_one_producer(client, name, producer_id, code):
    await client.send(billing(in_transaction(0, 0)), billing(in_transaction(1, 0, producer_id)))
    await client.send(frame([in_transaction(0, 1), in_transaction(1, 1, producer_id)], transactional_id=name))
    assert (client.rows()[2:], ends(client)) == ([[(code, -1)] * 2], [3, 3])


async def test_a_frame_that_waits_for_the_coordinator_holds_back_its_connection_and_its_transactional_id(client):
    coordinator, other = client.node.coordinator, await Client.connect(client.node)
    await client.send(billing(in_transaction(1, 0)))
    coordinator.is_local = False
    await client.send(billing(in_transaction(0, 0), in_transaction(1, 1)), frame(plain(0)))
    await other.send(frame(plain(0)), billing(in_transaction(1, 2)))
    assert (client.rows(), other.rows(), ends(client)) == ([[(0, 2)]], [[(0, 2)]], [3, 3])
    coordinator.is_local = True
    coordinator.gate.set()
    await client.settle()
    await other.settle()
    assert (client.rows(), other.rows()) == ([[(0, 3), (0, 3)], [(0, 4)]], [[(0, 4)]])


async def test_a_lease_that_ends_during_the_verification_refuses_the_batch(client):
    coordinator = client.node.coordinator
    coordinator.is_local = False
    await client.send(billing(in_transaction(0, 0)))
    client.node.has_lease, coordinator.is_local = False, True
    coordinator.gate.set()
    await client.settle()
    assert (client.rows(), ends(client)) == ([[(E.NOT_LEADER_OR_FOLLOWER, -1)]], [2, 2])
