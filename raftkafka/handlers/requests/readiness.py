"""Decides which client requests wait, so that a node does not refuse what the cluster has announced.

A request waits for up to three things, in this order: the start of this node, metadata that other nodes already
have, and the logs of partitions that this node is about to lead. Invariants: every wait is bounded; requests of nodes
never wait, because they bring about what the others wait for; a request for partitions that this node leads never waits.

A node without a lease refuses writes, and its metadata may still name it as their leader. librdkafka asks the node that it
used last for metadata, so it would never find the new leader. Such a node therefore closes the connection of a Kafka
producer that asks for metadata. Other clients keep their connections, so that reads go on while there is no quorum.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Final

from raftkafka.broker.membership.catch_up import CatchUp
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.partitions.targets import leads_all
from raftkafka.broker.replication.reconciler import Reconciler
from raftkafka.coordinators.common.internal_topic import InternalTopic
from raftkafka.metadata.image import Image
from raftkafka.model.api import Request
from raftkafka.model.api.cluster import ApiVersions, DescribeCluster, DescribeQuorum, Metadata
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetFetch
from raftkafka.model.api.configs import AlterConfigs, DescribeConfigs, ResourceType
from raftkafka.model.api.delete_records import DeleteRecords
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.group_members import JoinGroup
from raftkafka.model.api.offsets import ListOffsets, OffsetForLeaderEpoch
from raftkafka.model.api.produce import Produce
from raftkafka.model.api.producers import DescribeProducers, InitProducerId
from raftkafka.model.api.quorum import AddRaftVoter, RemoveRaftVoter
from raftkafka.model.api.sasl import CLUSTER_SECRET, SaslAuthenticate, SaslHandshake
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch
from raftkafka.model.api.share_groups import AlterShareGroupOffsets, DeleteShareGroupOffsets, DescribeShareGroupOffsets
from raftkafka.model.api.share_state import DescribeSharePartitions
from raftkafka.model.api.upkeep import AlterUpkeep, DescribeUpkeep
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import GenerationId, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced_rows

START_WAIT_S: Final = 8.0
"""Then the connection is closed and the client tries another node. Clients allow 10 s for their first request."""
LOGIN_WAIT_S: Final = 1.0
"""Then a native client's login goes on, and is told why it cannot succeed yet. Users of the settings file get in."""
METADATA_WAIT_S: Final = 0.25
LOGS_WAIT_S: Final = 5.0
LOGS_REST_S: Final = 10.0
"""After a log was not opened in time no request waits for this long, so a slow disk does not stall other partitions."""
REFUSED_MAX: Final = 10_000
"""How many connections with a refused write are remembered."""

_STARTED: Final = 1
_CAUGHT_UP: Final = 2
_OPENED: Final = 3

_FOR_LEADERS: Final = frozenset(
    {Produce, Fetch, ListOffsets, OffsetForLeaderEpoch, DeleteRecords, DescribeProducers}
    | {ShareFetch, ShareAcknowledge, DescribeSharePartitions}
)
_NATIVE_AT_START: Final = frozenset(
    {ApiVersions, SaslAuthenticate, DescribeQuorum, AddRaftVoter, RemoveRaftVoter}
    # These are refused with an error that sends the client to another node.
    | {Metadata, DescribeCluster, Produce, Fetch, ShareFetch, ShareAcknowledge}
)
_NATIVE_IN_MIGRATION: Final = frozenset({DescribeUpkeep, AlterUpkeep})
"""What `rk cluster status` and `rk cluster remove` need besides."""

Wait = Coroutine[Any, Any, int]


class Readiness:
    """Implements `listeners.clients.hold.Gate`. `groups` and `transactions` are the topics of the two coordinators."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        store: MetadataStore,
        replicas: ReplicaTable,
        reconciler: Reconciler,
        catch_up: CatchUp,
        has_lease: Callable[[], bool],
        groups: InternalTopic,
        transactions: InternalTopic,
        is_migrating: Callable[[], bool] = lambda: False,
    ) -> None:
        self._node_id = node_id
        self._store = store
        self._leads_all = partial(leads_all, replicas.targets)
        self._reconciler = reconciler
        self._catch_up = catch_up
        self._has_lease = has_lease
        self._is_migrating = is_migrating
        self._refused: set[str] = set()
        """The addresses of Kafka clients that have sent a write while this node had no lease."""
        self._now = asyncio.get_running_loop().time
        self._start = asyncio.Event()
        self._logs_rest_until = float("-inf")
        self.has_started = False
        """True once this node has current metadata that lists it, and may lead."""
        # The requests that a client sends first to a coordinator.
        self._coordinated: dict[type[Request], Callable[[Any], list[TopicIdPartition | None]]] = {
            **dict.fromkeys(
                (JoinGroup, OffsetCommit, AlterShareGroupOffsets, DeleteShareGroupOffsets),
                lambda request: [groups.partition_of(request.group_id)],
            ),
            **dict.fromkeys(
                (OffsetFetch, DescribeShareGroupOffsets),
                lambda request: [groups.partition_of(each.group_id) for each in sliced_rows(request.groups)],
            ),
            InitProducerId: lambda request: (
                [transactions.partition_of(request.transactional_id)] if request.transactional_id else []
            ),
        }

    def started(self) -> None:
        """Release the requests that wait for the start of this node."""
        self.has_started = True
        self._start.set()

    async def stop(self) -> None:
        await self._catch_up.stop()

    def hold(
        self, context: RequestContext, request: Any, is_kafka: bool, names_unknown: bool, passed: int, /
    ) -> Wait | None:
        """The next wait of `request`, if any. `passed` is the result of its previous wait."""
        kind = type(request)
        if kind is Produce and is_kafka and not self._has_lease():
            self._note_refused(context.client_address)
        if kind in _FOR_LEADERS and self.has_started and not names_unknown and self._leads_all(request.partitions):
            return None
        if context.is_node:
            return None
        if not self.has_started:
            return self._at_start(request, is_kafka) if passed < _STARTED else None
        if kind is SaslHandshake:
            return self._for_login(request) if passed < _CAUGHT_UP else None
        if kind is Metadata and self._is_misled(context.client_address):
            return self._sent_away()
        if kind is Metadata or kind is DescribeCluster:
            return self._for_metadata(request, is_kafka, names_unknown, passed)
        if kind is AlterConfigs or kind is DescribeConfigs:
            return self._for_configs(request) if passed < _CAUGHT_UP and self._catch_up.may_help else None
        if kind is OffsetCommit and passed < _CAUGHT_UP and self.holds_commit(request.generation_id):
            return self._caught_up()
        places: list[TopicIdPartition | None] = []
        if kind in _FOR_LEADERS:
            places = [TopicIdPartition(each.topic_id, each.partition) for each in sliced_rows(request.partitions)]
        elif kind in self._coordinated:
            places = self._coordinated[kind](request)
            if not names_unknown and all(places) and self._leads_all(tuple(places)):
                return None
        elif not names_unknown:
            return None
        own = [each for each in sliced_rows(places) if each is not None and self._is_to_lead(each)]
        if passed < _CAUGHT_UP and self._catch_up.may_help:
            reads_follower = kind is Fetch and request.rack_id and self._are_replicas(places)
            if names_unknown or (len(own) < len(places) and not reads_follower):
                return self._caught_up()
        pending = [each for each in sliced_rows(own) if self._reconciler.is_pending(each)]
        if pending and passed < _OPENED and self._now() >= self._logs_rest_until:
            return self._opened(pending)
        return None

    def holds_commit(self, generation_id: GenerationId) -> bool:
        """Whether a commit waits for metadata: a tool may have just recreated the topic, and would write to the old one."""
        return generation_id < 0 and self._catch_up.has_unapplied and self._catch_up.may_help

    def _at_start(self, request: Request, is_kafka: bool) -> Wait | None:
        """Kafka's protocol has no error for a starting node. Even ApiVersions waits, because it reports the features."""
        if is_kafka:
            return self._started()
        if isinstance(request, SaslHandshake):
            return None if request.mechanism == CLUSTER_SECRET else self._users_known()
        if type(request) in _NATIVE_IN_MIGRATION and self._is_migrating():
            return None
        return None if type(request) in _NATIVE_AT_START else self._started()

    def _for_login(self, request: SaslHandshake) -> Wait | None:
        """The user may have been created through another node a moment ago."""
        may_lack = request.mechanism != CLUSTER_SECRET and self._catch_up.has_unapplied and self._catch_up.may_help
        return self._caught_up(METADATA_WAIT_S) if may_lack else None

    def _for_metadata(self, request: Request, is_kafka: bool, names_unknown: bool, passed: int) -> Wait | None:
        image = self._store.image
        if is_kafka and passed < _STARTED and not _has_brokers(image):
            return self._brokers_listed()
        if passed >= _CAUGHT_UP or not isinstance(request, Metadata) or not self._catch_up.may_help:
            return None
        if (
            names_unknown
            or self._catch_up.has_unapplied
            or any(each not in image.topic_ids for each in request.topics or ())
        ):
            return self._caught_up(METADATA_WAIT_S)
        return None

    def _for_configs(self, request: AlterConfigs | DescribeConfigs) -> Wait | None:
        """AlterConfigs removes the keys that this node's image has, so it would miss newer ones and still succeed."""
        known = self._store.image.topic_ids
        topics = [each.resource_name for each in request.resources if each.resource_type == ResourceType.TOPIC]
        lacks = isinstance(request, AlterConfigs) or any(each not in known for each in topics)
        return self._caught_up() if lacks else None

    def _note_refused(self, address: str) -> None:
        if len(self._refused) >= REFUSED_MAX:
            self._refused.clear()
        self._refused.add(address)

    def _is_misled(self, address: str) -> bool:
        if self._has_lease():
            self._refused.clear()
        is_misled = address in self._refused
        self._refused.discard(address)
        return is_misled

    def _is_to_lead(self, key: TopicIdPartition) -> bool:
        state = self._store.image.partition(key)
        return state is not None and state.leader == self._node_id

    def _are_replicas(self, places: list[TopicIdPartition | None]) -> bool:
        states = [None if each is None else self._store.image.partition(each) for each in sliced_rows(places)]
        return all(each is not None and self._node_id in each.replicas for each in states)

    # The waits

    async def _started(self) -> int:
        if not await self._starts_within(START_WAIT_S):
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, "this node has not joined its cluster yet")
        return _STARTED

    async def _sent_away(self) -> int:
        raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, "this node has lost touch with the controller")

    async def _users_known(self) -> int:
        await self._starts_within(LOGIN_WAIT_S)
        return _STARTED

    async def _starts_within(self, timeout_s: float) -> bool:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await self._start.wait()
        return self.has_started

    async def _brokers_listed(self) -> int:
        if not await self._store.wait_for(_has_brokers, timeout_s=START_WAIT_S):
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, "every broker is fenced")
        return _STARTED

    async def _caught_up(self, timeout_s: float | None = None) -> int:
        await self._catch_up.wait(timeout_s=timeout_s)
        return _CAUGHT_UP

    async def _opened(self, pending: list[TopicIdPartition]) -> int:
        try:
            async with asyncio.timeout(LOGS_WAIT_S):
                await self._reconciler.wait_for(pending)
        except TimeoutError:
            self._logs_rest_until = self._now() + LOGS_REST_S
        return _OPENED


def _has_brokers(image: Image) -> bool:
    return any(each.is_listed for each in image.brokers.values())
