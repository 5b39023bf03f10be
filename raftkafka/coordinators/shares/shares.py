"""The parts with which one broker serves share groups, and their housekeeping."""

from __future__ import annotations

import logging
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.shares.calls import Calls
from raftkafka.coordinators.shares.descriptions import ShareDescriptions
from raftkafka.coordinators.shares.holds import Holds
from raftkafka.coordinators.shares.reminders import Reminders
from raftkafka.coordinators.shares.sessions import Sessions
from raftkafka.coordinators.shares.table import ShareTable
from raftkafka.coordinators.shares.waits import measure
from raftkafka.model.frozen import frozen

_log = logging.getLogger("raftkafka.shares")

TIDY_INTERVAL_S: Final = 10.0
STEP_MAX_S: Final = 3.0
"""For the reminders of one round, and again for its reads. The next round continues with the rest."""


@frozen
class Shares:
    table: ShareTable
    sessions: Sessions
    calls: Calls
    descriptions: ShareDescriptions
    groups: GroupCoordinator
    reminders: Reminders
    holds: Holds

    async def tidy(self) -> None:
        """Drop what is idle or deleted, and look after the records of groups whose members do not fetch."""
        await in_slices(self.sessions.tidy)
        await in_slices(self.table.tidy)
        for shard in self.groups:
            if shard.is_loaded and shard.parts.share_groups:
                await in_slices(shard.share_states.tidy)
                runner.progressed()
        if left := await self.reminders.send(within_s=STEP_MAX_S):
            _log.warning("%d share groups must wait for the next check of their unfinished records", left)
        runner.progressed()
        if left := await measure(self.table, self.table.context.clock, within_s=STEP_MAX_S):
            _log.warning("the age of the oldest waiting record is outdated in %d share-partitions", left)
