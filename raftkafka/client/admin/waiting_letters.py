"""The dead letters of a share group that were not sent back yet. Layer 3.

The progress of redrives is the start offsets of a second share group, `GROUP.redrive`, in the dead-letter topic. That
group has no members. Committed offsets would not do: they expire, and the letters may be kept for longer.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Mapping
from typing import TYPE_CHECKING, Final, NamedTuple

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.dead_letters import RECORDS_MAX, DeadLetter, LogReader, letter_of
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.client.admin.redrive_calls import RedriveCalls

TOPIC_CONFIG: Final = "errors.deadletterqueue.topic.name"


def progress_group(group_id: str) -> str:
    return f"{group_id}.redrive"


class Page(NamedTuple):
    """The group's letters among the records of `partition` below `next_offset`."""

    partition: TopicPartition
    letters: list[DeadLetter]
    next_offset: int


class WaitingLetters:
    """Unsent dead letters. `starts` and `ends` are the offsets between which letters wait. `pages` moves the starts."""

    def __init__(self, admin: RedriveCalls, reader: LogReader, group_id: str) -> None:
        self.group_id = group_id
        self.topic = ""
        self.starts: dict[TopicPartition, int] = {}
        self.ends: dict[TopicPartition, int] = {}
        self._admin = admin
        self._reader = reader

    @property
    def is_complete(self) -> bool:
        return all(self.starts[each] >= end for each, end in self.ends.items())

    async def open(self, topic: str | None, until: Mapping[int, int] | None = None) -> None:
        """Raises ApiError."""
        admin = self._admin
        self.topic = topic or await self._configured_topic()
        (described,) = await admin.describe_topics([self.topic])
        places = [TopicPartition(self.topic, index) for index in range(len(described.partitions))]
        done = await admin.list_share_group_offsets(progress_group(self.group_id), places)
        firsts = await admin.list_offsets(dict.fromkeys(places, EARLIEST))
        ends = await admin.list_offsets(dict.fromkeys(places, LATEST))
        for each in places:
            end = int(ends[each].offset)
            self.starts[each] = max(firsts[each].offset, done[each].start_offset or 0)
            self.ends[each] = end if until is None else min(end, until.get(each.partition, 0))

    async def _configured_topic(self) -> str:
        (configs,) = (await self._admin.describe_configs([ConfigResource(ResourceType.GROUP, self.group_id)])).values()
        if topic := next((each.value for each in configs if each.name == TOPIC_CONFIG), None):
            return topic
        raise ApiError(
            ErrorCode.INVALID_CONFIG, f"group {self.group_id!r} has no dead-letter topic: {TOPIC_CONFIG} is not set"
        )

    async def pages(self, limit: int | None) -> AsyncGenerator[Page, None]:
        """Reads at most `limit` records, of whichever group. Raises ApiError."""
        left = (1 << 63) if limit is None else limit
        for place, end in self.ends.items():
            while left > 0 and (start := self.starts[place]) < end:
                records, after = await self._reader.read(place, start)
                if after == start:
                    # Retention has deleted the letters meanwhile, or the log has become shorter.
                    first = (await self._admin.list_offsets({place: EARLIEST}))[place].offset
                    if first <= start:
                        raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, f"{place} no longer has offset {start}")
                    after = first
                if len(records) > left:
                    after = records[left].offset
                records = [each for each in records if each.offset < min(after, end)]
                left -= len(records)
                for at in range(0, max(1, len(records)), RECORDS_MAX):
                    following = at + RECORDS_MAX
                    self.starts[place] = records[following].offset if following < len(records) else min(after, end)
                    letters = [letter_of(self.group_id, place, each) for each in records[at:following]]
                    yield Page(place, [each for each in letters if each is not None], self.starts[place])
