"""The parts with which one broker serves share groups, and their upkeep. Layer 3."""

from __future__ import annotations

from typing import Final

from raftkafka.broker.groups.coordinator import GroupCoordinator
from raftkafka.broker.shares.calls import Calls
from raftkafka.broker.shares.descriptions import ShareDescriptions
from raftkafka.broker.shares.sessions import Sessions
from raftkafka.broker.shares.table import ShareTable
from raftkafka.broker.turns import in_slices
from raftkafka.model.frozen import frozen

TIDY_INTERVAL_S: Final = 10.0


@frozen
class Shares:
    table: ShareTable
    sessions: Sessions
    calls: Calls
    descriptions: ShareDescriptions
    groups: GroupCoordinator

    async def tidy(self) -> None:
        """Drop what is idle or deleted. Then remind leaders of dead letters that are due: after a failover, no member
        may be left to make them load the state.
        """
        await in_slices(self.sessions.tidy)
        await in_slices(self.table.tidy)
        for shard in self.groups:
            if shard.is_loaded and shard.parts.share_groups:
                for group_id, keys in (await in_slices(shard.share_states.tidy)).items():
                    await self.descriptions.ask_leaders(group_id, keys, include_records=True)
