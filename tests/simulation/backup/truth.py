"""What the source has committed, taken from the writes to its disks. Compaction and retention remove nothing from it."""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import pairwise
from typing import Any

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import TopicIdPartition
from raftkafka.record.iterate import Record
from tests.simulation.backup.copies import records_of
from tests.simulation.observers import Watermarks, appends_on, replaced_on
from tests.simulation.tiers.lines import Batch, batches_in, within
from tests.simulation.world import World
from tests.support.simulated.disk import SimFile
from tests.support.simulated.loop import OWNER

Mark = tuple[int, int]


def mark_of(batch: Batch) -> Mark:
    """Identifies a batch in its partition. The checksum does not cover the leader epoch, which a restore changes."""
    return batch.start, batch.header.crc


def _records(batches: list[Batch]) -> list[Record]:
    return [it for each in batches if not each.header.is_control for it in records_of(each.raw)]


@dataclass(eq=False)
class Log:
    """A log that may lose records is a tree: `follows` has the predecessors of each batch that any leader has committed.

    `missed` has the offsets of the tombstones that some leader never got, although it has a value that they delete. It was
    away as a follower for longer than `delete.retention.ms`, so the source itself has that key again.
    """

    topic: str
    index: int
    may_lose: bool
    batches: list[Batch] = field(default_factory=list)
    follows: dict[Mark, set[Mark]] = field(default_factory=dict)
    missed: set[int] = field(default_factory=set)
    end: int = 0

    def __str__(self) -> str:
        return f"{self.topic}-{self.index}"


class Truth:
    """The `frail` topics have unclean elections."""

    def __init__(self, world: World, topics: tuple[str, ...], frail: tuple[str, ...]) -> None:
        self._world, self._topics, self._frail = world, topics, frail
        self.logs: dict[TopicIdPartition, Log] = {}
        self._written: dict[tuple[str, str], list[Batch]] = defaultdict(list)

    def ends(self) -> dict[TopicIdPartition, int]:
        return {key: each.end for key, each in self.logs.items()}

    def deleted(self) -> list[Log]:
        return [each for key, each in self.logs.items() if key.topic_id not in self._world.newest_image.topics]

    @contextlib.contextmanager
    def observing(self) -> Iterator[None]:
        hosts = {node.host for node in self._world.nodes.values()}

        def leading(original: Any) -> Any:
            return lambda it, *given, **named: (original(it, *given, **named), self._begin(it))[0]

        with (
            appends_on(hosts, self._appended),
            replaced_on(hosts, Watermarks, "moved", lambda it: lambda own: (self._advance(own), it(own))[1]),
            replaced_on(hosts, Partition, "lead", leading),
        ):
            yield

    def _appended(self, file: SimFile, written: bytes) -> None:
        if file.path.endswith(".log") and (name := file.path.split("/")[2]).rpartition("-")[0] in self._topics:
            own = self._written[file.process.host, name]
            for batch in batches_in(written):
                while own and own[-1].end > batch.start:
                    own.pop()
                own.append(batch)

    def _begin(self, partition: Partition) -> None:
        self._advance(partition)
        if (log := self.logs.get(partition.topic_partition)) is None or not partition.log.config.compacts:
            return
        own = {each.offset: each.key for each in _records(self._written[OWNER.get().host, str(log)])}
        for each in _records(log.batches):
            is_absent = each.value is None and each.offset not in own
            if is_absent and any(key == each.key and offset < each.offset for offset, key in own.items()):
                log.missed.add(each.offset)

    def _advance(self, partition: Partition) -> None:
        key, owner = partition.topic_partition, OWNER.get()
        if partition.leader is None or partition.topic not in self._topics or owner is None:
            return
        if (log := self.logs.get(key)) is None:
            log = self.logs[key] = Log(partition.topic, key.partition, partition.topic in self._frail)
        own, start = self._written[owner.host, str(log)], partition.log.log_start_offset
        if log.may_lose:
            committed = within(own, start, partition.high_watermark)
            for each in committed:
                log.follows.setdefault(mark_of(each), set())
            for one, two in pairwise(committed):
                log.follows[mark_of(two)].add(mark_of(one))
        elif new := within(own, max(log.end, start), partition.high_watermark):
            log.batches += new
            log.end = new[-1].end
