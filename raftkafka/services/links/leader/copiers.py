"""All copies on this node: starts and ends them as roles and links change, and reports them to the controller.

Invariant: a copy lasts for one leader epoch and one version of its topic's mirror state.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from contextlib import suppress

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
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
from raftkafka.model.ids import NO_OFFSET, Offset, ProducerId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.source import Sources
from raftkafka.services.links.leader.link_copier import LinkCopier
from raftkafka.services.links.leader.log_ends import LogEnd, log_ends
from raftkafka.services.links.leader.missed_tombstones import Completeness
from raftkafka.services.links.leader.partition_copy import Copy
from raftkafka.services.links.leader.quiet_copies import QuietCopies
from raftkafka.services.links.leader.standstill import FEW_REPLICAS
from raftkafka.services.links.source_cluster import Remote


class Copiers:
    """The node's side of all links. It has a copy for each mirrored partition that it leads, and a copier for each active
    link with such a copy.
    """

    def __init__(
        self, *, store: MetadataStore, replicas: ReplicaTable, sources: Sources, save_starts: SaveStarts, clock: Clock
    ) -> None:
        self._store = store
        self._replicas = replicas
        self._sources = sources
        self._save_starts = save_starts
        self._clock = clock
        self._copiers: dict[str, LinkCopier] = {}
        """By the name of the link."""
        self._quiet_copies: dict[str, QuietCopies] = {}
        """One for each copier."""
        self._copies: dict[TopicIdPartition, Copy] = {}
        """Also those of paused links, which have no copier."""
        self._completeness: dict[Partition, Completeness] = {}
        """It lasts as long as this node leads the mirrored partition."""
        self._aborted: Counter[TopicIdPartition] = Counter()
        """The transactions that a promotion by force has aborted here, for its report."""
        self._is_stopped = False
        store.subscribe(self._on_change)

    def stop(self) -> None:
        self._is_stopped = True
        for name in list(self._copiers):
            self._stop_copier(name)

    def _stop_copier(self, name: str) -> None:
        self._quiet_copies.pop(name).stop()
        self._copiers.pop(name).stop()

    def role_changed(self, partition: Partition) -> None:
        """Called when the role or the mirror state of `partition` may have changed."""
        key = partition.topic_partition
        mirror = partition.mirror
        if mirror is None and self._aborted:
            self._aborted.pop(key, None)
        is_led = self._replicas.get(key) is partition and partition.leader is not None
        if mirror is None or not is_led:
            self._completeness.pop(partition, None)

        copy = self._copies.get(key)
        if copy is not None:
            if is_led and copy.mirror is mirror and copy.leader_epoch == partition.leader_epoch:
                return
            del self._copies[key]
            self._take_from_copier(copy)
        if is_led and mirror is not None and mirror.state is MirrorState.COPYING:
            self._start(self._new_copy(partition, mirror))

    def _take_from_copier(self, copy: Copy) -> None:
        copier = self._copiers.get(copy.mirror.link)
        if copier is None:
            return
        copier.remove(copy)
        if not copier.copies:
            self._stop_copier(copy.mirror.link)

    def _new_copy(self, partition: Partition, mirror: Mirror) -> Copy:
        completeness = self._completeness.setdefault(partition, Completeness(partition.log))
        return Copy(partition, mirror, self._clock.now_ms, completeness=completeness)

    def _start(self, copy: Copy) -> None:
        """Keep the copy, and hand it to its link's copier if the link is active."""
        self._copies[copy.partition.topic_partition] = copy
        image = self._store.image
        link = image.links.get(copy.mirror.link)
        if link is None or link.state is not LinkState.ACTIVE or self._is_stopped:
            return
        copy.completeness.has_throttle = bool(link.settings.throttled_rate)
        if link.name not in self._copiers:
            copier = LinkCopier(Remote(link, self._sources), save_starts=self._save_starts)
            self._copiers[link.name] = copier
            self._quiet_copies[link.name] = QuietCopies(copier.remote, copier.copies, self._clock.now_ms)
            copier.set_rate(_even_share(image, link))
        self._copiers[link.name].add(copy)

    def _on_change(self, image: Image, changes: Changes) -> None:
        """A copier serves one version of its link, so any change of the link replaces it and its copies."""
        if not changes.links:
            return
        outdated = [name for name, copier in self._copiers.items() if image.links.get(name) != copier.remote.link]
        for name in outdated:
            with background.contained(TaskKind.LINK_COPIER, of=name):
                self._stop_copier(name)
        if self._copies:
            in_slices(self._renew_copies_without_copier).add_done_callback(asyncio.Future.result)

    def _renew_copies_without_copier(self) -> None:
        for key in sliced(list(self._copies)):
            copy = self._copies.get(key)
            if copy is None:
                continue  # It has ended at a yield point.
            copier = self._copiers.get(copy.mirror.link)
            if copier is not None and copier.copies.get(copy.source_partition) is copy:
                continue
            with background.contained(TaskKind.LINK_COPY, of=copy.partition):
                renewed = self._new_copy(copy.partition, copy.mirror)
                renewed.source_end = copy.source_end
                self._start(renewed)

    # Reports

    async def describe(self, request: DescribeMirrors) -> DescribeMirrorsResponse:
        """Report the partitions that this node leads, and take this node's share of the link's throttle.

        A final request prepares a promotion: every replica here saves its log start, and the reports have the last batches.
        """
        copier = self._copiers.get(request.link)
        if copier is not None and request.throttled_rate and copier.remote.link.settings.throttled_rate:
            copier.set_rate(request.throttled_rate)
        led, followed = await in_slices(self._replicas_of, request)
        if not request.is_final:
            rows = await in_slices(lambda: [self._row(each) for each in sliced(led) if each.leader is not None])
            return DescribeMirrorsResponse(partitions=tuple(rows))
        with suppress(StorageError):  # The replicas of a failed directory no longer lead.
            await self._save_starts(led + followed)
        ends = await log_ends(led)
        return DescribeMirrorsResponse(partitions=tuple(await in_slices(self._final_rows, ends)))

    def _replicas_of(self, request: DescribeMirrors) -> tuple[list[Partition], list[Partition]]:
        """The replicas here that lead, and the others. For a final request, the leaders also abort what they must."""
        led = []
        followed = []
        topics = self._store.image.topics
        for topic_id in sliced(request.topic_ids):
            if topic_id not in topics:
                continue
            for state in sliced(topics[topic_id].partitions):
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
        with suppress(ApiError):  # The report shows what is still open, and the controller asks again.
            for producer_id in sliced(partition.log.producers.open_producers()):
                self._aborted[partition.topic_partition] += partition.end_copied(producer_id, self._clock.now_ms())

    def _final_rows(self, ends: dict[Partition, LogEnd]) -> list[LedMirror]:
        rows = []
        for partition, end in sliced(ends.items()):
            if partition.leader is None:
                continue
            producers = partition.log.producers
            final = FinalState(
                is_settled=partition.leader.is_settled() and partition.log.log_end_offset == end.offset,
                last_batch=end.header,
                open_transactions=len(producers.open_producers()),
                aborted_transactions=self._aborted[partition.topic_partition],
                highest_producer_id=ProducerId(max(producers.packed, default=-1)),
            )
            rows.append(self._row(partition, final))
        return rows

    def _row(self, partition: Partition, final: FinalState | None = None) -> LedMirror:
        key = partition.topic_partition
        copy = self._copies.get(key)
        has_new_doubt = self._has_new_doubt(partition)
        start = partition.earliest_offset
        if partition.leader is not None and start and final is None:
            # The start has followed the source's only when every in-sync replica has it.
            start = Offset(max(0, min(start, partition.low_watermark(partition.leader.isr.__contains__))))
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
            problem=self._problem(partition, copy, has_new_doubt=has_new_doubt),
            final=final,
            misses_tombstones=has_new_doubt,
        )

    def _has_new_doubt(self, partition: Partition) -> bool:
        """Whether the log may miss tombstones, and the mirror state does not say so yet."""
        completeness = self._completeness.get(partition)
        if completeness is None or partition.mirror is None:
            return False
        return completeness.is_doubted and not partition.mirror.misses_tombstones

    def _problem(self, partition: Partition, copy: Copy | None, *, has_new_doubt: bool) -> str | None:
        """The one problem that the operator should deal with first."""
        if partition.leader is not None and not partition.leader.can_commit:
            return FEW_REPLICAS
        if copy is not None:
            quiet_copies = self._quiet_copies.get(copy.mirror.link)
            of_gap = None if quiet_copies is None else quiet_copies.problem(copy)
            if of_gap or copy.problem:
                return of_gap or copy.problem
        return MISSES_TOMBSTONES if has_new_doubt else None


def _even_share(image: Image, link: Link) -> int:
    """This node's rate until the controller has told it one. 0 means no limit."""
    rate = link.settings.throttled_rate
    if not rate:
        return 0
    return max(1, rate // max(1, len(image.brokers)))
