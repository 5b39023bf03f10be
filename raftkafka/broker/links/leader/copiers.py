"""All copies on this node: starts and ends them as roles and links change, and reports them to the controller.

Layer 3. Invariant: a copy lasts for one leader epoch and one version of its topic's mark.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.links.leader.completeness import Completeness
from raftkafka.broker.links.leader.copy import Copy
from raftkafka.broker.links.leader.link_copier import LinkCopier
from raftkafka.broker.links.leader.log_ends import LogEnd, log_ends
from raftkafka.broker.links.leader.quiet_copies import QuietCopies
from raftkafka.broker.links.leader.standstill import FEW_REPLICAS
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.replication.log_starts import SaveStarts
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.metadata.links import MISSES_TOMBSTONES, Link, Mirror
from raftkafka.model.api.links import LinkState, MirrorState
from raftkafka.model.api.mirrors import DescribeMirrors, DescribeMirrorsResponse, FinalState, LedMirror
from raftkafka.model.errors import ApiError, StorageError
from raftkafka.model.features import LINK_MEMORY
from raftkafka.model.ids import NO_OFFSET, Offset, ProducerId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.source import Sources


class Copiers:
    def __init__(
        self, *, store: MetadataStore, replicas: ReplicaTable, sources: Sources, save_starts: SaveStarts, clock: Clock
    ) -> None:
        self._store = store
        self._replicas = replicas
        self._sources = sources
        self._save_starts = save_starts
        self._clock = clock
        self._copiers: dict[str, LinkCopier] = {}
        self._copies: dict[TopicIdPartition, Copy] = {}
        """Also those of paused links, which have no copier."""
        self._watches: dict[str, QuietCopies] = {}
        """One for each copier."""
        self._completeness: dict[Partition, Completeness] = {}
        """It lasts as long as this node leads the mirrored partition."""
        self._aborted: Counter[TopicIdPartition] = Counter()
        self._is_stopped = False
        store.subscribe(self._on_change)

    def stop(self) -> None:
        self._is_stopped = True
        for name in list(self._copiers):
            self._stop_copier(name)

    def _stop_copier(self, name: str) -> None:
        self._watches.pop(name).stop()
        self._copiers.pop(name).stop()

    def role_changed(self, partition: Partition) -> None:
        """Called when the role or the mark of `partition` may have changed."""
        key, mirror = partition.topic_partition, partition.mirror
        copy = self._copies.get(key)
        if mirror is None and self._aborted:
            self._aborted.pop(key, None)
        is_held = self._replicas.get(key) is partition and partition.leader is not None
        if mirror is None or not is_held:
            self._completeness.pop(partition, None)
        if copy is not None:
            if is_held and copy.mirror is mirror and copy.leader_epoch == partition.leader_epoch:
                return
            del self._copies[key]
            if (copier := self._copiers.get(copy.mirror.link)) is not None:
                copier.remove(copy)
                if not copier.copies:
                    self._stop_copier(copy.mirror.link)
        if is_held and mirror is not None and mirror.state is MirrorState.COPYING:
            self._start(self._new_copy(partition, mirror))

    def _new_copy(self, partition: Partition, mirror: Mirror) -> Copy:
        completeness = self._completeness.setdefault(partition, Completeness(partition.log))
        return Copy(partition, mirror, self._clock.now_ms, completeness=completeness, can_mark=self._can_mark)

    def _can_mark(self) -> bool:
        return self._store.image.feature_level >= LINK_MEMORY

    def _start(self, copy: Copy) -> None:
        self._copies[copy.partition.topic_partition] = copy
        image = self._store.image
        link = image.links.get(copy.mirror.link)
        if link is None or link.state is not LinkState.ACTIVE or self._is_stopped:
            return
        copy.completeness.has_throttle = bool(link.settings.throttled_rate)
        if link.name not in self._copiers:
            copier = self._copiers[link.name] = LinkCopier(Remote(link, self._sources), save_starts=self._save_starts)
            self._watches[link.name] = QuietCopies(copier.remote, copier.copies, self._clock.now_ms)
            copier.set_rate(_even_share(image, link))
        self._copiers[link.name].add(copy)

    def _on_change(self, image: Image, changes: Changes) -> None:
        if not changes.links:
            return
        for name in [name for name, each in self._copiers.items() if image.links.get(name) != each.remote.link]:
            with background.contained(TaskKind.LINK_COPIER, of=name):
                self._stop_copier(name)
        if self._copies:
            in_slices(self._renew_idle_copies).add_done_callback(asyncio.Future.result)

    def _renew_idle_copies(self) -> None:
        for key in sliced(list(self._copies)):
            if (copy := self._copies.get(key)) is None:
                continue
            copier = self._copiers.get(copy.mirror.link)
            if copier is None or copier.copies.get(copy.place) is not copy:
                with background.contained(TaskKind.LINK_COPY, of=copy.partition):
                    again = self._new_copy(copy.partition, copy.mirror)
                    again.source_end = copy.source_end
                    self._start(again)

    # Reports

    async def describe(self, request: DescribeMirrors) -> DescribeMirrorsResponse:
        copier = self._copiers.get(request.link)
        if copier is not None and request.throttled_rate and copier.remote.link.settings.throttled_rate:
            copier.set_rate(request.throttled_rate)
        led, followed = await in_slices(self._held, request)
        if not request.is_final:
            rows = await in_slices(lambda: [self._row(each) for each in sliced(led) if each.leader is not None])
            return DescribeMirrorsResponse(partitions=tuple(rows))
        with suppress(StorageError):  # the replicas of a failed directory no longer lead
            await self._save_starts(led + followed)
        lasts = await log_ends(led)
        return DescribeMirrorsResponse(partitions=tuple(await in_slices(self._final_rows, lasts)))

    def _held(self, request: DescribeMirrors) -> tuple[list[Partition], list[Partition]]:
        """The replicas here that lead, and the others."""
        led, followed, topics = [], [], self._store.image.topics
        for topic_id in sliced(request.topic_ids):
            for state in sliced(topics[topic_id].partitions if topic_id in topics else ()):
                partition = self._replicas.find((topic_id, state.index))
                if partition is None:
                    continue
                if partition.leader is None:
                    followed.append(partition)
                    continue
                led.append(partition)
                if request.is_final:
                    self._abort_if_forced(partition)
        return led, followed

    def _abort_if_forced(self, partition: Partition) -> None:
        if partition.mirror is None or partition.mirror.state is not MirrorState.FORCING:
            return
        with suppress(ApiError):  # the report shows what is still open, and the controller asks again
            for producer_id in sliced(partition.log.producers.open_producers()):
                self._aborted[partition.topic_partition] += partition.end_copied(producer_id, self._clock.now_ms())

    def _final_rows(self, lasts: dict[Partition, LogEnd]) -> list[LedMirror]:
        rows = []
        for partition, (end, header) in sliced(lasts.items()):
            if partition.leader is not None:
                producers = partition.log.producers
                final = FinalState(
                    is_settled=partition.leader.is_settled() and partition.log.log_end_offset == end,
                    last_batch=header,
                    open_transactions=len(producers.open_producers()),
                    aborted_transactions=self._aborted[partition.topic_partition],
                    highest_producer_id=ProducerId(max(producers.packed, default=-1)),
                )
                rows.append(self._row(partition, final))
        return rows

    def _problem(self, copy: Copy) -> str | None:
        watch = self._watches.get(copy.mirror.link)
        return (None if watch is None else watch.problem(copy)) or copy.problem

    def _row(self, partition: Partition, final: FinalState | None = None) -> LedMirror:
        key = partition.topic_partition
        copy = self._copies.get(key)
        known, mirror = self._completeness.get(partition), partition.mirror
        is_doubted = known is not None and known.is_doubted and mirror is not None and not mirror.misses_tombstones
        problem = (None if copy is None else self._problem(copy)) or (MISSES_TOMBSTONES if is_doubted else None)
        leader, start = partition.leader, partition.earliest_offset
        if leader is not None and not leader.can_commit:
            problem = FEW_REPLICAS
        if leader is not None and start and final is None:
            start = Offset(max(0, min(start, partition.low_watermark(leader.isr.__contains__))))
        return LedMirror(
            topic_id=key.topic_id,
            partition=key.partition,
            leader_epoch=partition.leader_epoch,
            mirror_epoch=-1 if partition.mirror is None else partition.mirror.epoch,
            log_start_offset=start,
            high_watermark=partition.high_watermark,
            source_end_offset=NO_OFFSET if copy is None else Offset(max(copy.source_end, NO_OFFSET)),
            is_verified=copy is not None and copy.is_verified and not copy.is_over,
            divergence=None if copy is None else copy.divergence,
            problem=problem,
            final=final,
            misses_tombstones=is_doubted and self._can_mark(),
        )


def _even_share(image: Image, link: Link) -> int:
    """This node's rate until the controller has told it one."""
    rate = link.settings.throttled_rate
    return rate and max(1, rate // max(1, len(image.brokers)))
