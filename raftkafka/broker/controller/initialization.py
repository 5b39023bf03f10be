"""The first commands of every controller: the cluster id, its defaults and its own identity.

An unset `min.insync.replicas` then follows the number of brokers until the term ends.
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.controller.leadership import Leadership
from raftkafka.broker.controller.service import Service, Submit
from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import Decision, brokers, sized_defaults
from raftkafka.metadata.image import Defaults, Image
from raftkafka.model.api.broker_lifecycle import BrokerRegistrationResponse
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import Term
from raftkafka.settings.values import Settings

_log = logging.getLogger("raftkafka.controller")

RETRIES: Final = Backoff(first_s=0.1, max_s=0.1)
"""Brokers cannot register meanwhile, so the pause does not grow."""
RECHECK_S: Final = 1.0
"""While partitions cannot meet a higher `min.insync.replicas` yet."""
IDLE_S: Final = 3_600.0


class Initialization(Service):
    """Commits what the image lacks at the start of a term. `feature_level` is that of a new cluster."""

    def __init__(
        self,
        *,
        settings: Settings,
        leadership: Leadership,
        store: MetadataStore,
        submit: Submit,
        feature_level: int,
        new_cluster_id: Callable[[], str],
    ) -> None:
        self._node_id = settings.node_id
        self._defaults = Defaults(
            min_insync_replicas=settings.log.min_insync_replicas,
            unclean_leader_election=settings.log.unclean_leader_election_enable,
        )
        self._follows_size = sized_defaults.follows_min_insync(settings)
        self._leadership = leadership
        self._store = store
        self._submit = submit
        self._feature_level = feature_level
        self._new_cluster_id = new_cluster_id

    def begin(self) -> None:
        term = self._leadership.term
        assert term is not None
        self._leadership.tasks.start(TaskKind.INITIALIZATION, partial(self._run, term))

    async def _run(self, term: Term) -> None:
        attempt = partial(self._commit, term, self._new_cluster_id())
        await runner.retry(attempt, on=(ApiError,), backoff=RETRIES)
        if self._follows_size:
            await runner.repeat(self._follow_size, every_s=RECHECK_S, on=(ApiError,))

    async def _commit(self, term: Term, cluster_id: str) -> None:
        while self._leadership.term == term and not self._is_initialized(term):
            await self._submit(
                lambda image: brokers.decide_initialize_cluster(image, cluster_id, feature_level=self._feature_level)
            )
            await self._submit(lambda image: brokers.decide_defaults(image, self._first_defaults(image)))
            await self._submit(lambda image: brokers.decide_take_office(image, self._node_id, term))

    def _first_defaults(self, image: Image) -> Defaults:
        """Only `_follow_size` changes an unset minimum."""
        if not self._follows_size:
            return self._defaults
        return replace(self._defaults, min_insync_replicas=image.configured_defaults.min_insync_replicas)

    async def _follow_size(self) -> None:
        def is_due(image: Image) -> bool:
            return sized_defaults.due_min_insync(image) != image.configured_defaults.min_insync_replicas

        def decide(image: Image) -> Decision[BrokerRegistrationResponse]:
            commands = sized_defaults.towards_min_insync(image)
            return Decision(commands=commands, respond=lambda _: BrokerRegistrationResponse())

        await runner.idle(self._store.wait_for(is_due, timeout_s=IDLE_S))
        if await in_slices(sized_defaults.towards_min_insync, self._store.image):
            await self._submit(decide)
            if not is_due(image := self._store.image):
                least = image.configured_defaults.min_insync_replicas
                _log.info("min.insync.replicas is not set, and follows the number of brokers: it is %d now", least)

    def _is_initialized(self, term: Term) -> bool:
        image = self._store.image
        if not image.cluster_id or image.configured_defaults != self._first_defaults(image):
            return False
        return not brokers.is_vacant(image, self._node_id, term)
