"""The throttle of one side of replication, applied to the replicas that topics list (KIP-73).

As in Kafka, all partitions share one bucket. The list of throttled replicas is read from the topic's configs
on every use, which costs nothing unless a rate is set. While the controller moves replicas, a second bucket limits the
other replicas that a follower is adding.
"""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import NodeId
from raftkafka.storage.replica.throttle import UNLIMITED, Throttle, is_listed


class ReplicaThrottle:
    """`side` is leader or follower, the rates are in bytes per second, and `moves_rate` is 0 for no limit."""

    def __init__(
        self,
        *,
        side: str,
        rate: int,
        node_id: NodeId,
        store: MetadataStore,
        now: Callable[[], float],
        moves_rate: int = 0,
    ) -> None:
        self._key = f"{side}.replication.throttled.replicas"
        self._node_id = node_id
        self._store = store
        self._now = now
        self._listed = None if rate == UNLIMITED else Throttle(rate=rate, now=now())
        self._moves = Throttle(rate=moves_rate, now=now()) if moves_rate else None

    def holds_up(self, partition: Partition) -> bool:
        """Whether this partition is throttled now. The caller checks whether the follower is in sync."""
        bucket = self._bucket(partition)
        return bucket is not None and bucket.is_exceeded(self._now())

    def pause_s(self, partition: Partition) -> float:
        """Seconds until this partition may be replicated again."""
        bucket = self._bucket(partition)
        return 0.0 if bucket is None else bucket.pause_s(self._now())

    def record(self, partition: Partition, count: int) -> None:
        """Record `count` replicated bytes of this partition."""
        if (bucket := self._bucket(partition)) is not None:
            bucket.record(count, self._now())

    def _bucket(self, partition: Partition) -> Throttle | None:
        if self._listed is not None and self._lists(partition):
            return self._listed
        state = partition.state
        return self._moves if state is not None and self._node_id in state.adding else None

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
        self._rates = (UNLIMITED, UNLIMITED, 0)
        self.leader: ReplicaThrottle | None = None
        self.follower: ReplicaThrottle | None = None
        self.renew()

    def renew(self) -> None:
        """Reload the settings, which may have changed."""
        replica = self._live.replica
        rates = (
            replica.leader_throttled_rate,
            replica.follower_throttled_rate,
            self._store.image.upkeep.throttled_rate,
        )
        if rates[0] != self._rates[0]:
            self.leader = self._made("leader", rates[0])
        if rates[1:] != self._rates[1:]:
            self.follower = self._made("follower", *rates[1:])
        self._rates = rates

    def _made(self, side: str, rate: int, moves_rate: int = 0) -> ReplicaThrottle | None:
        if rate == UNLIMITED and not moves_rate:
            return None
        return ReplicaThrottle(
            side=side,
            rate=rate,
            moves_rate=moves_rate,
            node_id=self._live.file.node_id,
            store=self._store,
            now=self._now,
        )
