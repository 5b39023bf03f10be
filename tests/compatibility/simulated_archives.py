"""Starts frozen data in the simulator, which can kill all nodes at an exact step of their migration.

A step is a change on a disk; a sync changes nothing that a kill shows. Steps of the same kind differ only in their log or their node, and the first one
stands for them. The nodes die together, so that no node can mend another from a finished migration.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final, NamedTuple

from raftkafka.settings.values import Settings
from tests.compatibility import raw_batches
from tests.simulation.world import SimNode, World
from tests.support.simulated.disk import Directory, Inode, ProcessDisk
from tests.support.simulated.loop import Incarnation
from tests.support.stores.memory_store import MemoryStore

LEADER: Final = 0
"""Stands for the id of a partition's leader."""
NEVER_MS: Final = 1 << 40
PATIENCE_S: Final = 30.0
"""In simulated time."""
KEPT_FIELDS: Final = (
    "cluster_id",
    "topic_ids",
    "broker_configs",
    "client_quotas",
    "acls",
    "credentials",
    "ip_rates",
    "group_configs",
    "copied_rights",
    "inherited_rights",
    "origins",
)
"""The fields of the image that a start does not change."""

Nodes = Mapping[int, Sequence[Path]]
"""The log directories of each node of a cluster."""


class Step(NamedTuple):
    operation: str
    file: str
    """Without its numbers, and without the name of its partition."""
    phase: str


class Contents(NamedTuple):
    metadata: dict[str, Any]
    starts: dict[tuple[int, str], int]
    batches: dict[tuple[int, str], list[bytes]]
    """By node and partition. Only the batches from before the start."""


def clusters_in(directory: Path) -> list[Nodes]:
    """An archive has one cluster with the folders node-N, or a single node in each of its folders."""
    if not (directory / "node-1").exists():
        return [{1: [each]} for each in sorted(directory.glob("node-*"))]
    return [{int(each.name[-1]): sorted(directory.glob(f"{each.name}*")) for each in sorted(directory.glob("node-?"))}]


class _WatchedDisk(ProcessDisk):
    on_step: Callable[[str, str], None]

    def check(self, step: str = "", path: str = "") -> None:
        if step and not step.startswith("sync") and self.process.alive:
            self.on_step(step, path)
        super().check(step, path)


class Migrating(World):
    """`kills_at` is asked at the first step of each kind. After a kill, all nodes start again."""

    look_interval_s = 1e9  # the simulator's own checks need a history that began with empty disks

    def __init__(self, nodes: Nodes, kills_at: Callable[[Step], bool] = lambda _: False) -> None:
        super().__init__(seed=1, nodes=len(nodes))
        self._kills_at = kills_at
        self.steps: dict[Step, None] = {}
        self.kills = 0
        files = [each for paths in nodes.values() for path in paths for each in path.rglob("*")]
        self._start_ms = 60_000 + max(each.stat().st_mtime_ns for each in files) // 1_000_000
        for node_id, paths in nodes.items():
            node = self.nodes[node_id]
            node.clock.jumped_ms = self._start_ms - node.clock.now_ms()
            node.disk.root.change({path.name: _loaded(path) for path in paths})
            node.disk.root.sync()
            node.settings = _settings(node.settings, paths)
            # Nothing can be uploaded, so no segment leaves the disk.
            node.object_store = store = MemoryStore()
            store.fails = lambda method, name: True

    def disk_of(self, node: SimNode, process: Incarnation) -> ProcessDisk:
        disk = _WatchedDisk(node.disk, process)
        disk.on_step = lambda operation, path: self._step(node, operation, path)
        return disk

    def _step(self, node: SimNode, operation: str, path: str) -> None:
        file = re.sub(r"\d+", "", re.sub(r"^/[^/]+(/[^/]+-\d+(?=/|$))?", lambda found: "/log" * bool(found[1]), path))
        step = Step(operation, file, _phase(node))
        if step not in self.steps:
            self.steps[step] = None
            if self._kills_at(step):
                self.kills += 1
                for node_id in self.nodes:
                    self.kill(node_id)

    def migrate(self) -> Contents:
        """Run until every replica serves, and return what the cluster has then."""
        found: list[Contents] = []

        def is_down() -> bool:
            return not any(each.is_up for each in self.nodes.values())

        async def scenario() -> None:
            starts = 0
            while is_down():
                assert starts == self.kills, self.history.unexpected
                starts += 1
                for node_id in self.nodes:
                    self.boot(node_id)
                has_ended = await self.until(lambda: is_down() or self._is_settled(), timeout_s=PATIENCE_S)
                assert has_ended, (
                    self.history.unexpected,
                    [each.node and each.node._parts and each.node.rejoined() for each in self.nodes.values()],
                )
            found.append(self._contents())

        self.run(scenario())
        assert not self.history.unexpected
        return found[0]

    def _is_settled(self) -> bool:
        if not self.ready() or not all(each.node.rejoined()[0] for each in self.nodes.values()):
            return False
        return all(state.leader >= 0 for _, state in self.nodes[1].node.image.partitions())

    def _contents(self) -> Contents:
        image = self.nodes[1].node.image
        metadata = {name: getattr(image, name) for name in ("feature_level", *KEPT_FIELDS)}
        metadata["topics"] = {each.name: (each.configs, len(each.partitions)) for each in image.topics.values()}
        found = Contents(metadata, {}, {})
        for node in self.nodes.values():
            files = node.disk.files()
            # A log whose creation was interrupted is set aside too, but has no records.
            aside = [path for path, inode in files if re.search(r"-(stray|damaged)/.*\.log$", path) and inode.content]
            for partition in node.partitions():
                assert partition.offline is None, partition.offline
                assert not [path for path in aside if f"/{partition}." in path], "the replica was copied again"
                key, start = (node.node_id, str(partition)), partition.log.log_start_offset
                segments = [inode for path, inode in files if path.endswith(".log") and f"/{partition}/" in path]
                found.starts[key] = start
                found.batches[key] = list(self._old_batches(segments, start))
                if image.partition(partition.topic_partition).leader == node.node_id:
                    found.starts[LEADER, key[1]], found.batches[LEADER, key[1]] = start, found.batches[key]
        return found

    def _old_batches(self, segments: Sequence[Inode], start: int) -> Iterator[bytes]:
        for segment in segments:
            for batch in raw_batches.split(bytes(segment.content)):
                header = raw_batches.header(batch)
                if header.next_offset > start and header.max_timestamp < self._start_ms:
                    yield batch


def _phase(node: SimNode) -> str:
    parts = node.node and node.node._parts
    if parts is None or not parts.store.image.cluster_id:
        return "starting"
    if parts.store.image.is_served:
        return "migrated"
    return "gathered" if parts.registration.migration.is_waiting else "old"


def _settings(settings: Settings, paths: Sequence[Path]) -> Settings:
    return replace(
        settings,
        log_dirs=tuple([Path("/", each.name) for each in paths]),
        metadata_log_dir=None,
        log=replace(
            settings.log,
            min_insync_replicas=min(2, len(settings.voters)),
            retention_check_interval_ms=NEVER_MS,
            cleaner_backoff_ms=NEVER_MS,
        ),
        object_store=replace(settings.object_store, url="file:///objects"),
    )


def _loaded(path: Path) -> Directory | Inode:
    if path.is_dir():
        directory = Directory()
        directory.change({each.name: _loaded(each) for each in sorted(path.iterdir())})
        directory.sync()
        return directory
    inode = Inode(path.stat().st_mtime_ns // 1_000_000)
    inode.content = bytearray(path.read_bytes())
    inode.durable = inode.content.copy()
    return inode
