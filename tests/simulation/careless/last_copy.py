"""The check `last copy`: the product deletes no record's last copy within its retention.

A copy counts if the cluster can get at it: on a disk above the log's start, in a store by way of the partition's head, or by
way of a restore point that a store offers. Any store serves, because the operator can connect it again. The topics keep their
records for longer than a run. A restore point only lasts for the backup's retention, so it cannot replace the other copies.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from math import inf
from typing import Any, Final
from unittest.mock import patch

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.slices import unpaused
from raftkafka.storage.backup import names
from raftkafka.storage.tier import names as tier_names
from tests.simulation.backup.truth import Mark
from tests.simulation.careless.routes import marks_in
from tests.simulation.careless.site import TOPICS, Site, Written
from tests.simulation.durable import segments_after_kill
from tests.simulation.world import World

RULE: Final = "last copy"
RACE_S: Final = 0.1
"""A node that has just seen an object cannot know that the operator deletes it."""


class LastCopy:
    """`given_up` has the records that the operator has agreed to lose."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self.given_up: set[Mark] = set()
        self._owed: dict[Written, float] = {}
        """Until when each record must have a copy."""
        self._counted = 0
        self._is_watching = True
        self._starts: dict[tuple[str, str], int] = {}
        """Where each replica's log began when its node was last up."""
        site.on_removed = self._objects_removed

    def watch(self, world: World) -> None:
        for node in world.nodes.values():
            node.disk.on_delete = lambda path, content, host=node.host: self._file_removed(host, path, content)

    @contextmanager
    def observing(self) -> Iterator[None]:
        original = Partition.raise_log_start

        def raise_log_start(partition: Partition, offset: Any) -> bool:
            has_moved = original(partition, offset)
            self._note_starts()
            return has_moved

        with patch.object(Partition, "raise_log_start", raise_log_start):
            yield

    @asynccontextmanager
    async def by_hand(self) -> AsyncIterator[None]:
        """What disappears within this block is the operator's doing. The product then owes what is left."""
        self.end()
        yield
        await asyncio.sleep(RACE_S)
        self._owed, self._counted = self._copies(), len(self._site.records)
        self._is_watching = True

    def end(self) -> None:
        self.check("before the operator's next step")
        self._is_watching = False

    def give_up(self, topic: str, index: int, before: int) -> None:
        """The operator deletes records that are said to be only in the store. Those on a disk are still owed."""
        on_disks = self._on_disks()
        for record in self._site.records:
            if record[:2] == (topic, index) and record.offset < before and record.mark not in on_disks:
                self.given_up.add(record.mark)
                self._owed.pop(record, None)

    def _file_removed(self, host: str, path: str, content: bytes) -> None:
        if content and ".log" in path and path.split("/")[2].rpartition("-")[0] in TOPICS:
            self._site.actions["deletions of segments checked"] += self._is_watching
            self.check(f"after {host} has deleted {path}")

    def _objects_removed(self, removed: Sequence[str]) -> None:
        site = self._site
        for name in removed:
            if self._is_watching and name in site.foreign:
                site.fail(RULE, f"{name} of another cluster is deleted")
        of_tier = [each for each in removed if tier_names.parse(each)]
        of_backup = [each for each in removed if names.parse_object(each) or names.parse_point(each)]
        site.actions["deletions of tiered objects checked"] += len(of_tier) * self._is_watching
        site.actions["deletions of the backup's objects checked"] += len(of_backup) * self._is_watching
        if of_tier or of_backup:
            self.check(f"after the deletion of {removed[0]} and {len(removed) - 1} more")

    def check(self, when: str) -> None:
        """A new head or restore point can drop records without any deletion, so this also runs now and then."""
        if not self._is_watching:
            return
        site = self._site
        self._owed |= dict.fromkeys(site.records[self._counted :], inf)
        self._counted = len(site.records)
        # The decoders have yield points, and the node that is deleting a segment must not pause at these.
        with unpaused():
            copies, now = self._copies(), site.world.loop.now
        lost = [each for each, until in self._owed.items() if until > now and each not in copies]
        fading = [each for each, until in self._owed.items() if until == inf and copies.get(each, inf) < inf]
        if lost:
            site.fail(RULE, f"{when}, {lost[0]} and {len(lost) - 1} more have no copy")
        elif fading:
            site.fail(RULE, f"{when}, {fading[0]} and {len(fading) - 1} more are only in restore points, which expire")
        self._owed = copies

    def _copies(self) -> dict[Written, float]:
        """The records that have a copy, and until when that must stay."""
        site, present = self._site, set[str]().union(*[each.objects for each in self._site.stores])
        lasting = self._on_disks() | self._in_tier(present)
        records = [each for each in site.records if each.mark not in self.given_up]
        wanted = {each.mark for each in records} - lasting
        until = dict.fromkeys(lasting, inf)
        points = {name for store in site.stores for name in site.routes.offered(store.objects, site.prefix)}
        for name in sorted(points, key=site.written_at.__getitem__, reverse=True):
            if not wanted:
                break
            # A restore point is dated before its uploads, and restarts add rounds, so only half of the time is certain.
            ends_at = site.written_at[name] + site.retention_ms / 2_000
            for route in site.routes.of_point(name):
                if not wanted.isdisjoint(route.marks) and route.needs <= present:
                    until |= dict.fromkeys(wanted & route.marks, ends_at)
                    wanted -= route.marks
        return {each: until[each.mark] for each in records if each.mark in until}

    def _partitions(self) -> Iterator[tuple[str, TopicIdPartition, Any]]:
        for topic in filter(None, map(self._site.world.newest_image.topic_by_name, TOPICS)):
            for state in topic.partitions:
                yield f"{topic.name}-{state.index}", TopicIdPartition(topic.topic_id, state.index), state.head

    def _note_starts(self) -> None:
        for node in self._site.nodes:
            for partition in node.partitions():
                self._starts[node.host, str(partition)] = partition.log.log_start_offset

    def _on_disks(self) -> set[Mark]:
        self._note_starts()
        found = set[Mark]()
        for node in self._site.nodes:
            segments = segments_after_kill(node.disk)
            for name, _, head in self._partitions():
                start = max(head.start, self._starts.get((node.host, name), 0))
                for path, content in segments.items():
                    if path.startswith(f"/data/{name}/"):
                        found.update([each for each in marks_in(bytes(content)) if each[0] >= start])
        return found

    def _in_tier(self, present: set[str]) -> set[Mark]:
        site, found = self._site, set[Mark]()
        for _, key, head in self._partitions():
            directory = tier_names.directory_of(site.prefix, key)
            for route in site.routes.of_manifest(directory, head.manifest, head.start, head.end):
                if route.needs <= present:
                    found |= route.marks
        return found

    def copy_starts(self, original: World, copy: World) -> None:
        """The logs on copied disks begin where their originals do."""
        hosts = {node.host: copy.nodes[node_id].host for node_id, node in original.nodes.items()}
        self._starts |= {(hosts[host], name): start for (host, name), start in self._starts.items() if host in hosts}
