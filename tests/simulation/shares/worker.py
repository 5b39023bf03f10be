"""One process of the share group: its heartbeats, and a session on each broker that it takes for a leader."""

from __future__ import annotations

import asyncio
import zlib
from collections import defaultdict
from random import Random
from typing import Any, Final

from raftkafka.model.api.consumer_groups import JOIN_EPOCH, LEAVE_EPOCH
from raftkafka.model.api.share_fetch import BATCH_OPTIMIZED, RECORD_LIMIT, AcknowledgeType
from raftkafka.model.api.share_groups import ShareGroupHeartbeat
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import MemberId
from tests.simulation.shares.history import Delivered
from tests.simulation.shares.queue import GROUP, TOPIC, Coordinator, Queue
from tests.simulation.shares.session import Acknowledgements, ShareSession

A = AcknowledgeType
LOOK_S: Final = 0.2
POISON_EVERY: Final = 12
"""About one record in so many fails at every worker."""


class Worker:
    """A *zombie* goes on fetching after it has lost its membership."""

    def __init__(self, queue: Queue, random: Random, name: str) -> None:
        self.member_id = MemberId(name)
        self._queue = queue
        self._random = random
        self._kafka = random.random() < 0.5
        self._is_zombie = random.random() < 0.5
        self._coordinator = Coordinator(queue.links(random, kafka=self._kafka))
        self._is_leaving = False
        self._assigned: frozenset[int] = frozenset()
        self._leaders: dict[int, int] = {}
        self._sessions: dict[int, ShareSession] = {}
        self._readers: list[asyncio.Task[None]] = []

    async def live(self, seconds: float) -> None:
        """Work for this long, and then leave or crash. Cancelling it is a crash too."""
        queue, beating = self._queue, asyncio.create_task(self._beat())
        try:
            await asyncio.wait([beating], timeout=seconds)
            if self._random.random() < 0.5:
                queue.actions["workers that leave"] += 1
                self._is_leaving = True
                await asyncio.wait([beating, *self._readers], timeout=1)
            else:
                queue.actions["workers that crash"] += 1
        finally:
            queue.tell(f"{self.member_id} ends")
            for session in self._sessions.values():
                session.disconnect()
            self._coordinator.links.close()
            for task in (beating, *self._readers):
                if not task.cancel():
                    task.result()

    # Membership

    async def _beat(self) -> None:
        queue, epoch = self._queue, JOIN_EPOCH
        while not self._is_leaving:
            if queue.is_closed:
                self._assigned = self._assigned if self._is_zombie else frozenset()
                epoch = JOIN_EPOCH
                await asyncio.sleep(0.1)
                continue
            response = await self._heartbeat(epoch)
            if response is None:
                continue
            if response.error_code in (ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH) and epoch:
                epoch = JOIN_EPOCH
                continue
            if response.error_code is not ErrorCode.NONE:
                queue.history.unexpected.append(f"{self.member_id} at {queue.now - 1_000:.4f}: {response}")
                return
            epoch, queue.has_had_member = response.member_epoch, True
            if response.assignment is not None:
                self._assigned = frozenset(each for topic in response.assignment for each in topic.partitions)
                self._refresh()
            await asyncio.sleep(response.heartbeat_interval_ms / 1000)
        await self._heartbeat(LEAVE_EPOCH)

    async def _heartbeat(self, epoch: int) -> Any:
        names = (TOPIC,) if epoch == JOIN_EPOCH else None
        return await self._coordinator.ask(
            ShareGroupHeartbeat(
                group_id=GROUP, member_id=self.member_id, member_epoch=epoch, subscribed_topic_names=names
            )
        )

    def _refresh(self) -> None:
        """Learn the leaders. Until the next error, the worker may ask a deposed one."""
        self._leaders = {index: int(each.leader) for index, each in enumerate(self._queue.topic.partitions)}
        for node_id in self._leaders.values():
            if node_id >= 0 and node_id not in self._sessions and not self._is_leaving:
                random = Random(self._random.getrandbits(64))
                self._sessions[node_id] = ShareSession(
                    self._queue, random, member_id=self.member_id, node_id=node_id, kafka=self._kafka
                )
                self._readers.append(asyncio.create_task(self._read(node_id, random)))

    # Records

    async def _read(self, node_id: int, random: Random) -> None:
        queue, session = self._queue, self._sessions[node_id]
        held: list[Delivered] = []
        while not self._is_leaving:
            wanted = frozenset(each for each in self._assigned if self._leaders.get(each) == node_id)
            acks = self._decide(held, random) if session.is_open else {}
            if acks and (not wanted or random.random() < 0.3):
                await session.acknowledge(acks)
            elif wanted:
                held += await self._fetch(session, wanted, acks, random)
            if session.has_failed or not wanted:
                await asyncio.sleep(LOOK_S if not wanted else LOOK_S / 4)
                self._refresh()
            elif not queue.is_calm:
                await asyncio.sleep(random.choice([0.01, 0.05, 0.2]))
            if session.is_open:
                await self._misbehave(session, held, wanted, random)
        if session.is_open:
            await session.acknowledge(self._decide(held, random), closes=True)

    async def _fetch(
        self, session: ShareSession, wanted: frozenset[int], acks: Acknowledgements, random: Random
    ) -> list[Delivered]:
        if self._queue.is_calm:
            return await session.fetch(wanted, acks, max_wait_ms=200)
        return await session.fetch(
            wanted,
            acks,
            max_wait_ms=random.choice([0, 300, 500, 500]),
            min_bytes=random.choice([1, 1, 1, 1, 1, 1, 1, 300]),
            max_bytes=random.choice([1, 400, 1 << 20, 1 << 20]),
            max_records=random.choice([1, 3, 10, 500]),
            acquire_mode=random.choice([BATCH_OPTIMIZED, RECORD_LIMIT]),
        )

    def _decide(self, held: list[Delivered], random: Random) -> Acknowledgements:
        """Takes the records whose work is over out of `held`."""
        acks: dict[int, dict[int, AcknowledgeType]] = defaultdict(dict)
        for each in list(held):
            if each.value is None:
                kind = A.GAP
            elif self._queue.is_calm:
                kind = A.ACCEPT
            elif random.random() < 0.1:
                continue
            elif not zlib.crc32(each.value) % POISON_EVERY:
                kind = A.RELEASE
            else:
                [kind] = random.choices([A.ACCEPT, A.RELEASE, A.REJECT], [7, 2, 1])
            acks[each.partition][each.offset] = kind
            held.remove(each)
        return acks

    async def _misbehave(
        self, session: ShareSession, held: list[Delivered], wanted: frozenset[int], random: Random
    ) -> None:
        queue, lock_s = self._queue, self._queue.history.rules.lock_s
        if held and queue.misbehaves(random, 0.05):
            queue.actions["stalls"] += 1
            await asyncio.sleep(lock_s * random.uniform(0.8, 1.5))
        elif held and queue.misbehaves(random, 0.12):
            renewals: dict[int, dict[int, AcknowledgeType]] = defaultdict(dict)
            for each in [each for each in held if each.call is held[-1].call]:
                renewals[each.partition][each.offset] = A.RENEW
            await asyncio.sleep(lock_s * 0.6)
            await session.acknowledge(renewals)
            await asyncio.sleep(lock_s * 0.6)
        elif queue.misbehaves(random, 0.2):
            others = [each for each in queue.history.delivered[-30:] if each.call.session.member != self.member_id]
            recent = [each for each in others if each.partition in wanted][-random.choice([3, 30]) :]
            if recent:
                queue.actions["foreign acknowledgements"] += 1
                other, kind = random.choice(recent), random.choice([A.ACCEPT, A.ACCEPT, A.RELEASE, A.REJECT, A.RENEW])
                first = other.offset + random.choice([0, 0, 0, 3])
                offsets = range(first, first + random.choice([1, 1, 3]))
                await session.acknowledge({other.partition: dict.fromkeys(offsets, kind)})
        elif queue.misbehaves(random, 0.02):
            queue.actions["sessions ended"] += 1
            if random.random() < 0.5:
                session.disconnect()
            else:
                await session.acknowledge(self._decide(held, random), closes=True)
