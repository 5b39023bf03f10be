"""Why a classic group or a consumer group lags: the part of `rk why group` that share groups lack."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Iterator
from typing import Final

from raftkafka.cli.commands.group.share_causes import Cause, Findings, no_leader, of_transactions
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.extents import offsets_of
from raftkafka.client.admin.group_descriptions import GroupDescription
from raftkafka.client.admin.open_transactions import open_transactions
from raftkafka.client.admin.partition_history import at
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.terminal.output import say, sentence
from raftkafka.record.iterate import Record

WATCH_S: Final = 6
"""Clients commit every 5 s by default, so a member that keeps up shows it within this time."""
EXPLAINED_MAX: Final = 50


class Lag:
    """A partition lags until the group has committed the end offset that it had when the command began."""

    def __init__(self, admin: Admin, group: GroupDescription, patience_s: float) -> None:
        self._admin, self._group, self._patience_s = admin, group, patience_s
        self._owners = {at: each for each in group.members for at in {*each.partitions} - {*each.revoking}}
        self._held: dict[TopicPartition, Cause] = {}
        self._next: dict[TopicPartition, Record | None] = {}
        """What a consumer with read_committed gets next. A partition is absent if that is unknown."""

    async def findings(self) -> Findings:
        """What needs a further right, or a broker that does not respond, is left out with a notice. Raises ApiError."""
        admin, wait_s = self._admin, self._patience_s / 2
        self._before = self._committed = await self._commits()
        names = {name for each in self._group.members for name in each.topics}
        topics = await admin.known_topics(names | {each.topic for each in (*self._before, *self._owners)})
        self._starts, self._ends = await asyncio.gather(
            *[offsets_of(admin, topics, at, wait_s) for at in (EARLIEST, LATEST)]
        )
        places = {TopicPartition(topic.name, each.partition) for topic in topics for each in topic.partitions}
        led, self._later = places & self._starts.keys() & self._ends.keys(), self._ends
        lagging = await self._examine(sorted(led))
        if watched := [each for each in lagging if each in self._owners and not self._is_done(each)]:
            for _ in range(WATCH_S):
                if any(map(self._lag, watched)):
                    await sleep(1)
                    self._committed = await self._commits()
            self._later = self._ends | await offsets_of(admin, topics, LATEST, wait_s)
            lagging = await self._examine(lagging)
        total = f"Lag: {sum(map(self._lag, lagging))}. Partitions behind: {len(lagging)} of {len(places)}."
        more = f" The first {EXPLAINED_MAX} are explained." * (len(lagging) > EXPLAINED_MAX)
        causes = [Cause("lag", None, total + more)] * bool(lagging) + [*map(no_leader, sorted(places - led))]
        for place in lagging[:EXPLAINED_MAX]:
            for count, (name, text) in enumerate(self._reasons(place)):
                causes.append(Cause(name, place, text if count else f"Lag {self._lag(place)}. {text}"))
        return Findings(causes, {}, {})

    async def _commits(self) -> dict[TopicPartition, int]:
        found = await self._admin.list_consumer_group_offsets(self._group.group_id)
        return {place: each.offset for place, each in found.items()}

    def _position(self, place: TopicPartition) -> int:
        return max(self._committed.get(place, 0), self._starts[place])

    def _lag(self, place: TopicPartition) -> int:
        return max(0, self._ends[place] - self._position(place))

    def _is_done(self, place: TopicPartition) -> bool:
        record = self._next.get(place)
        return place in self._next and place not in self._held and (not record or record.offset >= self._ends[place])

    async def _examine(self, places: list[TopicPartition]) -> list[TopicPartition]:
        """Return those that lag or have lost records, the most important first."""
        lagging = [
            each for each in places if self._lag(each) or self._committed.get(each, 1 << 63) < self._starts[each]
        ]
        self._held, self._next = {}, {}
        try:
            async with asyncio.timeout(self._patience_s):
                found = await open_transactions(self._admin, lagging)
                found = [
                    it
                    for it in found
                    if self._position(it.topic_partition) <= it.start_offset < self._ends[it.topic_partition]
                ]
                self._held = {each.partition: each for each in of_transactions(found) if each.partition}
                for place in sorted(lagging, key=self._rank)[:EXPLAINED_MAX]:
                    self._next[place] = await self._admin.first_committed_record(place, self._position(place))
        except (TimeoutError, RaftKafkaError) as error:
            say(f"open transactions and markers may be missing: {sentence(error) or 'a broker does not answer'}")
        return sorted(lagging, key=self._rank)

    def _rank(self, place: TopicPartition) -> tuple[bool, int]:
        return place not in self._held, -self._lag(place)

    def _reasons(self, place: TopicPartition) -> Iterator[tuple[str, str]]:
        """At least one."""
        committed, start, record = self._committed.get(place), self._starts[place], self._next.get(place)
        if committed is None:
            yield "no_commit", "The group has committed no offset, so auto.offset.reset decides where a member begins."
        elif committed < start:
            text = f"Retention or DeleteRecords has deleted the unread offsets {committed} to {start - 1}"
            yield "expired", f"{text}, so auto.offset.reset decides where a member goes on."
        if is_held := place in self._held and record is None:
            yield "transaction", self._held[place].text
        if self._is_done(place) or not self._lag(place):
            if self._lag(place):
                yield "markers", "Nothing is left to read but transaction markers, and aborted or compacted records."
            return
        since = "" if record is None else f" The oldest unread record is from {at(record.timestamp_ms)}."
        if (owner := self._owners.get(place)) is None:
            if not self._group.members:
                yield (
                    "no_members",
                    f"The group has no members, which does not count consumers that use assign().{since}",
                )
            elif self._group.state == "Stable":
                yield "unassigned", f"No member has it: check the members' subscriptions.{since}"
            else:
                yield "rebalance", f"It waits for the end of the rebalance.{since}"
        elif not is_held:
            done = self._position(place) - max(self._before.get(place, 0), start)
            written, who = self._later[place] - self._ends[place], f"{owner.member_id} (client {owner.client_id})"
            pace = f"In {WATCH_S} s, it committed {done} offsets, and the producers wrote {written}.{since}"
            if done <= 0:
                yield "no_progress", f"{who} is stuck or busy, or commits seldom. {pace}"
            elif done <= written:
                yield "slow", f"{who} is slower than the producers. {pace}"
            else:
                yield "catching_up", f"{who} is catching up. {pace}"
            others = [
                end - self._starts.get(at, end)
                for at, end in self._ends.items()
                if at != place and at.topic == place.topic
            ]
            if others and (own := self._ends[place] - start) >= 100 and own > 3 * max(others):
                yield "hot", f"It has {own} of the topic's {own + sum(others)} offsets: check the producers' keys."
