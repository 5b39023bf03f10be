"""The requests that create, grow, move and delete topics."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from random import Random
from typing import Any, Final

from raftkafka.broker.controller.disk_watch import DiskWatch
from raftkafka.broker.controller.ignored_configs import IgnoredConfigsLog
from raftkafka.broker.controller.leadership import Leadership
from raftkafka.broker.controller.mutation_quota import MutationQuota
from raftkafka.broker.controller.service import Decided, Routes, Service
from raftkafka.broker.jobs.problems import loop_time
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.decide import (
    Decision,
    new_partitions,
    partitions,
    reassignments,
    sized_defaults,
    topics,
)
from raftkafka.metadata.decide.available_brokers import available_brokers
from raftkafka.metadata.decide.topics import Charge, free_of_charge
from raftkafka.metadata.image import Image
from raftkafka.model.api.broker_lifecycle import (
    AlterPartition,
)
from raftkafka.model.api.partitions import CreatePartitions
from raftkafka.model.api.reassignments import AlterPartitionReassignments, ListPartitionReassignments
from raftkafka.model.api.topics import CreateTopics, DeleteTopics
from raftkafka.model.ids import TopicId
from raftkafka.ports.consensus import Consensus
from raftkafka.ports.probe import Probe
from raftkafka.settings.values import Settings

BROKERS_START_S: Final = 10.0
"""How long, after an election, a request waits for brokers that are still starting."""


class TopicChanges(Service):
    """Gives the pure decisions about topics what they need besides the image: the settings, free space, quotas and ids."""

    def __init__(
        self,
        *,
        settings: Settings,
        leadership: Leadership,
        consensus: Consensus,
        store: MetadataStore,
        disks: DiskWatch,
        probe: Probe,
        random: Random,
        new_topic_id: Callable[[], TopicId],
    ) -> None:
        self._settings = settings
        self._leadership = leadership
        self._consensus = consensus
        self._store = store
        self._disks = disks
        self._random = random
        self._new_topic_id = new_topic_id
        self._ignored = IgnoredConfigsLog()
        burst_s = settings.controller_quota_window_num * settings.controller_quota_window_size_s
        self._quota = MutationQuota(burst_s=burst_s, now=loop_time, probe=probe)

    def end(self) -> None:
        self._quota.clear()

    def routes(self) -> Routes:
        delete = partial(topics.decide_delete_topics, delete_topic_enable=self._settings.delete_topic_enable)
        return {
            CreateTopics: self._metered(self._create, prepare=self._prepare_creation),
            CreatePartitions: self._metered(self._grow, prepare=self._prepare_growth),
            DeleteTopics: self._metered(delete),
            AlterPartition: Decided(decide=partitions.decide_alter_partition),
            AlterPartitionReassignments: Decided(decide=reassignments.decide_reassign),
            ListPartitionReassignments: Decided(decide=lambda _, asked: reassignments.decide_list_reassignments(asked)),
        }

    def _metered(
        self, decide: Callable[..., Decision], prepare: Callable[[Any], Awaitable[None]] | None = None
    ) -> Decided:
        return Decided(decide=decide, decide_metered=partial(self._quota.decide, decide), prepare=prepare)

    def _create(self, image: Image, request: CreateTopics, charge: Charge = free_of_charge) -> Decision:
        decision = topics.decide_create_topics(
            image,
            request,
            default_partitions=self._settings.num_partitions,
            default_replication_factor=sized_defaults.default_factor(self._settings, image),
            new_topic_id=self._new_topic_id,
            random=self._random,
            shares=self._disks.shares(),
            settings=self._settings,
            charge=charge,
        )
        self._ignored.created(request, decision)
        return decision

    def _grow(self, image: Image, request: CreatePartitions, charge: Charge = free_of_charge) -> Decision:
        return new_partitions.decide_create_partitions(
            image, request, random=self._random, shares=self._disks.shares(), charge=charge
        )

    async def _prepare_creation(self, request: CreateTopics) -> None:
        default = sized_defaults.default_factor(self._settings, self._store.image)
        if sized_defaults.follows_factor(self._settings) and not self._store.image.controllers_only():
            # In a new cluster, the voters count before they have registered.
            default = max(default, min(sized_defaults.REPLICAS, len(self._consensus.voters())))
        factors = [default if each.replication_factor == -1 else each.replication_factor for each in request.topics]
        await self._prepare_placement(max(factors, default=1), timeout_ms=request.timeout_ms)

    async def _prepare_growth(self, request: CreatePartitions) -> None:
        await self._prepare_placement(1, timeout_ms=request.timeout_ms)

    async def _prepare_placement(self, brokers_wanted: int, *, timeout_ms: int) -> None:
        await self._brokers_registered(brokers_wanted, timeout_ms=timeout_ms)
        if len(self._store.image.brokers) > 1:
            await self._disks.glance()

    async def _brokers_registered(self, wanted: int, *, timeout_ms: int) -> None:
        """While a cluster starts, wait for `wanted` brokers to register, if it has that many: ports open before
        registration ends. After startup, do not wait for missing brokers.
        """
        left_s = min(self._leadership.active_since + BROKERS_START_S - loop_time(), timeout_ms / 2000)
        image = self._store.image
        known = max(len(image.members()), len(self._consensus.voters()))
        # The voters say nothing about the number of brokers if some of them are dedicated controllers.
        expected = wanted if image.controllers_only() else min(wanted, known)
        if left_s > 0:
            await self._store.wait_for(lambda image: len(available_brokers(image)) >= expected, timeout_s=left_s)
