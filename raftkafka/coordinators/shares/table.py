"""The share-partitions that this broker has in memory.

One is loaded when a member, an operator or the coordinator first asks for it. It is dropped when it has been idle
for a while, and has no unfinished records that could expire.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Iterator
from functools import partial
from typing import Final

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.timers import Timers
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.shares.dead_letters import DeadLetters, keeps_redrive_progress
from raftkafka.coordinators.shares.outcomes import Outcomes
from raftkafka.coordinators.shares.share_partition import ShareContext, SharePartition, name_of
from raftkafka.coordinators.shares.state_exchange import StateLink
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, NO_NODE, GroupId, NodeId, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock

IDLE_S: Final = 60.0
CHECKS_MAX: Final = 400
"""Claims of unused share-partitions that are checked at once. A check is repeated while its coordinator is away."""


class ShareTable:
    def __init__(
        self,
        *,
        node_id: NodeId,
        store: MetadataStore,
        replicas: ReplicaTable,
        groups: GroupCoordinator,
        link: StateLink,
        dead_letters: DeadLetters,
        clock: Clock,
    ) -> None:
        self._node_id = node_id
        self._store = store
        self._replicas = replicas
        self._by_name: dict[str, SharePartition] = {}
        self._rounds = 0
        self._configs = store.image.group_configs
        self.context = ShareContext(
            link=link,
            clock=clock,
            timers=Timers(self._time_is_up),
            settings_of=lambda group_id: groups.parts.configs.share_of(store.image, group_id),
            topic_of=lambda topic_id: store.image.topics.get(topic_id),  # noqa: PLW0108 - the image changes
            write_dead_letters=dead_letters.write_all,
            loop_time=asyncio.get_running_loop().time,
            counts=Outcomes(),
        )
        store.subscribe(self._on_change)

    def __iter__(self) -> Iterator[SharePartition]:
        return iter(list(self._by_name.values()))

    def led(self, key: TopicIdPartition) -> Partition:
        """The partition, if this broker leads it. Raises ApiError."""
        image = self._store.image
        if key.topic_id not in image.topics:
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID, "The topic does not exist.")
        if (state := image.partition(key)) is None:
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "The partition does not exist.")
        partition = self._replicas.require(*key)
        if partition.offline is not None and state.leader not in (NO_NODE, self._node_id):
            # After KAFKA_STORAGE_ERROR, Java's share consumer keeps fetching here, whatever its metadata says.
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "The replica is offline, and another broker leads.")
        partition.check_leader(NO_EPOCH)
        return partition

    def find(self, group_id: GroupId, partition: Partition) -> SharePartition | None:
        share = self._by_name.get(name_of(group_id, partition))
        return share if share is not None and share.stored.is_open() else None

    def open(self, group_id: GroupId, key: TopicIdPartition) -> SharePartition:
        """A new one is loaded by its first `sync`. Raises ApiError."""
        partition = self.led(key)
        share = self.find(group_id, partition)
        if share is None:
            is_queue = not keeps_redrive_progress(self._store.image, group_id, key.topic_id)
            share = SharePartition(group_id, partition, self.context, is_queue=is_queue)
            self._by_name[share.name] = share
        share.used_at_s = self.context.now_s()
        return share

    def advance(self, seconds: float) -> None:
        """For a test cluster: let this much time pass for locks and back-offs."""
        self.context.skew_s += seconds
        for share in self:
            share.time_is_up()

    def tidy(self) -> None:
        """May pause."""
        # A share-partition that leaves the table is freed at once. A list would free them all in one step, at its end.
        waiting = deque(self._by_name.values())
        for _ in sliced(range(len(waiting))):
            share = waiting.popleft()
            # Retention gives no notice when it deletes waiting records, or makes room in a full share-partition.
            share.ready()
            share.offer()
            if share.has_backlog or share.sessions:
                share.used_at_s = self.context.now_s()
            elif share.is_idle and share.used_at_s + IDLE_S < self.context.now_s():
                share.stored.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            if not share.stored.is_open() and self._by_name.get(share.name) is share:
                del self._by_name[share.name]
        self.context.counts.tidy({share.group_id for share in self._by_name.values()}, self.context.now_s())
        self.context.counts.log.flush()
        self._check_claims()

    def _check_claims(self) -> None:
        """No member tells an unused share-partition that its group, or the group's offsets of its topic, are deleted. So
        one partition of each such topic checks its claim, which writes nothing. Topics and partitions take turns.
        """
        by_topic: dict[tuple[GroupId, TopicId], list[SharePartition]] = {}
        room, self._rounds = CHECKS_MAX, self._rounds + 1
        for share in sliced(self):
            if not share.sessions and share.has_backlog:
                by_topic.setdefault((share.group_id, share.partition.topic_partition.topic_id), []).append(share)
                room -= not share.stored.is_at_rest
        topics = list(by_topic.values())
        for at in sliced(range(min(room, len(topics)))):
            shares = topics[(self._rounds * CHECKS_MAX + at) % len(topics)]
            if (stored := shares[self._rounds % len(shares)].stored).is_at_rest:
                stored.sync(partial(_after_check, shares))

    def stop(self) -> None:
        self.context.timers.stop()
        self.context.link.stop()
        self.context.counts.log.flush()
        for share in self:
            share.stored.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)

    def _time_is_up(self, name: str) -> None:
        if (share := self._by_name.get(name)) is not None:
            share.time_is_up()

    def _on_change(self, image: Image, changes: Changes) -> None:
        """A new limit or isolation level may bring work."""
        if image.group_configs is not self._configs and self._by_name:
            in_slices(self._offer_all)
        self._configs = image.group_configs

    def _offer_all(self) -> None:
        for share in sliced(self):
            share.offer()


def _after_check(shares: list[SharePartition], code: ErrorCode) -> None:
    """If one claim is void, the others are likely to be."""

    def check_all() -> None:
        for share in sliced(shares):
            share.stored.sync()

    if code is not ErrorCode.NONE and any(each.stored.error is ErrorCode.NONE for each in shares):
        in_slices(check_all)
