"""One share-partition on a lone leader, with a coordinator in memory."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from itertools import count
from types import SimpleNamespace

from raftkafka.coordinators.common.timers import Timers
from raftkafka.coordinators.rules.groups.share.states import ShareStates
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.rules.shares.delivery import Delivery
from raftkafka.coordinators.shares.outcomes import Outcomes
from raftkafka.coordinators.shares.share_partition import ShareContext, SharePartition
from raftkafka.model.api.share_fetch import AcknowledgementBatch
from raftkafka.settings.values import ShareGroupSettings
from tests.unit.broker.replication.lone_replica import LoneReplica

NOW_MS = 100_000


class Coordinator:
    """It stands in for the link too. While it `is_away`, rows wait."""

    def __init__(self, key) -> None:
        self.states, self.is_away, self._claims = ShareStates("g", []), False, count()
        self.states.know(key.topic_id, 1)

    def send(self, sender) -> None:
        asyncio.get_running_loop().call_later(0.01, self._exchange, sender)

    def _exchange(self, sender) -> None:
        if self.is_away:
            self.send(sender)
        elif (row := sender.next_row()) is not None:
            sender.on_result(row, self.states.exchange(row, lambda: f"claim {next(self._claims)}", b""))


class SharedQueue:
    def __init__(self, replica: LoneReplica, *, is_queue: bool = True, **configs) -> None:
        self.replica, self.key = replica, replica.topic_partition
        self.settings = ShareGroupSettings(**{"auto_offset_reset": "earliest"} | configs)
        self.topic = None
        self.coordinator = Coordinator(self.key)
        self.context = ShareContext(
            link=self.coordinator,
            clock=SimpleNamespace(now_ms=lambda: NOW_MS),
            timers=Timers(lambda _: self.share.time_is_up()),
            settings_of=lambda _: self.settings,
            topic_of=lambda _: self.topic,
            write_dead_letters=lambda _: asyncio.Event().wait(),
            loop_time=asyncio.get_running_loop().time,
            counts=Outcomes(),
        )
        self.share = SharePartition("g", replica, self.context, is_queue=is_queue)

    @property
    def deliveries(self):
        return self.share.stored.deliveries

    def configure(self, **configs) -> None:
        self.settings = replace(self.settings, **configs)

    def acquire(self, records: int) -> None:
        delivery, offsets = Delivery(member_id="m", left=records, acquired=[]), range(self.replica.high_watermark)
        self.deliveries.acquire(delivery, offsets, lambda offset: offset, self.settings, self.context.now_s())
        self.share.changed()

    def acknowledge(self, *kinds: int, first: int = 0) -> None:
        self.deliveries.acknowledge("m", [acknowledgement(*kinds, first=first)], self.settings, self.context.now_s())
        self.share.changed()

    async def stored(self, after_s: float = 0.1) -> snapshot.Summary:
        """What the coordinator has after this time."""
        await asyncio.sleep(after_s)
        return snapshot.summary(self.coordinator.states.get(*self.key).snapshot)


class Member:
    """A sleeping member. Unless it `fetches`, it has no request that could take records."""

    def __init__(self, queue, *, fetches=True) -> None:
        self.fetches, self.woken = fetches, 0
        queue.share.sleep(self)

    def wake(self) -> bool:
        self.woken += 1
        return self.fetches


def acknowledgement(*kinds: int, first: int = 0) -> AcknowledgementBatch:
    return AcknowledgementBatch(first_offset=first, last_offset=first + len(kinds) - 1, acknowledge_types=bytes(kinds))


async def loaded(records: int = 3, **options) -> SharedQueue:
    """Its state has no start offset yet. Record n is a batch with the value n and the time of n + 1 seconds."""
    replica = await LoneReplica.open()
    replica.become()
    for offset in range(records):
        replica.produce(b"%d" % offset, time_ms=1_000 * (offset + 1))
    queue = SharedQueue(replica, **options)
    await queue.share.stored.synced()
    return queue


async def started(records: int = 3, **options) -> SharedQueue:
    queue = await loaded(records, **options)
    assert queue.share.find_start()
    await queue.stored()
    return queue
