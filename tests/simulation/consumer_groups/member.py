"""What members of both protocols have in common: one process, its stints and the partitions that it holds."""

from __future__ import annotations

import asyncio
import contextlib
from abc import ABC, abstractmethod
from random import Random

from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_MEMBER
from tests.simulation.consumer_groups.group import Group, Link
from tests.simulation.consumer_groups.history import EpochSeen, Fenced, Holding, Place, Stint
from tests.simulation.consumer_groups.topics import Subscription, some_subscription

NOTHING: frozenset[Place] = frozenset()


class Member(ABC):
    """`owned` is what the application reads. `held` also has what it was granted and has yet to take up."""

    is_classic: bool

    def __init__(self, group: Group, random: Random, *, label: str, instance_id: str | None, kafka: bool) -> None:
        self.group = group
        self.random = random
        self.label = label
        self.instance_id = instance_id
        self.kafka = kafka
        self.link = Link(group, random, kafka=kafka)
        self.subscription: Subscription = some_subscription(random, is_classic=self.is_classic)
        self.member_id = NO_MEMBER
        self.epoch = 0
        self.stint: Stint | None = None
        self.owned = NOTHING
        self.held: dict[Place, Holding] = {}
        self.is_leaving = False
        self._woken = asyncio.Event()

    @abstractmethod
    async def take_part(self) -> None:
        """Returns after `leave`, or after an error that is fatal to the process."""

    def leave(self) -> None:
        self.is_leaving = True
        self._woken.set()

    def tell(self, text: str) -> None:
        self.group.world.tell(f"{self.label}: {text}")

    def _confirm(self, asked_at: float, *, settled_at: float) -> Stint:
        """The coordinator has accepted a request that was sent at `asked_at`.

        It has therefore not removed the member so far. The session runs from that request at the earliest, and the
        rebalance timeout from `settled_at`. A new coordinator starts both later.
        """
        group = self.group
        safe_until = max(asked_at, min(asked_at + group.session_s, settled_at + group.rebalance_s))
        if self.stint is None:
            self.stint = Stint(
                label=self.label,
                member_id=self.member_id,
                instance_id=self.instance_id,
                is_classic=self.is_classic,
                began_at=group.now,
                safe_until=safe_until,
            )
            group.history.stints.append(self.stint)
            group.actions["classic joins" if self.is_classic else "joins"] += 1
        self.stint.safe_until = max(self.stint.safe_until, safe_until)
        return self.stint

    def _take_epoch(self, epoch: int, asked_at: float) -> None:
        if epoch != self.epoch:
            self.group.history.epochs.append(EpochSeen(asked_at, self.group.now, self.stint, epoch))
        self.epoch = epoch

    def _hold(self, places: frozenset[Place], asked_at: float) -> None:
        """From now on, the member holds exactly these partitions."""
        group = self.group
        for place in self.held.keys() - places:
            self.held.pop(place).released_at = group.now
        for place in sorted(places - self.held.keys()):
            assert self.stint is not None
            self.held[place] = Holding(stint=self.stint, place=place, asked_at=asked_at, since=group.now)
            group.history.holdings.append(self.held[place])
            group.actions["grants"] += 1

    def _end_stint(self) -> None:
        self.owned = NOTHING
        self._hold(NOTHING, self.group.now)
        if self.stint is not None:
            self.stint.replaceable_at = min(self.stint.replaceable_at, self.group.now)
        self.stint = None

    def _note_fenced(self, code: ErrorCode) -> None:
        if self.stint is not None:
            self.group.history.fenced.append(Fenced(self.group.now, self.stint, code))
            self.group.actions["members removed"] += 1

    def _note_unexpected(self, what: object) -> None:
        self.group.history.unexpected.append(f"{self.label} at {self.group.now - 1_000:.4f}: {what}")

    async def _rest(self, seconds: float) -> None:
        """Wait for the next heartbeat. Sometimes this thread stalls beyond the session, while commits go on."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._woken.wait()
        self._woken.clear()
        if self.group.misbehaves(self.random, 0.03 * seconds):
            self.tell("stalls")
            self.group.actions["stalls"] += 1
            await asyncio.sleep(self.random.uniform(0.5, 1.6) * self.group.session_s)

    def _callback_s(self) -> float:
        """How long the application takes to accept an assignment."""
        return self.random.uniform(0.3, 1.2) if self.group.misbehaves(self.random, 0.25) else 0.01
