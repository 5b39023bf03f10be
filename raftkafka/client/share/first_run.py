"""Sets up a share consumer's group before its first run fetches.

Invariant: a run fetches only after the setup has ended. Until then it waits for the cluster, as it would for records.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from raftkafka.client.share.member import ShareMember
from raftkafka.client.share.rules import BACKOFF
from raftkafka.client.share.settings import ShareSettings
from raftkafka.model.errors import ApiError, RaftKafkaError

_log = logging.getLogger("raftkafka.client")


class FirstRun:
    """`connection` has the arguments with which the consumer reaches the cluster."""

    def __init__(self, settings: ShareSettings, connection: dict[str, Any], *, is_done: bool) -> None:
        self._settings = settings
        self._connection = connection
        self._is_done = is_done
        self._task: asyncio.Task[None] | None = None

    async def set_up(self, member: ShareMember, is_draining: Callable[[], bool]) -> None:
        """Returns early after a cancellation of the setup, which the next run then repeats. Raises ApiError."""
        if self._is_done:
            return
        self._task = task = asyncio.get_running_loop().create_task(self._until_done(member))
        try:
            if not is_draining():  # a later drain finds the task
                await asyncio.wait([task])
        finally:
            await self.cancel()
        if not task.cancelled():
            task.result()

    def cancel_soon(self) -> None:
        """Any thread may call it."""
        if (task := self._task) is not None:
            with suppress(RuntimeError):  # the loop is closed
                task.get_loop().call_soon_threadsafe(task.cancel)

    async def cancel(self) -> None:
        if (task := self._task) is not None:
            task.cancel()
            await asyncio.wait([task])
            self._task = None

    async def _until_done(self, member: ShareMember) -> None:
        from raftkafka.client.admin.admin import Admin
        from raftkafka.client.admin.job_topics import is_refusal
        from raftkafka.client.share.group_setup import GroupSetup

        settings = self._settings
        note, warn = partial(_log.info, "%s"), partial(_log.warning, "%s")
        async with Admin(**self._connection) as admin:
            while not self._is_done:
                setup = GroupSetup(admin, settings.group_id, note=note, warn=warn)
                try:
                    if await setup.configure(member.topics, () if settings.has_default_delay else (BACKOFF,)):
                        async with member.away():
                            await setup.start_at_earliest(member.topics)
                    self._is_done = True
                except RaftKafkaError as error:
                    if isinstance(error, ApiError) and is_refusal(error):
                        raise
                    _log.warning("the group %s is not set up yet, so no job runs: %s", settings.group_id, error)
                    await sleep(settings.backoff.max_s)
