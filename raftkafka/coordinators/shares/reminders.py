"""Makes leaders load the share-partitions that have unfinished records, for the groups that this node coordinates.

Only a leader can write dead letters, count expired records and tell how long records wait, and a group may have
no member that makes it load the state. A leader keeps the state while records are unfinished, so one reminder is enough
for each leader epoch. A round in which nothing has changed asks once for the ends of each log, however many groups read
it, and writes nothing.
"""

from __future__ import annotations

import asyncio
from typing import Final, NamedTuple

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.shares.dead_letters import keeps_redrive_progress
from raftkafka.coordinators.shares.descriptions import ShareDescriptions
from raftkafka.model.api.share_state import DescribedSharePartition
from raftkafka.model.ids import GroupId, TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows

GROUPS_AT_ONCE: Final = 16
REPEAT_S: Final = 300.0
"""A leader may have dropped a state after a failure."""

_Started = dict[GroupId, list[tuple[TopicIdPartition, snapshot.Summary]]]


class _Reminder(NamedTuple):
    leader_epoch: int
    repeat_at_s: float


class Reminders:
    def __init__(self, *, store: MetadataStore, groups: GroupCoordinator, leaders: ShareDescriptions) -> None:
        self._store = store
        self._groups = groups
        self._leaders = leaders
        self._now = asyncio.get_running_loop().time
        self._sent: dict[tuple[GroupId, TopicIdPartition], _Reminder] = {}

    async def send(self, *, within_s: float) -> int:
        """One round. Returns the number of groups for which no time was left."""
        started, keys = await in_slices(self._started)
        any_group = next(iter(started), None)
        ends = {} if any_group is None else await self._leaders.ask_leaders(any_group, keys, include_records=False)
        due, deadline = await in_slices(self._due, started, ends), self._now() + within_s
        for at in range(0, len(due), GROUPS_AT_ONCE):
            if self._now() > deadline:
                return len(due) - at
            await asyncio.gather(*[self._remind(*each) for each in due[at : at + GROUPS_AT_ONCE]])
        return 0

    def _started(self) -> tuple[_Started, list[TopicIdPartition]]:
        """The stored states by group, and each of their partitions once."""
        started: _Started = {}
        keys: dict[TopicIdPartition, None] = {}
        for shard in self._groups:
            for group_id in sliced(list(shard.parts.share_groups) if shard.is_loaded else []):
                for _, topic_id, partitions in sliced(shard.share_states.stored(group_id, None)):
                    if topic_id is None or keeps_redrive_progress(self._store.image, group_id, topic_id):
                        continue
                    for each in sliced_rows(partitions):
                        if snapshot.is_readable(each.snapshot):
                            keys[key := TopicIdPartition(topic_id, each.partition)] = None
                            started.setdefault(group_id, []).append((key, snapshot.summary(each.snapshot)))
        return started, list(keys)

    def _due(
        self, started: _Started, ends: dict[TopicIdPartition, DescribedSharePartition]
    ) -> list[tuple[GroupId, dict[TopicIdPartition, int]]]:
        """Each partition comes with its leader epoch. A leader that has not responded gets no reminder."""
        due: dict[GroupId, dict[TopicIdPartition, int]] = {}
        earlier, self._sent, now_s = self._sent, {}, self._now()
        for group_id, states in sliced(started.items()):
            for key, stored in sliced_rows(states):
                log, partition = ends.get(key), self._store.image.partition(key)
                if log is None or log.error_code or partition is None or stored.start_offset >= log.end_offset:
                    continue
                sent, is_reset = earlier.get((group_id, key)), stored.leader_epoch < 0
                if sent is None or sent.leader_epoch != partition.leader_epoch or sent.repeat_at_s < now_s or is_reset:
                    due.setdefault(group_id, {})[key] = partition.leader_epoch
                else:
                    self._sent[group_id, key] = sent
        return list(due.items())

    async def _remind(self, group_id: GroupId, epochs: dict[TopicIdPartition, int]) -> None:
        found = await self._leaders.ask_leaders(group_id, list(epochs), include_records=True)

        def note() -> None:
            repeat_at_s = self._now() + REPEAT_S
            for key, each in sliced_rows(list(found.items())):
                if not each.error_code:
                    self._sent[group_id, key] = _Reminder(epochs[key], repeat_at_s)

        await in_slices(note)
