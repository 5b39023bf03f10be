"""The throttle of one side of replication, applied to the replicas that topics list (KIP-73).

Layer 3. As in Kafka, all partitions share one bucket. The list of throttled replicas is read from the topic's configs
on every use, which costs nothing unless a rate is set.
"""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import NodeId
from raftkafka.replica.throttle import UNLIMITED, Throttle, is_listed


class ReplicaThrottle:
    """`side` is leader or follower, `rate` in bytes per second."""

    def __init__(
        self, *, side: str, rate: int, node_id: NodeId, store: MetadataStore, now: Callable[[], float]
    ) -> None:
        self._key = f"{side}.replication.throttled.replicas"
        self._node_id = node_id
        self._store = store
        self._now = now
        self._throttle = Throttle(rate=rate, now=now())

    def holds_up(self, partition: Partition) -> bool:
        """Whether this partition is throttled now. The caller checks whether the follower is in sync."""
        return self._throttle.is_exceeded(self._now()) and self._lists(partition)

    def pause_s(self, partition: Partition) -> float:
        """Seconds until this partition may be replicated again."""
        pause_s = self._throttle.pause_s(self._now())
        return pause_s if pause_s > 0 and self._lists(partition) else 0.0

    def record(self, partition: Partition, count: int) -> None:
        """Record `count` replicated bytes of this partition."""
        if self._lists(partition):
            self._throttle.record(count, self._now())

    def _lists(self, partition: Partition) -> bool:
        key = partition.topic_partition
        topic = self._store.image.topics.get(key.topic_id)
        return topic is not None and is_listed(topic.configs.get(self._key), key.partition, self._node_id)


class ReplicaThrottles:
    """The leader and follower throttles, each None if no rate is set. A changed rate starts a new bucket."""

    def __init__(self, *, live: LiveSettings, store: MetadataStore, now: Callable[[], float]) -> None:
        self._live = live
        self._store = store
        self._now = now
        self._rates = (UNLIMITED, UNLIMITED)
        self.leader: ReplicaThrottle | None = None
        self.follower: ReplicaThrottle | None = None
        self.renew()

    def renew(self) -> None:
        """Reload the settings, which may have changed."""
        replica = self._live.replica
        rates = (replica.leader_throttled_rate, replica.follower_throttled_rate)
        if rates[0] != self._rates[0]:
            self.leader = self._made("leader", rates[0])
        if rates[1] != self._rates[1]:
            self.follower = self._made("follower", rates[1])
        self._rates = rates

    def _made(self, side: str, rate: int) -> ReplicaThrottle | None:
        if rate == UNLIMITED:
            return None
        return ReplicaThrottle(side=side, rate=rate, node_id=self._live.file.node_id, store=self._store, now=self._now)
