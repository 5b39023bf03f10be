"""Fetches under memory pressure: smaller or later answers, in turn, within the budget."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.broker.fetch import memory
from raftkafka.broker.fetch.delayed import MEMORY_WAIT_MAX_S
from raftkafka.broker.fetch.memory import STALL_S, FetchMemory
from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.context import RequestContext
from raftkafka.model.ids import NodeId

GRANT, SHARE, BATCHES = 4_000, 30_000, 40


class Client:
    """A connection that reads its responses only when told to."""

    def __init__(self, world, partition) -> None:
        self.world, self.key, self.reasons = world, partition.topic_partition, []
        self.context = RequestContext(listener="PLAINTEXT", client_address="test", cut=self.reasons.append)
        self.answers = []

    def ask(self, offset: int = 0, **fields) -> Client:
        row = FetchPartition(topic_id=self.key.topic_id, partition=self.key.partition, fetch_offset=offset)
        self.answers.append(self.world.fetch(self.context, Fetch(partitions=(row,), **fields)))
        return self

    @property
    def response(self):
        answer = self.answers[0]
        return answer if not asyncio.isfuture(answer) else answer.result() if answer.done() else None

    def read(self) -> int:
        response = self.response
        del self.answers[0]
        if response.reserved is not None:
            response.reserved.release()
        return len(response.partitions[0].records)


@pytest.fixture
async def backlog(world, monkeypatch):
    monkeypatch.setattr(memory, "GRANT_MIN_BYTES", GRANT)
    monkeypatch.setattr(memory, "ALLOWANCE_BYTES", 1_500)
    world.fetching.memory = FetchMemory(SHARE * 4 // 3)
    world.start_brokers(1, 2)
    world.run()
    partition = await world.leading("orders", 1)
    for _ in range(BATCHES):
        await world.send(partition, records=world.batch(bytes(900)))
    return partition


def consumers(world):
    return world.fetching.memory.statistics()[0]


def fill(world, partition) -> list[Client]:
    """Clients that use up the consumers' share."""
    clients = []
    while consumers(world).used_bytes < SHARE:
        clients.append(Client(world, partition).ask())
    return clients


@pytest.mark.parametrize("cold", [False, True])
async def test_every_consumer_is_served_in_turn_within_the_budget(world, backlog, monkeypatch, cold):
    if cold:
        monkeypatch.setattr(backlog.log.reads, "plan_read", lambda *args, **kwargs: None)
    clients = [Client(world, backlog).ask() for _ in range(30)]
    sizes = []
    for client in [*clients, *clients]:
        await asyncio.sleep(0.05)
        held = sum(len(each.response.partitions[0].records) for each in clients if each.response is not None)
        assert 0 < held <= consumers(world).used_bytes < SHARE + GRANT
        sizes.append(client.read())
        client.ask()
    assert min(sizes) > GRANT // 2
    assert sizes[0] > 2 * sizes[-1]
    assert not any(each.reasons for each in clients)
    for client in clients:
        client.context.fetch_account.close()
    assert (consumers(world).used_bytes, consumers(world).waiting) == (0, 0)


@pytest.mark.parametrize("cold", [False, True])
async def test_a_batch_larger_than_the_budget_is_served_one_at_a_time(world, backlog, monkeypatch, cold):
    await world.send(backlog, records=world.batch(bytes(2 * SHARE)))
    if cold:
        monkeypatch.setattr(backlog.log.reads, "plan_read", lambda *args, **kwargs: None)
    clients = [Client(world, backlog).ask(BATCHES) for _ in range(3)]
    for _ in range(6):
        await asyncio.sleep(0.05)
        assert consumers(world).used_bytes < 3 * SHARE
        for client in [each for each in clients if each.response is not None]:
            if client.read():
                clients.remove(client)
            else:
                client.ask(BATCHES)
    assert not clients


async def test_a_consumer_that_keeps_up_and_a_follower_do_not_wait_for_a_backlog(world, backlog):
    shared = await world.leading("shared", 1, 2)
    for _ in range(3):
        world.send(shared, acks=1, records=world.batch(bytes(900)))
    fill(world, backlog)
    assert Client(world, backlog).ask().response is None
    assert Client(world, backlog).ask(BATCHES - 1).read() > 900
    follower = Client(world, shared)
    follower.context.node_id = NodeId(2)
    assert follower.ask(replica_id=2, replica_epoch=world.epoch(2)).read() > 2_700


async def test_clients_that_do_not_read_are_closed_only_when_others_starve(world, backlog):
    stuck = fill(world, backlog)
    await asyncio.sleep(10 * STALL_S)
    assert not any(each.reasons for each in stuck)
    waiting, slow = Client(world, backlog).ask(), stuck.pop()
    await asyncio.sleep(STALL_S - 1)
    slow.response.reserved.moved()
    assert waiting.response is None
    await asyncio.sleep(2)
    assert waiting.read() > 0
    assert [len(each.reasons) for each in (slow, *stuck)] == [0] + [1] * len(stuck)


async def test_a_fetch_is_answered_before_its_client_times_out_and_keeps_its_turn(world, backlog):
    slow = fill(world, backlog)
    first = Client(world, backlog).ask()
    for _ in range(int(MEMORY_WAIT_MAX_S) + 1):
        for each in slow:
            each.response.reserved.moved()
        await asyncio.sleep(1)
    assert first.read() == 0
    second = Client(world, backlog).ask()
    first.ask()
    slow[-1].read()
    await asyncio.sleep(0.01)
    assert (first.response is not None, second.response is not None) == (True, False)


async def test_a_cancelled_fetch_gives_up_its_place_and_its_grant(world, backlog):
    holders = fill(world, backlog)
    granted, queued, last = (Client(world, backlog).ask() for _ in range(3))
    queued.answers[0].cancel()
    holders[-1].read()
    granted.answers[0].cancel()
    await asyncio.sleep(0.01)
    assert last.read() > 0
    for each in holders[:-1]:
        each.read()
    assert (consumers(world).used_bytes, consumers(world).waiting, len(backlog.waiting_fetches)) == (0, 0, 0)


async def test_pipelined_fetches_take_one_part_and_do_not_block_an_earlier_one(world, backlog):
    client = Client(world, backlog).ask(BATCHES, max_wait_ms=5_000)
    for _ in range(20):
        client.ask()
    assert consumers(world).used_bytes < SHARE // 2
    await world.send(backlog, records=world.batch(bytes(2_000)))
    for _ in range(21):
        await asyncio.sleep(0.01)
        assert client.read() > 0
    assert consumers(world).used_bytes == 0


async def test_a_fetch_that_waits_for_more_records_holds_no_memory(world, backlog):
    client = Client(world, backlog).ask(BATCHES - 2, min_bytes=3_000)
    assert (client.response, consumers(world).used_bytes) == (None, 0)
    await asyncio.sleep(1)
    assert client.read() > 1_800


async def test_free_memory_is_returned_once_after_a_burst_of_large_responses():
    trims = []
    budget = FetchMemory(256 << 20, lambda: trims.append(None))
    for size, count in ((memory.ALLOWANCE_BYTES, 0), (1 << 20, 1), (1 << 20, 2)):
        for _ in range(3):
            reservation = budget.reservation(RequestContext(listener="PLAINTEXT", client_address="test"))
            reservation.take(size)
            reservation.answered().release()
        await asyncio.sleep(2 * memory.TRIM_AFTER_S)
        assert len(trims) == count
