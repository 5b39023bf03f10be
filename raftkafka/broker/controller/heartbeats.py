"""The controller's answers to the registrations and heartbeats of brokers.

Invariant (I19): a heartbeat is confirmed only while no other controller can have ended the broker's session.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress

from raftkafka.broker.controller.fencing import Fencing
from raftkafka.broker.controller.leadership import Leadership
from raftkafka.broker.controller.service import ForNodes, Routes, Service, Submit
from raftkafka.broker.jobs.problems import loop_time
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import (
    Decision,
    brokers,
    partitions,
)
from raftkafka.metadata.image import Broker
from raftkafka.model.api import Response
from raftkafka.model.api.broker_lifecycle import (
    BrokerHeartbeat,
    BrokerHeartbeatResponse,
    BrokerRegistration,
    BrokerRegistrationResponse,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.consensus import Consensus, NotLeaderError, OutcomeUnknownError
from raftkafka.ports.peer import Peers
from raftkafka.settings.values import ControllerSettings

_log = logging.getLogger("raftkafka.controller")


class Heartbeats(Service):
    """Registers brokers, renews their sessions and acts on what they report. `on_heartbeat` sees each valid heartbeat."""

    def __init__(
        self,
        *,
        settings: ControllerSettings,
        leadership: Leadership,
        consensus: Consensus,
        store: MetadataStore,
        peers: Peers,
        submit: Submit,
        fencing: Fencing,
        on_heartbeat: Callable[[BrokerHeartbeat], None],
    ) -> None:
        self._settings = settings
        self._probe_timeout_s = settings.probe_timeout_ms / 1000
        self._tasks = leadership.tasks
        self._consensus = consensus
        self._store = store
        self._peers = peers
        self._submit = submit
        self._fencing = fencing
        self._on_heartbeat = on_heartbeat
        self._losing: set[NodeId] = set()
        """The brokers whose report of offline replicas is being committed."""
        self._reported: dict[NodeId, set[TopicIdPartition]] = {}
        self._heartbeat_at: dict[NodeId, float] = {}
        """The loop time of each broker's last valid heartbeat."""
        self._claims: dict[NodeId, tuple[bytes, float]] = {}
        """For each broker that asks for another's address: its incarnation, and the loop time of its first request."""

    def routes(self) -> Routes:
        return {BrokerRegistration: ForNodes(serve=self._register), BrokerHeartbeat: ForNodes(serve=self._heartbeat)}

    async def _register(self, request: BrokerRegistration) -> Response:
        if (reason := self._why_address_is_in_doubt(request)) is not None:
            # The session of the broker's earlier incarnation is not renewed, because a third broker may wait for its address.
            return BrokerRegistrationResponse(error_code=ErrorCode.INVALID_UPDATE_VERSION, error_message=reason)
        alive = await self._earlier_incarnation_lives(request)
        answer = await self._submit(lambda image: brokers.decide_register(image, request, alive=alive))
        self._fencing.heard(request.broker_id)
        return answer

    def _why_address_is_in_doubt(self, request: BrokerRegistration) -> str | None:
        """Why the broker must ask again, or None if its registration can be decided.

        A registration outlives its process, and brokers that restart may get each other's addresses. A broker that
        asks for another's address therefore waits until the holder is fenced, moves, or sends a heartbeat.
        """
        taken = brokers.taken_address(self._store.image, request)
        if taken is None:
            self._claims.pop(request.broker_id, None)
            return None
        address, holder = taken
        claim = self._claims.get(request.broker_id)
        if claim is None or claim[0] != request.incarnation_id:
            claim = self._claims[request.broker_id] = request.incarnation_id, loop_time()
        if holder in self._heartbeat_at and self._heartbeat_at[holder] > claim[1]:
            return None
        return f"{address} is registered for broker {holder}, whose session has not expired yet"

    async def _earlier_incarnation_lives(self, request: BrokerRegistration) -> bool:
        """True when another process holds this broker id: unfenced, at another address, and answering there."""
        known = self._store.image.brokers.get(request.broker_id)
        if known is None or known.fenced or known.incarnation_id == request.incarnation_id:
            return False
        if known.listeners == request.listeners or request.broker_id == self._consensus.node_id:
            # The registering process listens there: two processes cannot share an address, or the Raft files of this node.
            return False
        # Another node may listen at that address by now.
        return await self._peers.probe(request.broker_id, timeout_s=self._probe_timeout_s, checks_identity=True)

    async def _heartbeat(self, request: BrokerHeartbeat) -> BrokerHeartbeatResponse:
        await self._confirm_leadership(request.broker_id)
        broker = self._store.image.brokers.get(request.broker_id)
        if broker is None:
            return BrokerHeartbeatResponse(error_code=ErrorCode.BROKER_ID_NOT_REGISTERED)
        if broker.epoch != request.broker_epoch:
            return BrokerHeartbeatResponse(error_code=ErrorCode.STALE_BROKER_EPOCH)
        self._fencing.heard(request.broker_id)
        self._heartbeat_at[request.broker_id] = loop_time()
        self._on_heartbeat(request)
        if await self._reports_losses(request):
            await self._take_losses(request)
        if request.want_shut_down and not broker.in_controlled_shutdown:
            await self._submit(lambda image: brokers.decide_controlled_shutdown(image, request.broker_id))
        elif broker.fenced and request.applied_index >= broker.epoch and not request.want_shut_down:
            await self._unfence(broker)
        return brokers.heartbeat_response(self._store.image, request.broker_id, request.broker_epoch)

    async def _reports_losses(self, request: BrokerHeartbeat) -> bool:
        if not request.offline_replicas:
            self._reported.pop(request.broker_id, None)
            return False
        offline = sliced(request.offline_replicas)
        keys = (TopicIdPartition(each.topic_id, each.partition) for each in offline)
        self._reported[request.broker_id] = await in_slices(set, keys)
        return await in_slices(any, partitions.losses(self._store.image, request, self._reported))

    async def _take_losses(self, request: BrokerHeartbeat) -> None:
        """Wait only briefly for the commit. If all disks pause, every broker reports losses and none can be committed,
        but the leases must go on. A broker repeats its report until the image shows it.
        """
        node_id, ended = request.broker_id, asyncio.Event()

        async def commit() -> None:
            try:
                await self._submit(lambda image: partitions.decide_lose_replicas(image, request, self._reported))
            except ApiError as error:
                _log.warning("the offline replicas of broker %d could not be handed over: %s", node_id, error)
            finally:
                self._losing.discard(node_id)
                ended.set()

        if node_id not in self._losing:
            self._losing.add(node_id)
            self._tasks.start(TaskKind.FENCING, commit, of=node_id)
            with suppress(TimeoutError):
                await asyncio.wait_for(ended.wait(), self._settings.request_timeout_ms / 2000)

    async def _unfence(self, broker: Broker) -> None:
        await self._submit(lambda image: brokers.decide_unfence(image, broker.node_id, broker.epoch))

    async def _confirm_leadership(self, broker_id: NodeId) -> None:
        """Make sure that no other controller can have started this broker's session before its heartbeat was sent, and
        that this controller has not ended it. Only then may the broker renew its lease (I19).

        Raises:
            ApiError: NOT_CONTROLLER.
        """
        timeout_s = self._settings.request_timeout_ms / 1000
        try:
            await self._consensus.confirm_leadership(broker_id, timeout_s=timeout_s)
            while (attempts := self._fencing.attempts.get(broker_id)) is not None:
                # The fence may still be queued, or proposed with an unknown outcome.
                await self._submit(lambda _: Decision(respond=lambda _: BrokerHeartbeatResponse()))
                await self._consensus.barrier(timeout_s=timeout_s)
                if self._fencing.attempts.get(broker_id) == attempts:
                    del self._fencing.attempts[broker_id]
        except (NotLeaderError, OutcomeUnknownError) as error:
            reason = f"node {self._consensus.node_id} may no longer be the leader: {error}"
            raise ApiError(ErrorCode.NOT_CONTROLLER, reason) from error
