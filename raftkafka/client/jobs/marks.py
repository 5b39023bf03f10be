"""The marks of a queue: which jobs are cancelled, and which dead letters are settled.

They are the records of the compacted topic `tasks-marks.QUEUE`, a stored format. The value is a JSON object with a `kind`,
and the `topic`, `partition` and `offset` of the record that it is about. A mark lasts as long as that record.
"""

from __future__ import annotations

import json
from contextlib import aclosing
from enum import StrEnum
from typing import TYPE_CHECKING, Final, NamedTuple

from raftkafka.client.admin.job_topics import provide_companion
from raftkafka.client.jobs.logs import EVERYTHING, Search, matches, partitions_of
from raftkafka.client.types import TopicPartition
from raftkafka.model.queues import marks_topic

if TYPE_CHECKING:
    from raftkafka.client.admin.admin_calls import AdminCalls
    from raftkafka.client.admin.dead_letters import DeadLetter
    from raftkafka.client.producer.producer import Producer

FRESH_S: Final = 0.25
"""A worker starts a job only if it has read all marks that are older than this."""
READER_RACK: Final = "reads-marks"
"""The rack id by which a member of a group promises that."""
_CONFIGS: Final = {"cleanup.policy": "compact", "segment.ms": "86400000"}


class Kind(StrEnum):
    ASKED = "asked"
    """A cancellation that may have come too late."""
    PROMISED = "promised"
    """The job does not start again."""
    SKIPPED = "skipped"
    """A worker has passed over the job's last record."""
    REMOVED = "removed"
    """The job has left its schedule before any worker could get it."""
    RETRIED = "retried"
    DISCARDED = "discarded"


STOPS_JOB: Final = frozenset({Kind.ASKED, Kind.PROMISED, Kind.SKIPPED})
CANCELLED: Final = frozenset({Kind.PROMISED, Kind.SKIPPED, Kind.REMOVED})


class Mark(NamedTuple):
    kind: Kind
    place: TopicPartition
    offset: int

    def encoded(self) -> bytes:
        return json.dumps({"kind": self.kind, **self.place._asdict(), "offset": self.offset}).encode()


def mark_in(value: bytes | None) -> Mark | None:
    """None for a tombstone, and for any other value that is no mark."""
    try:
        fields = json.loads(value or b"")
        place = TopicPartition(str(fields["topic"]), int(fields["partition"]))
        return Mark(Kind(fields["kind"]), place, int(fields["offset"]))
    except ValueError, TypeError, LookupError, OverflowError, RecursionError:
        return None


def letter_key(group: str, letter: DeadLetter) -> bytes:
    """A letter that a failover has written twice has one key."""
    return f"letter {letter.source} {letter.source_offset} {letter.source_topic_id} {group}".encode()


class Marks:
    """Those about the records of `topic`. Their own topic is a queue's, or `name`. The calls raise RaftKafkaError."""

    def __init__(self, admin: AdminCalls, topic: str, *, name: str | None = None) -> None:
        self.place = TopicPartition(name or marks_topic(topic), 0)
        self._admin = admin
        self._queue = topic

    async def provide(self) -> None:
        await provide_companion(self._admin, self.place.topic, self._queue, _CONFIGS)

    async def search(self) -> list[Search]:
        """From the first mark on. Empty while the topic is missing."""
        return [Search(self._admin, self.place, 0)] if await partitions_of(self._admin, [self.place.topic]) else []

    async def of(self, *keys: bytes) -> dict[bytes, Mark]:
        found: dict[bytes, Mark | None] = {}
        async with aclosing(matches(await self.search() if keys else (), *keys)) as records:
            async for _, record in records:
                if record.key in keys:
                    found[record.key] = mark_in(record.value)
        return {key: mark for key, mark in found.items() if mark is not None}

    async def write(self, producer: Producer, key: bytes, mark: Mark | None) -> None:
        """None removes the mark."""
        await producer.send_and_wait(self.place.topic, None if mark is None else mark.encoded(), key=key, partition=0)


class MarkedKeys:
    """Follows the `keys` whose marks have one of these kinds."""

    def __init__(self, marks: Marks, kinds: frozenset[Kind]) -> None:
        self.keys: set[bytes] = set()
        self._marks = marks
        self._kinds = kinds
        self._search: list[Search] = []

    async def catch_up(self) -> bool:
        """Returns False if the topic seems to be missing. Raises RaftKafkaError.

        After an error it reads from the start, because the topic may be a new one.
        """
        search, self._search = self._search, []
        keys = self.keys if search else set()
        search = search or await self._marks.search()
        async for _, record in matches(search, *EVERYTHING):
            if (mark := mark_in(record.value)) is not None and mark.kind in self._kinds:
                keys.add(record.key or b"")
            else:
                keys.discard(record.key or b"")
        self.keys, self._search = keys, search
        return bool(search)
