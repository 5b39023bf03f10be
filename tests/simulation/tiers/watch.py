"""Checks each put, each deletion, each new head and each new leader of one cluster as it happens.

The checks read the bucket and the committed batches, and use the node's code only to decode objects.
"""

from __future__ import annotations

import contextlib
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from itertools import pairwise
from typing import Any

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.command_codec import decode
from raftkafka.metadata.commands import AlterTopicConfigs, ChangeHead
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.tiers import Head
from raftkafka.services.tiering import segment_upload as upload
from raftkafka.services.tiering import upload_scheduler as leader_work
from raftkafka.storage.tier import formats, names
from tests.simulation.observers import Watermarks, appends_on, replaced_on
from tests.simulation.tiers.lines import Batch, Line, batches_in, within
from tests.simulation.tiers.store import Bucket
from tests.support.simulated.disk import SimFile
from tests.support.simulated.loop import OWNER, Incarnation


def _has_switched(old: Topic, new: Topic, entry: bytes | None) -> bool:
    """Whether tiering was switched. One entry can switch it off and on again, which resets the heads."""
    if is_tiered(old.configs) != is_tiered(new.configs):
        return True
    if entry is None or [each.head for each in old.partitions] == [each.head for each in new.partitions]:
        return False
    alters = [each for each in decode(entry) if isinstance(each, AlterTopicConfigs) and each.topic_id == new.topic_id]
    return {each.configs.get("remote.storage.enable") for each in alters} >= {"false", "true"}


class Watch:
    """`found` has the violations. With `may_lose`, an election may lose committed records that are not uploaded."""

    def __init__(self, bucket: Bucket, topics: tuple[str, ...], actions: Counter[str], *, grace_s: float) -> None:
        self.bucket, self.world, self.topics, self.actions = bucket, bucket.world, topics, actions
        self.grace_s = grace_s
        self.may_lose = False
        self.knows_producers = True
        self.also_deletable: Callable[[Line], int] = lambda line: 0
        self.found: list[str] = []
        self.lines: dict[TopicIdPartition, Line] = {}
        self.image = Image.empty()
        self.written_at: dict[str, float] = {}
        self.on_commit = lambda name: None
        """Called with each manifest that a head has accepted."""
        self._index = 0
        self._logs: dict[tuple[str, str], list[Batch]] = defaultdict(list)
        self._markers: dict[tuple[str, bytes], Incarnation] = {}
        """The process that has appended each marker, by host."""
        self._contents: dict[str, bytes] = {}
        self._released_at: dict[str, float] = {}
        self._verified: set[str] = set()
        bucket.on_write, bucket.on_delete = self._written, self._deleted

    def fail(self, invariant: str, text: str) -> None:
        self.found.append(f"{invariant}: at {self.world.loop.now - 1_000:.3f}, {text}")
        self.world.tell(f"!! {invariant}: {text}")

    @property
    def trusts_clocks(self) -> bool:
        return "clock_jump" not in self.world.faults_injected

    def replicas(self) -> Iterator[tuple[str, Partition, Line]]:
        for node in self.world.nodes.values():
            for partition in node.partitions():
                if (line := self.lines.get(partition.topic_partition)) is not None and partition.state is not None:
                    yield node.host, partition, line

    @contextlib.contextmanager
    def observing(self) -> Iterator[None]:
        hosts = {node.host for node in self.world.nodes.values()}

        def then(observe: Any) -> Any:
            def make(original: Any) -> Any:
                def method(*given: Any, **named: Any) -> Any:
                    result = original(*given, **named)
                    observe(*given)
                    return result

                return method

            return make

        def first(observe: Any) -> Any:
            return lambda original: lambda *given: (observe(*given), original(*given))[1]

        entries: dict[int, bytes] = {}
        with (
            appends_on(hosts, self._appended),
            replaced_on(hosts, Watermarks, "moved", first(self._advance)),
            replaced_on(hosts, Partition, "lead", then(lambda partition, _: self._advance(partition))),
            replaced_on(hosts, MetadataStore, "apply", first(lambda _, at, entry: entries.setdefault(at, entry))),
            replaced_on(hosts, MetadataStore, "_publish", first(lambda store, _: self._applied(store, entries))),
        ):
            yield

    # Logs

    def _appended(self, file: SimFile, written: bytes) -> None:
        if file.path.endswith(".log") and (name := file.path.split("/")[2]).rpartition("-")[0] in self.topics:
            log = self._logs[file.process.host, name]
            for batch in batches_in(written):
                while log and log[-1].end > batch.start:
                    log.pop()
                log.append(batch)
                if batch.header.is_control:
                    self._markers[file.process.host, batch.raw] = file.process

    def _advance(self, partition: Partition) -> None:
        line, owner = self.lines.get(partition.topic_partition), OWNER.get()
        if line is None or owner is None or partition.leader is None:
            return
        log = self._logs[owner.host, line.name]
        if partition.leader_epoch > line.leader_epoch:
            line.leader_epoch = partition.leader_epoch
            self._elected(owner.host, partition, line)
        if partition.leader_epoch < line.leader_epoch:
            line.ever.update(
                [each.raw for each in within(log, partition.log.log_start_offset, partition.high_watermark)]
            )
        elif new := within(log, max(line.end, partition.log.log_start_offset), partition.high_watermark):
            line.batches += new
            line.ever.update([each.raw for each in new])
            line.end = new[-1].end

    def _elected(self, host: str, partition: Partition, line: Line) -> None:
        start, end = partition.log.log_start_offset, partition.log.log_end_offset
        own = {each.raw for each in within(self._logs[host, line.name], start, end)}
        agreed = min([end, *[each.start for each in within(line.batches, start, line.end) if each.raw not in own]])
        if agreed < (line.head.end if line.head.manifest else 0):
            self.fail("O3", f"{host} leads {line.name} with a log that leaves {line.head} at {agreed}")
        if agreed < line.end and not self.may_lose:
            self.fail("I1", f"{host} leads {line.name} without the committed offsets {agreed} to {line.end}")
        if agreed < line.end:
            self.actions["elections that lose records"] += 1
            line.batches, line.end, line.era = within(line.batches, 0, agreed), agreed, line.era + 1
        self.check_producers(host, partition, line)

    def check_producers(self, host: str, partition: Partition, line: Line) -> None:
        """A replica that does not know a producer's last batch would store its retry again."""
        if self.may_lose or line.era or not (self.knows_producers and self.trusts_clocks):
            return
        known = partition.log.producers.entries
        kept = within(line.batches, self.deletable(partition.topic_partition), partition.log.log_end_offset)
        for producer_id, end in {
            each.header.producer_id: each.end for each in kept if each.header.base_sequence >= 0
        }.items():
            entry = known.get(producer_id)
            if entry is None or 0 <= entry.last_offset < end - 1:
                self.fail("O6", f"{line.name} on {host} has forgotten the batch of producer {producer_id} before {end}")

    def deletable(self, key: TopicIdPartition) -> int:
        """The offset below which records may be gone, by the retention and the fastest clock."""
        line, topic = self.lines[key], self.image.topics.get(key.topic_id)
        line.deletable = max(line.deletable, self.also_deletable(line))
        configs = {} if topic is None else topic.configs
        most_ms, most_bytes = int(configs.get("retention.ms", -1)), int(configs.get("retention.bytes", -1))
        if max(most_ms, most_bytes) >= 0:
            now_ms = max([node.clock.now_ms() for node in self.world.nodes.values()])
            logs = [log for (_, name), log in self._logs.items() if name == line.name]
            kept = within(line.batches, line.deletable, line.end)
            left = sum([len(each.raw) for each in kept])
            left += max([sum([len(each.raw) for each in within(log, line.end, 1 << 62)]) for log in logs], default=0)
            # The size of a segment that is partly uploaded is an estimate.
            left += int(configs.get("segment.bytes", 0))
            for each in kept:
                left -= len(each.raw)
                is_old = most_ms >= 0 and (now_ms - each.header.max_timestamp > most_ms or not self.trusts_clocks)
                if not (is_old or 0 <= most_bytes <= left):
                    break
                line.deletable = each.end
        return line.deletable

    def look(self) -> None:
        """O4, and the part of O7 that concerns replicas. A head's end only grows, so a look before each change is enough."""
        suspects = {node.host for node in self.world.nodes.values() if node.disk_suspect}
        for host, partition, line in self.replicas():
            start = partition.log.log_start_offset
            if start > line.head.end and start > self.deletable(partition.topic_partition):
                self.fail("O4", f"{line.name} on {host} begins at {start}, but only {line.head} is uploaded")
            if partition.offline is not None and host not in suspects and "Injected" not in str(partition.offline):
                self.fail("O7", f"{line.name} on {host} is offline: {partition.offline}")

    # Heads

    def _applied(self, store: MetadataStore, entries: dict[int, bytes]) -> None:
        if store.applied_index <= self._index:
            return
        self._index, before, after = store.applied_index, self.image, store.image
        for key in [key for key in self.lines if key.topic_id not in after.topics]:
            self._reach(self.lines.pop(key), set())
        for topic in filter(None, map(after.topic_by_name, self.topics)):
            old = before.topics.get(topic.topic_id)
            has_switched = old is not None and _has_switched(old, topic, entries.get(self._index))
            for state in topic.partitions:
                key = TopicIdPartition(topic.topic_id, state.index)
                line = self.lines.setdefault(key, Line(name=f"{topic.name}-{state.index}"))
                if has_switched:
                    self.actions["tiering switched"] += 1
                    line.era, line.deletable = line.era + 1, max(line.deletable, line.head.end)
                if state.head != line.head:
                    self.look()
                    if not has_switched:
                        asked = [each.change for each in decode(entries[self._index]) if isinstance(each, ChangeHead)]
                        epochs = {each.leader_epoch for each in asked if (each.topic_id, each.partition) == key}
                        self._check_change(
                            key, state.head, is_current=max(epochs) >= before.partition(key).leader_epoch
                        )
                    self._adopt(key, line, state.head, after.claim.prefix)
        self.image = after

    def _check_change(self, key: TopicIdPartition, new: Head, *, is_current: bool) -> None:
        line = self.lines[key]
        old = line.head
        if not is_current or (new.manifest not in ("", old.manifest) and new.generation != old.generation + 1):
            self.fail("O2", f"{line.name} takes {new} from a deposed leader, or not on top of {old}")
        if new.start < old.start or new.end < old.end or new.start > self.deletable(key):
            self.fail("O5", f"{line.name} goes from {old} to {new}, and may lose the records below {line.deletable}")
        self.actions["starts raised"] += new.start > old.start

    def _adopt(self, key: TopicIdPartition, line: Line, head: Head, prefix: str) -> None:
        self.world.tell(f"== {line.name} has {head}")
        is_new, line.head, stems = head.manifest != line.head.manifest, head, set[str]()
        if head.manifest:
            directory = names.directory_of(prefix, key)
            try:
                chunks = list(self._chunks(directory, head.manifest, head.start, stems))
                self._check_chunks(directory, line, chunks)
            except KeyError as error:
                self.fail("O2", f"the head of {line.name} counts {error}, which the store lacks")
            if is_new:
                self.actions["heads committed"] += 1
                self.on_commit(f"{directory}/{head.manifest}")
        self._reach(line, stems)

    def _chunks(self, directory: str, name: str, start: int, stems: set[str]) -> Iterator[formats.Entry]:
        stems.add(names.stem_of(name))
        entries = formats.decode_manifest(name, self.bucket.objects[f"{directory}/{name}"]).entries
        most = upload.PAGE_SEGMENTS + (leader_work.SEGMENTS_AT_ONCE if name.endswith(names.PAGE) else 0)
        if sum([not each.is_page for each in entries]) >= most:
            self.fail("O8", f"{name} lists {len(entries)} entries")
        for entry in entries:
            if entry.end > start and entry.is_page:
                yield from self._chunks(directory, entry.name, start, stems)
            elif entry.end > start:
                stems.add(names.stem_of(entry.name))
                yield entry

    def _check_chunks(self, directory: str, line: Line, chunks: list[formats.Entry]) -> None:
        head, objects = line.head, self.bucket.objects
        is_whole = all(one.end == two.start for one, two in pairwise(chunks))
        if not (chunks and is_whole and chunks[0].start <= head.start and chunks[-1].end == head.end):
            self.fail("O3", f"{line.name} has {head}, and the chunks {[each[1:3] for each in chunks]}")
        for chunk in chunks:
            if chunk.name not in self._verified:
                self._verified.add(chunk.name)
                index = formats.decode_index(chunk.name, objects[f"{directory}/{chunk.name}"])
                parts = dict.fromkeys([each.part for each in index.blocks])
                stored = b"".join([objects[f"{directory}/{names.stem_of(chunk.name)}.{each}"] for each in parts])
                start = max(chunk.start, head.start)
                if within(list(batches_in(stored)), start, chunk.end) != within(line.batches, start, chunk.end):
                    self.fail("O3", f"{chunk} of {line.name} differs from the log")
                self.actions["chunks of several parts"] += len(parts) > 1
                self.actions["parts of several blocks"] += len(index.blocks) > len(parts)
                self.actions["chunks with aborted transactions"] += bool(len(index.aborted))

    def _reach(self, line: Line, stems: set[str]) -> None:
        self._released_at |= dict.fromkeys(line.stems - stems, self.world.loop.now)
        line.stems = stems

    # Objects

    def _written(self, host: str, name: str, content: bytes) -> None:
        if (parsed := names.parse(name)) is None:
            return
        self.written_at.setdefault(name, self.world.loop.now)
        if self._contents.setdefault(name, content) != content:
            self.fail("O1", f"{host} writes {name} again, with other bytes")
        self.actions["pages"] += name.endswith(names.PAGE)
        if name[-1].isdigit() and (line := self.lines.get(parsed.key)) is not None:
            for batch in batches_in(content):
                is_open = batch.header.is_transactional and not batch.header.is_control and line.outcome(batch) is None
                is_open = is_open and not self._ended_before_a_restart(host, line, batch)
                if batch.raw not in line.ever or (is_open and batch.end > line.deletable):
                    self.fail("O1", f"{host} uploads offset {batch.start} of {line.name}, which is not stable")

    def _ended_before_a_restart(self, host: str, line: Line, batch: Batch) -> bool:
        """A snapshot of the producers does not tell whether a marker is replicated. A coordinator's outcome is final all the same."""
        return any(
            each.header.is_control
            and each.header.producer_id == batch.header.producer_id
            and each.start >= batch.end
            and not self._markers[host, each.raw].alive
            for each in self._logs[host, line.name]
        )

    def _deleted(self, name: str) -> None:
        if (parsed := names.parse(name)) is None:
            return
        self.actions["objects deleted"] += 1
        line = self.lines.get(parsed.key)
        unused_s = self.world.loop.now - self._released_at.get(parsed.stem, 0.0)
        if line is not None and parsed.stem in line.stems:
            self.fail("O9", f"{name} is deleted, although the head of {line.name} reaches it")
        elif unused_s < self.grace_s - 0.002 and self.trusts_clocks:
            self.fail("O9", f"{name} is deleted {unused_s:.3f} s after its last reference")
        self.actions["abandoned objects deleted"] += parsed.stem not in self._released_at

    def garbage(self) -> list[str]:
        parsed = {name: each for name in self.bucket.objects if (each := names.parse(name)) is not None}
        return [
            name for name, each in parsed.items() if each.stem not in getattr(self.lines.get(each.key), "stems", ())
        ]
