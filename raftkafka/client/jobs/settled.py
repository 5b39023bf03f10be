"""Tells the dead letters that were sent back or discarded one by one.

The letter of a task's job has its mark in the queue's marks. Any other has it in the group's topic `SINGLES`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.dead_letters import DeadLetter
from raftkafka.client.admin.redrive_records import origin_in
from raftkafka.client.jobs.marks import Kind, MarkedKeys, Marks, letter_key
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.queues import QUEUE_PREFIX
from raftkafka.model.retry_topics import retry_topic

if TYPE_CHECKING:
    from raftkafka.client.admin.admin_calls import AdminCalls

SINGLES: Final = "__sent-alone"
"""It is named like a retry topic of the group, so that the ACLs on their prefix cover it."""


def mark_of(admin: AdminCalls, group: str, letter: DeadLetter) -> tuple[Marks, bytes]:
    """The topic and the key of the letter's mark."""
    queue = _queue_of(group, letter)
    return _marks(admin, group, queue, letter), _key(group, queue, letter)


class SettledLetters:
    """Of one group. Unless the caller `must_know`, marks that this user may not read count as absent."""

    def __init__(self, admin: AdminCalls, group: str, *, must_know: bool) -> None:
        self._admin = admin
        self._group = group
        self._must_know = must_know
        self._followed: dict[str | None, MarkedKeys] = {}

    async def others(self, letters: Sequence[DeadLetter]) -> list[DeadLetter]:
        """Those that are not settled now. Raises RaftKafkaError."""
        pairs = [(_queue_of(self._group, each), each) for each in letters]
        settled = {queue: await self._keys(queue, letter) for queue, letter in dict(pairs).items()}
        return [it for queue, it in pairs if not settled[queue] or _key(self._group, queue, it) not in settled[queue]]

    async def _keys(self, queue: str | None, letter: DeadLetter) -> set[bytes]:
        marks = _marks(self._admin, self._group, queue, letter)
        if queue not in self._followed:
            # Most groups never get this topic, so a redrive needs no right to it while it cannot see it.
            if queue is None and not await self._admin.known_topics([marks.place.topic]):
                return set()
            self._followed[queue] = MarkedKeys(marks, frozenset({Kind.RETRIED, Kind.DISCARDED}))
        try:
            await self._followed[queue].catch_up()
        except ApiError as error:
            if error.code is not ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                raise
            if self._must_know:
                text = f"READ on {marks.place.topic} is needed to tell which jobs were retried or cancelled"
                raise ApiError(error.code, text) from None
        return self._followed[queue].keys


def _queue_of(group: str, letter: DeadLetter) -> str | None:
    origin = origin_in(group, letter)
    return origin.topic if origin is not None and origin.topic.startswith(QUEUE_PREFIX) else None


def _marks(admin: AdminCalls, group: str, queue: str | None, letter: DeadLetter) -> Marks:
    return Marks(admin, queue) if queue else Marks(admin, letter.partition.topic, name=retry_topic(group, SINGLES))


def _key(group: str, queue: str | None, letter: DeadLetter) -> bytes:
    """A record can fail again after a reset of its group, so a single letter's key also has the letter's own place."""
    key = letter_key(group, letter)
    return key if queue else key + f" {letter.partition} {letter.offset} {letter.timestamp_ms}".encode()
