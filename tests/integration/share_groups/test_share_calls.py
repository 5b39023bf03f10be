"""A client that fetches from one node at a time does not wait at a node without jobs while another has some."""

from __future__ import annotations

import asyncio

import pytest
from confluent_kafka import ShareConsumer

from raftkafka.client import Producer
from raftkafka.coordinators.shares.calls import IN_VAIN_MAX
from raftkafka.handlers.apis import share_fetch
from raftkafka.model.api.share_calls import CallShareMembers, ShareCall
from raftkafka.testing import Cluster
from tests.integration.share_groups.raw_queue import EARLIEST, queue
from tests.support.waiting import PATIENCE_S, eventually

__all__ = ["queue"]


async def test_a_call_ends_two_fetches_for_each_record_and_few_for_a_member_that_does_not_come(queue, monkeypatch):
    monkeypatch.setattr(share_fetch, "tours", lambda *_: True)
    monkeypatch.setattr("raftkafka.coordinators.shares.calls.VALID_S", PATIENCE_S)
    worker, shares = await queue.worker("a", EARLIEST), queue.parts.shares

    async def is_waiting() -> bool:
        session = shares.sessions.get("g", "a")
        return session and session.fetch and session.fetch.is_waiting

    def call(member_id: str, epoch: int = 1, records: int = 1) -> None:
        calls = (ShareCall(group_id="g", members=((member_id, epoch),), record_count=records),)
        shares.calls.hear(CallShareMembers(broker_id=2, calls=calls))

    waiting = asyncio.create_task(worker.fetch(max_wait_ms=10**6))
    await eventually(is_waiting, "the first fetch waits")
    call("another")
    assert await is_waiting()
    call("a")
    assert (await waiting, await worker.fetch(max_wait_ms=10**6)) == ([], [])
    waiting = asyncio.create_task(worker.fetch(max_wait_ms=10**6))
    await eventually(is_waiting, "the third fetch waits")
    call("a", epoch=2, records=1_000)
    await waiting
    for _ in range(IN_VAIN_MAX - 1):
        assert await worker.fetch(max_wait_ms=10**6) == []
    waiting = asyncio.create_task(worker.fetch(max_wait_ms=10**6))
    await eventually(is_waiting, "the member is not sent away again")
    call("a", epoch=2, records=1_000)
    await queue.put([b"job"])
    assert await waiting == [(0, 0, 1)]


@pytest.mark.long
async def test_confluent_kafka_does_the_jobs_of_one_partition_among_three_nodes():
    """Without calls, each job would take two waits of 20 s, and the test would time out."""
    async with Cluster(nodes=3, topics={"jobs": 3}) as cluster, Producer(cluster.bootstrap) as producer:
        await cluster.configure_group("g", EARLIEST)
        settings = {"bootstrap.servers": cluster.bootstrap, "group.id": "g", "max.poll.records": 1, "log_level": 0}
        worker = ShareConsumer(settings | {"fetch.wait.max.ms": 20_000})
        worker.subscribe(["jobs"])

        async def poll() -> list[bytes]:
            return [each.value() for each in await asyncio.to_thread(worker.poll, 1)]

        try:
            for number in range(3):
                await producer.send("jobs", b"first", partition=number)
            for _ in range(3):
                assert await eventually(poll, "the worker has a session with each node") == [b"first"]
            for number in range(100):
                await producer.send("jobs", b"%d" % number, partition=number // 25 % 3)
                assert await eventually(poll, "the job arrives") == [b"%d" % number]
        finally:
            await asyncio.to_thread(worker.close)
