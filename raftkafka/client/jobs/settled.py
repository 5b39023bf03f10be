"""Tells the dead letters whose jobs `rk jobs` has retried or discarded one by one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from raftkafka.client.admin.dead_letters import DeadLetter
from raftkafka.client.admin.redrive_records import origin_in
from raftkafka.client.jobs.marks import Kind, MarkedKeys, Marks, letter_key
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.queues import QUEUE_PREFIX, marks_topic

if TYPE_CHECKING:
    from raftkafka.client.admin.admin_calls import AdminCalls


class SettledLetters:
    """Of one group. Unless the caller `must_know`, marks that this user may not read count as absent."""

    def __init__(self, admin: AdminCalls, group: str, *, must_know: bool) -> None:
        self._admin = admin
        self._group = group
        self._must_know = must_know
        self._queues: dict[str, MarkedKeys] = {}

    async def others(self, letters: Sequence[DeadLetter]) -> list[DeadLetter]:
        """Those that are not settled now. Raises RaftKafkaError."""
        origins = {origin.topic for each in letters if (origin := origin_in(self._group, each)) is not None}
        settled = [await self._keys(each) for each in sorted(origins) if each.startswith(QUEUE_PREFIX)]
        return [each for each in letters if not any(letter_key(self._group, each) in keys for keys in settled)]

    async def _keys(self, topic: str) -> set[bytes]:
        if topic not in self._queues:
            self._queues[topic] = MarkedKeys(Marks(self._admin, topic), frozenset({Kind.RETRIED, Kind.DISCARDED}))
        try:
            await self._queues[topic].catch_up()
        except ApiError as error:
            if error.code is not ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                raise
            if self._must_know:
                text = f"READ on {marks_topic(topic)} is needed to tell which jobs were retried or cancelled"
                raise ApiError(error.code, text) from None
        return self._queues[topic].keys
