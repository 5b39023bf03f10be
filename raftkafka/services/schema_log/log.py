"""`_schemas` as a registry uses it: current reads, and appends that are fenced by the log's end.

Invariants: the leader appends only what was decided on its whole log. It reports an end only after every replica
that could succeed it has denied a newer leader; its lease is not enough, because the controller replaces an unreachable
broker before that ends.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.internal_topic import InternalTopic
from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.handlers.requests.services import Services
from raftkafka.metadata.image import Topic
from raftkafka.model.api.configs import AlterableConfig, AlterConfigsResource, IncrementalAlterConfigs, ResourceType
from raftkafka.model.api.history import DescribePartitionHistory
from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse, SyncSchemas, SyncSchemasResponse
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_EPOCH, NO_NODE, NO_TOPIC_ID, LeaderEpoch, NodeId, Offset, PartitionIndex, TopicId
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.ports.peer import PeerUnavailableError

READ_MAX_BYTES: Final = 256 << 10
CONFIRM_S: Final = 1.0
"""The wait for the other replicas to deny a newer leader."""
COMMIT_S: Final = 5.0
"""The wait for the followers to confirm a write."""
_REPLICAS_MAX: Final = 3
_CONNECTIONS_MAX: Final = 16
_CONFIGS: Final = {
    "cleanup.policy": "compact",
    "unclean.leader.election.enable": "false",
    "delete.retention.ms": "86400000",
    "max.message.bytes": "1048588",
}
"""Set on the topic, so that no default of the cluster can lose schemas."""
_PARTITION: Final = PartitionIndex(0)
_HISTORY: Final = DescribePartitionHistory(topic=SCHEMAS_TOPIC, partition=_PARTITION)


class SchemaLog:
    """A node's access to `_schemas`: it serves a request as the topic's leader, or sends it to the leader.

    The first write creates the topic. Until then, a link can bring the one of another cluster.
    """

    def __init__(self, services: Services) -> None:
        self._services = services
        self._node_id = services.settings.node_id
        self._topic = InternalTopic(
            store=services.store, channel=services.channel, topic=self._new_topic, timeout_s=services.timeout_s
        )
        self._passed_on = {f"registry {each}": 0 for each in range(_CONNECTIONS_MAX)}
        """The waiting requests of each connection. Responses keep their order, so a slow one would hold up the others."""

    async def sync(self, request: SyncSchemas, *, passes_on: bool = True) -> SyncSchemasResponse:
        """Append the request's changes, if it has any, and read from its offset.

        Without `passes_on`, a node that does not lead refuses the request. After an ApiError or a response with an
        error, the request may be repeated. Its changes may have been appended.
        """
        try:
            return await self._sync(request, passes_on=passes_on)
        except ApiError as error:
            # The caller must not serve deleted schemas through an outage, which lasts as long as a restore of the topic.
            if self._is_deleted(request.topic_id):
                return SyncSchemasResponse(error_code=error.code, error_message=error.message, starts_over=True)
            raise

    def _is_deleted(self, topic_id: TopicId) -> bool:
        """Without a lease, this node's image may be too old to have the topic."""
        services = self._services
        return topic_id != NO_TOPIC_ID and topic_id not in services.store.image.topics and services.has_lease()

    async def _sync(self, request: SyncSchemas, *, passes_on: bool) -> SyncSchemasResponse:
        if request.changes and not self._topic.exists:
            await self._topic.require("")
        topic = self._services.store.image.topic_by_name(SCHEMAS_TOPIC)
        try:
            if topic is None:
                await self._confirm_absence()
                return SyncSchemasResponse(starts_over=request.topic_id != NO_TOPIC_ID)
            leader = topic.partitions[_PARTITION].leader
            if leader == self._node_id:
                return await self._lead(topic, request)
            if leader == NO_NODE or not passes_on:
                raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"{SCHEMAS_TOPIC} has no leader")
            return await self._sync_at(leader, request)
        except PeerUnavailableError as error:
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, str(error)) from error
        except (CorruptionError, StorageError) as error:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from error

    async def pass_on(self, request: AskRegistry, parsing_s: float) -> AskRegistryResponse | None:
        """Ask the leader's registry, which must parse too. None if this node leads, or the leader runs no registry."""
        topic = self._services.store.image.topic_by_name(SCHEMAS_TOPIC)
        if topic is None:
            return None
        leader = topic.partitions[_PARTITION].leader
        if leader in (NO_NODE, self._node_id):
            return None

        purpose = min(self._passed_on, key=self._passed_on.__getitem__)  # The least busy connection.
        timeout_s = 2 * (COMMIT_S + parsing_s)
        self._passed_on[purpose] += 1
        try:
            response = await self._services.peers.request(leader, request, timeout_s=timeout_s, purpose=purpose)
        finally:
            self._passed_on[purpose] -= 1
        if response.error_code is ErrorCode.UNSUPPORTED_VERSION:
            return None
        if response.error_code is not ErrorCode.NONE:
            raise ApiError(response.error_code, response.error_message or "")
        return response

    async def _sync_at(self, leader: NodeId, request: SyncSchemas) -> SyncSchemasResponse:
        # Responses keep their order, so a read must not share the connection of a write.
        if request.changes:
            purpose = "schema writes"
            work_s = COMMIT_S
        else:
            purpose = "schemas"
            work_s = CONFIRM_S
        return await self._services.peers.request(leader, request, timeout_s=work_s + CONFIRM_S, purpose=purpose)

    def _new_topic(self) -> NewTopic:
        """The topic, with as many replicas as the cluster can hold. A voter counts even before it has registered."""
        image = self._services.store.image
        nodes = max(len(image.members()), len(self._services.consensus.voters()))
        brokers = nodes - len(image.controllers_only())
        replicas = max(1, min(brokers, _REPLICAS_MAX))
        configs = _CONFIGS | {"min.insync.replicas": str((replicas + 1) // 2)}
        return NewTopic(
            name=SCHEMAS_TOPIC, num_partitions=1, replication_factor=replicas, configs=tuple(configs.items())
        )

    async def _lead(self, topic: Topic, request: SyncSchemas) -> SyncSchemasResponse:
        """Serve a request as the leader: append, make sure that this node still leads, and then read."""
        partition = self._services.replicas.require(topic.topic_id, _PARTITION)
        log = partition.log
        epoch = partition.leader_epoch
        if partition.mirror is not None and partition.mirror.is_restoring:
            raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE, "a restore fills it; see rk backup status")
        if not partition.check_leader(NO_EPOCH).hw_serves_consumers():
            raise ApiError(ErrorCode.OFFSET_NOT_AVAILABLE, f"the new leader of {SCHEMAS_TOPIC} waits for its followers")
        offset = Offset(request.offset)
        # Otherwise the caller's state is not a prefix of this log, and the caller must start over.
        continues = request.topic_id == topic.topic_id and log.log_start_offset <= offset <= partition.high_watermark

        is_written = False
        if request.changes and continues and partition.mirror is None:
            is_written = await self._append(partition, epoch, request)
        if not is_written:  # A committed write proves the leadership by itself.
            await self._confirm(self._possible_successors(topic), epoch)
        partition.check_leader(epoch)

        end = partition.high_watermark
        if not continues:
            offset = log.log_start_offset
        batches = b""
        if offset < end:
            read = await log.reads.read_cold(offset, max_bytes=READ_MAX_BYTES, end=end)
            batches = bytes(read.records)
            # Compaction may have left no record between the offset and the end.
            offset = read.next_offset if read.next_offset > offset else end
        return SyncSchemasResponse(
            topic_id=topic.topic_id,
            is_written=is_written,
            starts_over=not continues,
            batches=batches,
            next_offset=offset,
            end_offset=end,
            link=None if partition.mirror is None else partition.mirror.link,
        )

    def _possible_successors(self, topic: Topic) -> set[NodeId]:
        state = topic.partitions[_PARTITION]
        brokers = self._services.store.image.brokers
        live = [each for each in state.replicas if each in brokers and not brokers[each].fenced]
        return {*state.isr, *state.elr, *live}

    async def _append(self, partition: Partition, epoch: LeaderEpoch, request: SyncSchemas) -> bool:
        """Append the changes, and wait until they are committed. False if the log has grown since they were decided."""
        services = self._services
        if partition.log.config.deletes:
            await self._end_retention()
        log: CoordinatorLog[tuple[bytes, bytes | None]] = CoordinatorLog(
            partition=partition, epoch=epoch, clock=services.clock, has_lease=services.has_lease, encode=lambda row: row
        )
        rows = await in_slices(log.encoded_whole, request.changes)
        is_next = partition.log.log_end_offset == request.offset
        if is_next:
            log.append_whole(rows)
        # A writer that has lost waits too, so that it reads what has won.
        outcome: asyncio.Future[ErrorCode] = asyncio.get_running_loop().create_future()
        log.when_committed(outcome.set_result)
        await asyncio.wait([outcome], timeout=COMMIT_S)
        code = log.confirmed(outcome.result()) if outcome.done() else ErrorCode.REQUEST_TIMED_OUT
        if code is not ErrorCode.NONE:
            raise ApiError(code, f"the replicas of {SCHEMAS_TOPIC} have not confirmed the write")
        return is_next

    async def _end_retention(self) -> None:
        """Make the topic compacted: a client has created it, with a policy that would delete schemas."""
        compact = AlterableConfig(name="cleanup.policy", value="compact")
        resource = AlterConfigsResource(
            resource_type=ResourceType.TOPIC, resource_name=SCHEMAS_TOPIC, configs=(compact,)
        )
        services = self._services
        request = IncrementalAlterConfigs(resources=(resource,))
        await services.channel.ask(request, timeout_s=services.timeout_s, purpose="forward")

    async def _confirm_absence(self) -> None:
        """Raise unless no live broker knows the topic. This node's image may lag behind its creation."""
        if not self._services.has_lease():
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, "this node has lost touch with the controller")
        brokers = self._services.store.image.brokers.values()
        await self._confirm([each.node_id for each in brokers if not each.fenced], NO_EPOCH)

    async def _confirm(self, nodes: Iterable[NodeId], epoch: LeaderEpoch) -> None:
        """Raise unless none of these nodes knows of a later leader epoch."""
        peers = self._services.peers
        asked = [
            peers.request(each, _HISTORY, timeout_s=CONFIRM_S, purpose="schema leader")
            for each in nodes
            if each != self._node_id
        ]
        for response in await asyncio.gather(*asked):
            if response.leader_epoch > epoch:
                raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, f"{SCHEMAS_TOPIC} has a new leader")
