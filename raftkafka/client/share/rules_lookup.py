"""Reads the configs of a worker's group in the background.

Only a job that fails or lasts needs them. A worker without the permission to read them therefore causes few refusals.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Callable
from math import inf
from typing import Final

from raftkafka.client.connection.router import Router
from raftkafka.client.share.rules import BACKOFF, LETTERS, LIMIT, GroupRules, rules_of
from raftkafka.client.share.settings import ShareSettings
from raftkafka.model.api.configs import DescribeConfigs, DescribeConfigsResource, ResourceType
from raftkafka.model.errors import ErrorCode, RaftKafkaError

_log = logging.getLogger("raftkafka.client")

FRESH_S: Final = 5.0
REFUSED_S: Final = 300.0
"""How long an answer and a refusal count."""


class RulesLookup:
    """It is used for one `run`, and calls `learn` with the latest `rules` after each answer or refusal."""

    def __init__(self, router: Router, settings: ShareSettings, learn: Callable[[GroupRules], None]) -> None:
        self.rules = GroupRules()
        self.is_reading = False
        self._router = router
        self._settings = settings
        self._learn = learn
        self._loop = asyncio.get_running_loop()
        self._stale_at = -inf
        self._task: asyncio.Task[None] | None = None

    def refresh(self) -> None:
        """Does nothing while the last answer is fresh."""
        if self._loop.time() >= self._stale_at:
            self._stale_at, self.is_reading = inf, True
            self._task = self._loop.create_task(self._read())

    def stop(self) -> None:
        self._stale_at, self.is_reading = inf, False
        if self._task is not None:
            self._task.cancel()

    async def _read(self) -> None:
        settings = self._settings
        resource = DescribeConfigsResource(
            resource_type=ResourceType.GROUP,
            resource_name=settings.group_id,
            configuration_keys=(LIMIT, BACKOFF, LETTERS),
        )
        while True:
            try:
                response = await self._router.ask_any(
                    DescribeConfigs(resources=(resource,)), timeout_s=settings.request_timeout_s
                )
                break
            except RaftKafkaError as error:
                _log.debug("group %s: its configs were not read: %s", settings.group_id, error)
            await sleep(settings.backoff.max_s)
        (described,) = response.resources
        if described.error_code is ErrorCode.NONE:
            self._stale_at = self._loop.time() + FRESH_S
            self.rules = rules_of(described.configs)
        else:
            self._stale_at = self._loop.time() + REFUSED_S
            _log.info("group %s: its configs cannot be read: %s", settings.group_id, described.error_code.name)
        self.is_reading = False
        self._learn(self.rules)
