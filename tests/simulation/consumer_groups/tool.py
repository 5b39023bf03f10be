"""An operator's view of one group: its epoch and offsets during the faults, and whether it comes to rest after them."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from random import Random
from typing import Any, Final

from raftkafka.model.api.consumer_groups import ConsumerGroupDescribe
from raftkafka.model.api.groups import DescribeGroups
from raftkafka.model.errors import ErrorCode
from tests.simulation.consumer_groups.consumer import Consumer, places_of
from tests.simulation.consumer_groups.deployment import Deployment
from tests.simulation.consumer_groups.group import MOVED, Link
from tests.simulation.consumer_groups.history import EpochSeen
from tests.simulation.consumer_groups.offsets import read_offsets

SETTLE_S: Final = 20.0
"""G4: time for a stalled member to return, and for a session and two rebalance timeouts in a row."""
LOOK_S: Final = 0.25
ARRIVAL_S: Final = 0.05
"""Time for a connection and a request to reach the coordinator when nothing disturbs them."""


class Tool:
    def __init__(self, deployment: Deployment, random: Random) -> None:
        self.deployment = deployment
        self.group = deployment.group
        self.random = random
        self.link = Link(self.group, random, kafka=False)

    async def watch(self) -> None:
        while not self.group.is_calm:
            await self._describe()
            await read_offsets(self.group, self.link)
            await asyncio.sleep(self.random.uniform(0.2, 0.8))

    async def see_it_settle(self) -> None:
        """Check G4, G7 for a restart that nothing else disturbs, and the last offsets."""
        if await self._settles():
            await self._restart_static_member()
            await read_offsets(self.group, self.link)

    async def _settles(self) -> bool:
        deadline = self.group.now + SETTLE_S
        while wrong := list(self._wrong_in_clients()) or await self._wrong_in_coordinator():
            if self.group.now >= deadline:
                self.group.history.unsettled.append(f"{self.group.group_id} after {SETTLE_S:g} s: {'; '.join(wrong)}")
                return False
            await asyncio.sleep(LOOK_S)
        return True

    async def _restart_static_member(self) -> None:
        slots = [each for each in self.deployment.slots if isinstance(each.member, Consumer) and each.instance_id]
        before = await self._describe()
        if not slots or before is None or await self._wrong_in_coordinator():
            return
        slot, topics = self.random.choice(slots), self.group.world.newest_image.topics
        member, owned = slot.member, [each.owned for each in self.deployment.members]
        assert isinstance(member, Consumer)
        stint = member.stint
        member.leave()
        await self.group.world.until(lambda: slot.member is not member, timeout_s=SETTLE_S)
        if not await self._settles() or not member.has_left or (after := await self._describe()) is None:
            return
        # A search for the coordinator that asks a lost node can outlast the session.
        successor = slot.member
        if stint and isinstance(successor, Consumer) and successor.first_beat_at + ARRIVAL_S > stint.safe_until:
            self.group.actions["static restarts after the session"] += 1
            return
        self.group.actions["static restarts at rest"] += 1
        is_same = owned == [each.owned for each in self.deployment.members] and after.group_epoch == before.group_epoch
        if not is_same and topics.keys() == self.group.world.newest_image.topics.keys():
            self.group.history.restarts.append(
                f"the restart of {member.label} rebalances the group: epoch {before.group_epoch} to {after.group_epoch}"
            )

    def _wrong_in_clients(self) -> Iterator[str]:
        topics, members = self.group.topics, self.deployment.members
        if len(members) < len(self.deployment.slots) or any(each.stint is None or each.is_leaving for each in members):
            yield "not every process is a member"
        wanted = {each.label: frozenset(topics.places(each.subscription)) for each in members}
        for each in members:
            if unwanted := each.owned - wanted[each.label]:
                yield f"{each.label} owns {topics.text(unwanted)}"
        if unowned := frozenset().union(*wanted.values()).difference(*[each.owned for each in members]):
            yield f"nobody owns {topics.text(unowned)}"

    async def _wrong_in_coordinator(self) -> list[str]:
        members = self.deployment.members
        if all(each.is_classic for each in members):
            response = await self.link.ask(DescribeGroups(groups=(self.group.group_id,)))
            found = None if response is None else response.groups[0]
            if found is not None and found.error_code in MOVED:
                await self.link.look_again()
        else:
            found = await self._describe()
        if found is None or found.group_state != "Stable":
            return [f"the group is {found.group_state if found else 'not described'}"]
        if sorted(each.member_id for each in found.members) != sorted(each.member_id for each in members):
            return [f"the members are {[each.member_id for each in found.members]}"]
        if all(each.is_classic for each in members):
            return []
        described = {each.member_id: each for each in found.members}
        return [
            f"{each.label} is not as described: {row}"
            for each in members
            if (row := described[each.member_id])
            and not (
                places_of(row.assignment) == each.owned
                and sorted(row.subscribed_topic_names) == sorted(each.subscription.names)
                and (row.subscribed_topic_regex or "") == each.subscription.regex
                and row.member_epoch == each.epoch
            )
        ]

    async def _describe(self) -> Any:
        """The consumer group; None if it is a classic one, or if there is no answer."""
        await self.link.find()
        asked_at = self.group.now
        response = await self.link.ask(ConsumerGroupDescribe(group_ids=(self.group.group_id,)))
        if response is None:
            return None
        [found] = response.groups
        if found.error_code in MOVED:
            await self.link.look_again()
        if found.error_code is not ErrorCode.NONE:
            return None
        self.group.history.epochs.append(EpochSeen(asked_at, self.group.now, None, found.group_epoch))
        return found
