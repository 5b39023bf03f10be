"""Another cluster, as a link reads it through Kafka's protocol.

No method changes that cluster. Each makes one attempt, and raises ApiError if it fails as a whole. A failure
that concerns one topic, partition or group is an `ApiError` in its place in the result.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final, NamedTuple, Protocol

from raftkafka.model.api.links import SourceAccess
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_TOPIC_ID, TopicId
from raftkafka.model.source_rights import SourceAcls, SourceQuotas

TopicPartitionTuple = tuple[str, int]
"""A topic and one of its partitions."""


class Leader(NamedTuple):
    """Either number is -1 if there is none."""

    node_id: int
    epoch: int


@frozen
class SourceTopic:
    """Kafka has topic ids from version 2.8 on."""

    name: str
    topic_id: TopicId = NO_TOPIC_ID
    error_code: ErrorCode = ErrorCode.NONE
    is_internal: bool = False
    replication_factor: int = 0
    leaders: tuple[Leader, ...] = ()


@frozen
class SourceCluster:
    """What one broker knows."""

    cluster_id: str
    brokers: Mapping[int, tuple[str, int]]
    topics: Mapping[str, SourceTopic]

    def leader_of(self, place: TopicPartitionTuple) -> Leader | None:
        topic = self.topics.get(place[0])
        leader = topic.leaders[place[1]] if topic is not None and place[1] < len(topic.leaders) else None
        return leader if leader is not None and leader.node_id in self.brokers else None


class SourceConfig(NamedTuple):
    """A config value at the source. `is_own` is false for a value that the topic or group inherits from the broker."""

    value: str
    is_own: bool


class SourceGroup(NamedTuple):
    """`kind` is classic, consumer, share or streams. `has_members` is false if the broker does not tell."""

    coordinator: int
    kind: str = "classic"
    has_members: bool = False


GroupOffsets = dict[TopicPartitionTuple, tuple[int, str]]
"""Offsets with their metadata. Those of a consumer group may be negative."""

AT_THE_END: Final = (1 << 63) - 1


class Wanted(NamedTuple):
    """One partition of a fetch."""

    topic_id: TopicId
    leader_epoch: int
    offset: int
    max_bytes: int


class Received(NamedTuple):
    """A fetched partition. `records` may end with a part of a batch. `aborted` has producer ids and first offsets."""

    error_code: ErrorCode
    high_watermark: int
    log_start_offset: int
    records: memoryview
    aborted: tuple[tuple[int, int], ...] = ()


class FetchStream(Protocol):
    """Repeated fetches from one broker, on a connection of their own. A response omits unchanged partitions."""

    is_throttled: bool
    """Whether the last response has asked for a pause, because of a quota."""

    def want(self, place: TopicPartitionTuple, wanted: Wanted) -> None: ...

    def forget(self, place: TopicPartitionTuple) -> None: ...

    async def fetch(self, *, max_wait_ms: int, max_bytes: int) -> dict[TopicPartitionTuple, Received]:
        """The records are writable, and valid until the next call. The stream must not be changed during a call."""
        ...

    def close(self) -> None: ...


class Source(Protocol):
    """Node ids are those of the latest `metadata`."""

    async def metadata(self, topics: Collection[str] | None, *, node_id: int | None = None) -> SourceCluster:
        """These topics, or all that the user may describe, as this broker or any broker knows them."""
        ...

    def prefer_another_broker(self) -> None:
        """A broker that is cut off from its cluster answers with outdated metadata, so callers change now and then."""
        ...

    async def offsets(
        self,
        cluster: SourceCluster,
        places: Collection[TopicPartitionTuple],
        timestamp: int,
        *,
        read_committed: bool = False,
    ) -> dict[TopicPartitionTuple, int | ApiError]: ...

    async def first_batches(
        self, cluster: SourceCluster, offsets: Mapping[TopicPartitionTuple, tuple[int, int]]
    ) -> dict[TopicPartitionTuple, FirstBatch | ApiError | None]:
        """For each offset and expected size, the batch that a fetch there returns first, if it returns any."""
        ...

    def stream(self, node_id: int) -> FetchStream: ...

    async def configs(
        self, resource_type: int, names: Collection[str]
    ) -> dict[str, dict[str, SourceConfig] | ApiError]: ...

    async def groups(self, node_id: int) -> dict[str, SourceGroup]:
        """The groups that this broker coordinates and the user may describe."""
        ...

    async def coordinator(self, group: str) -> int: ...

    async def committed(
        self, groups: Mapping[str, SourceGroup], *, stable_in: Collection[str] = ()
    ) -> dict[str, GroupOffsets | ApiError]:
        """A group fails while a transaction may change its offsets in the topics `stable_in`. With such topics, the
        undecided offsets of the others are left out, and a share group without lag in these has the offset AT_THE_END.
        """
        ...

    async def acls(self, follower: str, *, node_id: int | None = None) -> SourceAcls:
        """As this broker or any broker has them. `follower` names the asking cluster."""
        ...

    async def quotas(self, follower: str, *, node_id: int | None = None) -> SourceQuotas: ...

    async def log_sizes(self, node_id: int) -> dict[TopicPartitionTuple, int]:
        """The bytes of each replica on this broker's own disks."""
        ...

    async def scram_users(self) -> list[str]: ...

    def close(self) -> None: ...


class FirstBatch(NamedTuple):
    """`header` is in the current format, even if the source stores an older one."""

    header: bytes
    is_converted: bool


class Sources(Protocol):
    """Opens sources, and protects their credentials in the metadata."""

    def seal(self, access: SourceAccess) -> bytes:
        """Encrypt it. Equal values give equal bytes."""
        ...

    def encrypt(self, plain: bytes) -> bytes: ...

    def decrypt(self, sealed: bytes) -> bytes | None:
        """None if another cluster secret has encrypted it."""
        ...

    async def open(self, bootstrap_servers: str, sealed_access: bytes) -> Source:
        """It connects on first use.

        Raises:
            ApiError: INVALID_REQUEST if the servers or the credentials cannot be used.
        """
        ...
