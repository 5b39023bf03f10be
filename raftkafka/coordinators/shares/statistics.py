"""The metrics of share groups, read at scrape time from this broker's memory (docs/design/tooling.md).

Offsets and lag come from the snapshots that the coordinator stores, so they need no running member.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.coordinators.groups.share_states import StoredTopic
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.shares.outcomes import OTHERS
from raftkafka.coordinators.shares.shares import Shares
from raftkafka.coordinators.shares.waits import age_ms
from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import GroupId, PartitionIndex, TopicIdPartition
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports import probe


def share_statistics(shares: Shares, replicas: ReplicaTable) -> probe.ShareStatistics:
    """May pause."""
    counts = shares.table.context.counts.by_group
    blocked: Counter[GroupId] = Counter()
    ages_ms: Counter[GroupId] = Counter()
    loaded, now_ms = 0, shares.table.context.clock.now_ms()
    for share in sliced(shares.table):
        if (deliveries := share.stored.deliveries) is not None:
            loaded += 1
            if share.obstacle is not None:
                blocked[share.group_id if share.group_id in counts else OTHERS] += deliveries.letters_due
            name = share.group_id if len(share.group_id) <= probe.GROUP_ID_MAX_CHARS else OTHERS
            ages_ms[name] = max(ages_ms[name], age_ms(share, now_ms))
    offsets: list[probe.ShareOffsetStatistics] = []
    omitted = 0
    for group_id, topic in _stored(shares):
        started = [each for each in sliced_rows(topic.partitions) if each.snapshot]
        room = probe.GROUP_OFFSETS_MAX - len(offsets) if len(group_id) <= probe.GROUP_ID_MAX_CHARS else 0
        rows = [_offset(replicas, group_id, topic, each.partition, each.snapshot) for each in sliced(started[:room])]
        offsets += filter(None, rows)
        omitted += max(0, len(started) - room)
    groups = [
        probe.ShareGroupStatistics(group=group_id, outcomes=dict(outcomes), blocked_letters=blocked[group_id])
        for group_id, outcomes in counts.items()
    ]
    return probe.ShareStatistics(
        sessions=len(shares.sessions),
        loaded_partitions=loaded,
        groups=tuple(groups),
        offsets=tuple(offsets),
        omitted_offsets=omitted,
        oldest_waiting_s=tuple([(name, each / 1000) for name, each in ages_ms.most_common(probe.SHARE_GROUPS_MAX)]),
    )


def _stored(shares: Shares) -> Iterator[tuple[GroupId, StoredTopic]]:
    """Groups with members first, so that abandoned groups do not use up the series."""
    found = [
        (not group.membership.members, group_id, shard)
        for shard in shares.groups
        if shard.is_loaded
        for group_id in sliced(list(shard.parts.share_groups))
        if (group := shard.parts.groups.get(group_id)) is not None
    ]
    for wants_empty in (False, True):
        for is_empty, group_id, shard in sliced(found):
            if is_empty is wants_empty:
                for topic in sliced(shard.share_states.stored(group_id, None)):
                    yield group_id, topic


def _offset(
    replicas: ReplicaTable, group_id: GroupId, topic: StoredTopic, partition: PartitionIndex, stored: bytes
) -> probe.ShareOffsetStatistics | None:
    try:
        summary = snapshot.summary(stored)
    except CorruptionError:
        return None  # the partition's leader reports it
    replica = None if topic.topic_id is None else replicas.get(TopicIdPartition(topic.topic_id, partition))
    lag = None
    if replica is not None and replica.offline is None and replica.state is not None:
        # A follower's high watermark lags by one fetch, so it may be below records that were delivered.
        lag = snapshot.lag(stored, replica.earliest_offset, max(replica.high_watermark, summary.next_offset))
    return probe.ShareOffsetStatistics(
        group=group_id,
        topic=topic.name,
        partition=partition,
        start_offset=summary.start_offset,
        next_offset=summary.next_offset,
        unfinished=summary.unfinished,
        letters_due=summary.letters_due,
        lag=lag,
    )
