"""A backup whose rounds run only when a test asks for one."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.metadata.commands import ChangeHead
from raftkafka.model.api.backup_steps import SaveLogsResponse
from raftkafka.model.tiers import TIERED_CONFIG, Head, HeadChange
from raftkafka.services.backup.controller.backup_rounds import Rounds
from raftkafka.services.object_store.takeover_orders import TakeoverOrders
from raftkafka.storage.backup import names
from tests.unit.services.backup.controlled import OWN, Controlled, refusal

DAY_MS = 86_400_000


class Running(Controlled):
    """Its rounds run only when a test asks for one."""

    def __init__(self):
        super().__init__()
        self.create("orders", (1,), configs={TIERED_CONFIG: "true"})
        self.create("bills", (2,))
        self.tasks = background.Tasks()

    async def elect(self, **changes):
        await self.tasks.stop()
        settings = replace(
            self.settings.object_store, **{"backup_enable": True, "backup_interval_ms": DAY_MS} | changes
        )
        self.context.live.file = replace(self.settings, object_store=settings)
        self.orders = TakeoverOrders(self.owner, settings)
        self.rounds = Rounds(self.context, self.services, self, self.reader)
        self.has_begun = False

    async def save(self, **ends):
        """The problem of the next round, or None."""
        self.ends |= ends
        self.time_ms += 1_000
        self.requests.clear()
        if not self.has_begun:
            self.has_begun = True
            self.tasks.start(TaskKind.BACKUP_ROUNDS, self.rounds.run)
        error = await refusal(self.rounds.requests.wait_for_round())
        return error and error.message

    async def point(self):
        return await self.reader.point(*names.parse_point(self.image.backup.saved.point))

    async def extents(self, name="orders"):
        return [(each.start, each.end) for each in (await self.point()).trails[self.key(name)].extents()]

    async def object_of(self, at):
        return names.name_of(OWN, (await self.point()).trails[self.key()].extent(at).object_id)

    def jobs(self):
        return [job for each in self.sent("SaveLogs") for job in each.jobs if job.topic_id == self.key().topic_id]

    def answer_once(self, saved):
        """The next answer of the leader of `orders`."""

        def answer(node_id, request):
            if node_id != 1:
                return self.upload(node_id, request)
            self.answers["SaveLogs"] = usual
            return SaveLogsResponse(logs=(saved,))

        usual, self.answers["SaveLogs"] = self.answers["SaveLogs"], answer

    def tier(self, end):
        head = Head(generation=1, manifest="1-0.manifest", end=end, start_epoch=0, last_epoch=0)
        self.apply(ChangeHead(change=HeadChange(topic_id=self.key().topic_id, partition=0, leader_epoch=0, head=head)))
