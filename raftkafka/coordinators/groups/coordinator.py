"""The group coordinator of this broker: a shard for every partition of `__consumer_offsets` that it leads.

The reconciler reports every role change, and a shard lasts as long as the leadership. If this broker leads two
consecutive epochs, no other broker can have written, so the shard and its pending requests are kept.

Invariant: a shard ends with the image that deposes it, even if the reconciler is behind. Its offsets thus rest on older
metadata than the entry that elects the next coordinator, which has applied that entry and so knows all their topics.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import islice

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.internal_topic import InternalTopic
from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.coordinators.common.shards import Shards
from raftkafka.coordinators.groups.catalog import TopicCatalog
from raftkafka.coordinators.groups.configs import GroupConfigs
from raftkafka.coordinators.groups.consumer_groups import Soon
from raftkafka.coordinators.groups.pace import HeartbeatPace
from raftkafka.coordinators.groups.parts import NodeParts
from raftkafka.coordinators.groups.shard import GroupShard
from raftkafka.coordinators.rules.groups.effects import GroupState
from raftkafka.coordinators.rules.groups.records import GroupLogRecord, encode_checked
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image, PartitionState
from raftkafka.model.api.share_state import (
    ExchangeShareState,
    ExchangeShareStateResponse,
    ShareStateResult,
    ShareStateRow,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import GroupId, MemberId, Offset, PartitionIndex, TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.clock import Clock
from raftkafka.ports.probe import GROUP_ID_MAX_CHARS, GROUP_OFFSETS_MAX, GroupOffsetStatistics, GroupStatistics
from raftkafka.settings.values import GroupSettings

LagOf = Callable[[str, PartitionIndex, Offset | None], int | None]


class GroupCoordinator(Shards[GroupShard]):
    def __init__(
        self,
        *,
        store: MetadataStore,
        topic: InternalTopic,
        settings: GroupSettings,
        clock: Clock,
        has_lease: Callable[[], bool],
        new_uuid: Callable[[], str],
    ) -> None:
        super().__init__(topic, spans_epochs=True)
        self._store = store
        self._settings = settings
        self._clock = clock
        self._has_lease = has_lease
        self.parts = NodeParts(
            settings=settings,
            clock=clock,
            new_uuid=new_uuid,
            catalog=TopicCatalog(store.image),
            configs=GroupConfigs(settings.consumer, settings.share),
            pace=HeartbeatPace(),
        )
        self._commits_before = 0
        self._rebalances_before = 0
        store.subscribe(self._on_change)

    def _new_shard(self, partition: Partition) -> GroupShard:
        topic_id = partition.topic_partition.topic_id
        log: CoordinatorLog[GroupLogRecord] = CoordinatorLog(
            partition=partition,
            epoch=partition.leader_epoch,
            clock=self._clock,
            has_lease=self._has_lease,
            encode=lambda record: encode_checked(record, topic_id),
            on_abandoned=partial(self._reload, partition.topic_partition),
        )
        return GroupShard(self.parts, log, self._store.image.topic_ids)

    def _reload(self, key: TopicIdPartition) -> None:
        if (shard := self._shards.get(key)) is not None and shard.log.is_abandoned:
            self._drop(key, shard)
            self.role_changed(shard.log.partition)

    def serving(self, group_id: GroupId) -> GroupShard | None:
        """As `shard_of`, with None in place of an error."""
        key = self.topic.partition_of(group_id)
        shard = None if key is None else self._shards.get(key)
        return shard if shard is not None and shard.is_loaded and shard.log.is_led else None

    def keep_alive(self, group_id: GroupId, member_id: MemberId) -> None:
        """Renew the session of a member whose heartbeat is refused for lack of a lease. The lease may return, and the
        member must not have expired then.
        """
        key = self.topic.partition_of(group_id)
        shard = None if key is None else self._shards.get(key)
        if shard is not None and not shard.log.is_led:
            shard.renew_session(group_id, member_id)

    async def exchange_share_state(self, request: ExchangeShareState) -> ExchangeShareStateResponse:
        results = [ShareStateResult()] * len(request.rows)
        for positions, outcome in await in_slices(self._exchange_by_shard, request.rows):
            found = outcome if isinstance(outcome, list) else await outcome
            for position, result in zip(positions, found, strict=True):
                results[position] = result
        return ExchangeShareStateResponse(results=tuple(results))

    def _exchange_by_shard(self, rows: Sequence[ShareStateRow]) -> list[tuple[list[int], Soon[list[ShareStateResult]]]]:
        by_shard: dict[GroupShard | None, list[int]] = {}
        for position, row in enumerate(sliced_rows(rows)):
            by_shard.setdefault(self.serving(row.group_id), []).append(position)
        return [
            (
                positions,
                [ShareStateResult(error_code=ErrorCode.NOT_COORDINATOR)] * len(positions)
                if shard is None
                else shard.share_states.exchange([rows[each] for each in positions]),
            )
            for shard, positions in by_shard.items()
        ]

    def transaction_ended(self, key: TopicIdPartition, producer_id: int, *, commits: bool) -> None:
        """A marker is committed in this partition."""
        shard = self._shards.get(key)
        if shard is not None:
            shard.transaction_ended(producer_id, commits=commits)

    async def expire_offsets(self) -> None:
        for shard in self:
            if shard.is_loaded:
                with background.contained(TaskKind.OFFSET_EXPIRY, of=shard.log.partition):
                    await in_slices(shard.offsets.expire)
                runner.progressed()

    def statistics(self, lag_of: LagOf) -> GroupStatistics:
        """`lag_of` returns the number of records from an offset onwards (None: from the earliest one), if this broker
        knows it. May pause.
        """
        states: Counter[str] = Counter()
        members = offsets = 0
        for shard in self:
            for group in sliced(shard):
                states[group.membership.state.value] += 1
                members += len(group.membership.members)
                offsets += len(group.offsets)
        return GroupStatistics(
            states=tuple([(state.value, states[state.value]) for state in GroupState]),
            members=members,
            offsets=tuple(self._offsets(lag_of)),
            committed_offsets=offsets,
            commits=self._commits_before + sum(shard.offsets.commits for shard in self if shard.is_loaded),
            rebalances=self._rebalances_before + sum(shard.rebalances for shard in self),
            loading=sum(not shard.is_loaded for shard in self),
        )

    def _offsets(self, lag_of: LagOf) -> Iterator[GroupOffsetStatistics]:
        """Offsets of groups with members first, in insertion order, so that successive scrapes show the same groups."""
        left = GROUP_OFFSETS_MAX
        for wants_members in (True, False):
            for shard in self:
                for group in sliced(shard):
                    if bool(group.membership.members) is not wants_members or len(group.group_id) > GROUP_ID_MAX_CHARS:
                        continue
                    for (topic, partition), committed in islice(group.offsets, left):
                        left -= 1
                        yield GroupOffsetStatistics(
                            group=group.group_id,
                            topic=topic,
                            partition=partition,
                            committed_offset=committed.offset,
                            lag=lag_of(topic, partition, None if committed.is_start else committed.offset),
                        )
                    if not left:
                        return

    def _drop(self, key: TopicIdPartition, shard: GroupShard) -> None:
        self._commits_before += shard.offsets.commits if shard.is_loaded else 0
        self._rebalances_before += shard.rebalances
        super()._drop(key, shard)

    def _on_change(self, image: Image, changes: Changes) -> None:
        before = self.parts.catalog.image
        self.parts.catalog.follow(image, changes)
        gone = {before.topics[topic_id].name for topic_id in changes.topics_deleted if topic_id in before.topics}
        grown = _grown(before, image, changes)
        for key, shard in list(self._shards.items()):
            if key in changes.partitions and self._is_deposed(shard, before.partition(key), image.partition(key)):
                self._drop(key, shard)
            elif gone or grown:
                shard.topics_changed(deleted=gone, grown=grown)

    def _is_deposed(self, shard: GroupShard, before: PartitionState | None, now: PartitionState | None) -> bool:
        """A shard that has the new epoch already has got it from the reconciler."""
        if before is None or now is None:
            return now is None
        epochs = now.leader_epoch - shard.log.epoch
        return epochs != 0 and (now.leader != before.leader or epochs not in self._epochs_ahead)


def _grown(before: Image, after: Image, changes: Changes) -> set[str]:
    """The names of the topics that have gained partitions."""
    if before.topic_index().partition_count == after.topic_index().partition_count and not changes.topics_deleted:
        return set()
    pairs = [(before.topics.get(each), after.topics.get(each)) for each in {key.topic_id for key in changes.partitions}]
    return {new.name for old, new in pairs if old and new and len(new.partitions) > len(old.partitions)}
