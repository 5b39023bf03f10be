"""The processes of one group: they start, restart and die, and in some runs they are rolled from one protocol to the
other and back.
"""

from __future__ import annotations

import asyncio
from random import Random

from raftkafka.model.errors import ErrorCode
from tests.simulation.consumer_groups.classic import Classic
from tests.simulation.consumer_groups.consumer import Consumer
from tests.simulation.consumer_groups.group import Group
from tests.simulation.consumer_groups.member import Member
from tests.simulation.consumer_groups.offsets import Committer

LOOK_S = 0.25


class Deployment:
    def __init__(self, group: Group, random: Random) -> None:
        self.group = group
        self.random = random
        self.plan = random.choice(["consumer", "consumer", "mixed", "rolling", "rolling"])
        self.wants_classic = self.plan == "rolling" and random.random() < 0.7
        self.slots = [Slot(self, f"{group.group_id}{number}") for number in range(random.choice([2, 3, 3, 4]))]
        self._tasks: list[asyncio.Task[None]] = []

    @property
    def members(self) -> list[Member]:
        return [each.member for each in self.slots if each.member is not None]

    def start(self) -> None:
        as_client = self.group.world.as_client
        self._tasks = [as_client(each.run()) for each in self.slots] + [as_client(self._roll())]

    async def stop(self) -> None:
        """All members leave."""
        for slot in self.slots:
            slot.is_wanted = False
            if slot.member is not None:
                slot.member.leave()
        await asyncio.gather(*self._tasks)

    def next_is_classic(self) -> bool:
        return self.random.random() < 0.5 if self.plan == "mixed" else self.wants_classic

    async def _roll(self) -> None:
        due_at = self.group.now + self.random.uniform(0.5, 2.5)
        while self.plan == "rolling" and not self.group.is_calm:
            if self.group.now >= due_at:
                self.wants_classic, due_at = not self.wants_classic, self.group.now + self.random.uniform(1.5, 4)
            await asyncio.sleep(LOOK_S)


class Slot:
    """The successive processes of one application instance. Those of a static one share their instance id."""

    def __init__(self, deployment: Deployment, name: str) -> None:
        self.deployment = deployment
        self.group = deployment.group
        self.random = Random(deployment.random.getrandbits(64))
        self.name = name
        self.instance_id = name if self.random.random() < 0.4 else None
        self.member: Member | None = None
        self.is_wanted = True
        self._lives = 0
        self._has_had_twin = False

    async def run(self) -> None:
        last: Member | None = None
        await asyncio.sleep(self.random.choice([0, 0, 0.3, 1.5]))
        while self.is_wanted:
            member = self.member = self._successor(last)
            await self._live(member)
            self.member = None
            self._check_refusal(member, last)
            last = member
            if self.is_wanted:
                is_refused = isinstance(member, Consumer) and member.refusal is not None
                pause_s = 0.05 if self.group.is_calm else self.random.choice([0.01, 0.01, 0.3, 1.5])
                await asyncio.sleep(0.5 if is_refused else pause_s)

    def _successor(self, last: Member | None) -> Member:
        group = self.group
        is_classic = last.is_classic if last is not None and group.is_calm else self.deployment.next_is_classic()
        member = self._new(Classic if is_classic else Consumer)
        if (
            isinstance(member, Consumer)
            and isinstance(last, Consumer)
            and (group.is_calm or self.random.random() < 0.7)
        ):
            member.subscription, member.assignor = last.subscription, last.assignor
        # A static member is protected only if it has the consumer protocol and has not left, and only from its own kind.
        if last is not None and last.stint is not None and self.instance_id and (last.is_classic or last.is_leaving):
            last.stint.replaceable_at = min(last.stint.replaceable_at, group.now)
        if is_classic:
            group.history.classic_since = min(group.history.classic_since, group.now)
        if is_classic and self.instance_id is not None:
            for stint in group.history.stints:
                if stint.instance_id == self.instance_id:
                    stint.replaceable_at = min(stint.replaceable_at, group.now)
        return member

    def _new(self, kind: type[Consumer | Classic]) -> Member:
        self._lives += 1
        member = kind(
            self.group,
            Random(self.random.getrandbits(64)),
            label=f"{self.name}#{self._lives}",
            instance_id=self.instance_id,
            kafka=self.random.random() < 0.7,
        )
        if isinstance(member, Consumer):
            member.reserves = not self._has_had_twin
        return member

    async def _live(self, member: Member) -> None:
        group, deployment = self.group, self.deployment
        life = asyncio.create_task(member.take_part())
        committing = asyncio.create_task(Committer(member, Random(self.random.getrandbits(64))).run())
        while not (await asyncio.wait([life], timeout=LOOK_S))[0]:
            is_outdated = deployment.plan == "rolling" and member.is_classic != deployment.wants_classic
            if group.misbehaves(self.random, 0.05 * LOOK_S):
                member.tell("is killed")
                group.actions["members killed"] += 1
                life.cancel()
            elif group.misbehaves(self.random, 0.1 * LOOK_S) or (
                is_outdated and not group.is_calm and self.random.random() < 0.3
            ):
                member.leave()
            elif isinstance(member, Consumer) and member.instance_id and group.misbehaves(self.random, 0.1 * LOOK_S):
                await self._start_twin(member)
        committing.cancel()
        member.link.close()
        if not life.cancelled():
            life.result()

    async def _start_twin(self, member: Consumer) -> None:
        """By mistake, a second process with the instance id runs for a moment."""
        if member.is_leaving:
            return
        self._has_had_twin, member.reserves = True, False
        twin = self._new(Consumer)
        life = asyncio.create_task(twin.take_part())
        await asyncio.wait([life], timeout=LOOK_S)
        life.cancel()
        twin.link.close()
        self.group.actions["twins"] += 1

    def _check_refusal(self, member: Member, last: Member | None) -> None:
        is_free = not self._has_had_twin and (last is None or (isinstance(last, Consumer) and last.has_left))
        if is_free and isinstance(member, Consumer) and member.refusal is ErrorCode.UNRELEASED_INSTANCE_ID:
            self.group.history.restarts.append(
                f"{member.label} is refused, although no other process has its instance id"
            )
