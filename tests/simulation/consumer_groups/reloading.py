"""G9: while the coordinator has no write outstanding, load its log as a successor would, and compare with its memory."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from random import Random
from typing import Any

from raftkafka.coordinators.groups.shard import GroupShard
from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.coordinators.rules.groups.consumer.membership import ConsumerMembership
from raftkafka.coordinators.rules.groups.effects import GroupState
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.model.errors import RaftKafkaError
from tests.simulation.consumer_groups.group import Group
from tests.simulation.consumer_groups.log import Entry, compacted, entries_of
from tests.support.simulated.disk import DeadProcessError


class Reloader:
    def __init__(self, group: Group, random: Random) -> None:
        self.world = group.world
        self.random = random
        self.history = group.history
        self.actions = group.actions
        self._last: GroupShard | None = None

    async def run(self) -> None:
        """Until cancelled. Also counts the coordinators."""
        while True:
            await asyncio.sleep(0.2)
            shard = self._coordinator()
            if shard is not None:
                self.actions["coordinator changes"] += self._last is not None and shard is not self._last
                self._last = shard
                if self.random.random() < 0.08:
                    await self._compare(shard)

    async def compare_at_rest(self) -> None:
        for _ in range(20):
            if (shard := self._coordinator()) is not None and await self._compare(shard):
                return
            await asyncio.sleep(0.1)

    def _coordinator(self) -> GroupShard | None:
        for node in self.world.nodes.values():
            if node.partitions() and node.node is not None and not node.is_paused:
                for shard in node.node.parts.groups:
                    if shard.is_loaded and shard.log.is_led:
                        return shard
        return None

    async def _compare(self, shard: GroupShard) -> bool:
        """Return whether the moment was fit for a comparison."""
        if not _is_at_rest(shard):
            return False
        stable = {each.group_id for each in shard if each.membership.state is GroupState.STABLE}
        in_memory = _facts(shard, stable=stable)
        entries = await _read(shard)
        if entries is None:
            return False
        loaded = LoadedGroups(
            shard.parts.limits,
            shard._session_timeout_of,
            live=shard._live,
            offsets_topic_id=shard.log.partition.topic_partition.topic_id,
        )
        for key, value, producer_id, commits in compacted(entries, self.random):
            if commits is None:
                loaded.feed(key, value, producer_id)
            else:
                loaded.end_transaction(producer_id, commits=commits)
        in_log = _facts(loaded.groups(shard.parts.now()), stable=stable)
        self.actions["logs loaded and compared"] += 1
        for key in sorted(in_memory.keys() | in_log.keys()):
            if in_memory.get(key) != in_log.get(key):
                self.history.loaded.append(
                    f"at {self.world.loop.now - 1_000:.4f}, {' '.join(key)} is {in_memory.get(key)} in memory "
                    f"and {in_log.get(key)} in the log"
                )
        return True


def _is_at_rest(shard: GroupShard) -> bool:
    partition, journal = shard.log.partition, shard.parts.journal
    is_committed = partition.high_watermark == partition.log.log_end_offset and journal.appended == journal.written
    return is_committed and not shard.log.outcomes._is_working


async def _read(shard: GroupShard) -> list[Entry] | None:
    """None if the log has grown meanwhile, since the cleaner may then have removed the record that memory showed."""
    log = shard.log.partition.log
    offset, end = log.log_start_offset, log.log_end_offset
    entries: list[Entry] = []
    try:
        async with asyncio.timeout(0.1):
            while offset < end:
                read = log.reads.read(offset, max_bytes=1 << 20, end=end)
                read = read or await log.reads.read_cold(offset, max_bytes=1 << 20, end=end)
                entries += entries_of(bytes(read.records))
                offset = read.next_offset if read.next_offset > offset else end
    except RaftKafkaError, TimeoutError, DeadProcessError:
        return None  # a damaged disk, or the node has died
    return entries if log.log_end_offset == end and shard.log.is_led else None


def _facts(groups: Iterable[Any], *, stable: set[str]) -> dict[tuple[str, ...], Any]:
    """A classic group is stored only when a rebalance ends, so its members count only if it is among the `stable`."""
    facts: dict[tuple[str, ...], Any] = {}
    for group in groups:
        name, membership = group.group_id, group.membership
        for (topic, partition), committed in group.offsets:
            facts[name, "offset", topic, str(partition)] = committed.offset
        if isinstance(membership, ConsumerMembership):
            facts[name, "epochs"] = membership.generation, membership.topics_hash, membership.target_epoch
            facts[name, "state"] = membership.state
            for regex, matches in membership.matches.items():
                facts[name, "regex", regex] = matches.topics
            for member in membership.members:
                for part in ("profile", "target", "holding"):
                    facts[name, member.member_id, part] = getattr(member, part)
        elif name in stable and isinstance(membership, ClassicMembership):
            facts[name, "generation"] = membership.generation
            facts |= {(name, each.member_id, "assignment"): each.assignment for each in membership.members}
    return facts
