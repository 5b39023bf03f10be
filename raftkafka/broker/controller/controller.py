"""The controller: the duties of the node that leads Raft.

Layer 3. It tracks broker heartbeats (soft state), fences brokers that stop sending them, and uses `metadata.decide` to
turn requests into commands. It acts only between a barrier in its own term and the loss of its leadership. When a
broker's connection closes, the controller probes the broker and fences it if it does not answer, so failover need not
wait for the session timeout. The probe is repeated while the link is down, because a dying process may still answer the
first one.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from random import Random
from typing import Any, Final, Protocol

from raftkafka.broker.controller.disk_watch import DiskWatch
from raftkafka.broker.controller.leader_balance import LeaderBalance
from raftkafka.broker.controller.liveness import BrokerLiveness
from raftkafka.broker.controller.queue import ControllerQueue, Decide
from raftkafka.broker.controller.returning_voters import ReturningVoters
from raftkafka.broker.controller.schemas_guard import names_schemas, without_harm
from raftkafka.broker.controller.successors import Successors
from raftkafka.broker.controller.upkeep import Mover
from raftkafka.broker.controller.upkeep_requests import UpkeepRequests
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.links.controller.service import Links
from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.broker.zookeeper.upkeep import ZooKeeperUpkeep
from raftkafka.metadata.decide import (
    Decision,
    acls,
    brokers,
    configs,
    elections,
    features,
    new_partitions,
    partitions,
    producers,
    quotas,
    reassignments,
    tiers,
    topics,
    upkeep,
    users,
    znodes,
)
from raftkafka.metadata.decide.available_brokers import available_brokers
from raftkafka.metadata.decide.kafka_znodes import Rules
from raftkafka.metadata.image import Broker, Defaults, Image
from raftkafka.metadata.znodes.kafka_znodes import CONTROLLER
from raftkafka.model.api import Request, Response, quorum
from raftkafka.model.api.acls import CreateAcls, DeleteAcls
from raftkafka.model.api.backup import BackupRequest
from raftkafka.model.api.broker_lifecycle import (
    AlterPartition,
    BrokerHeartbeat,
    BrokerHeartbeatResponse,
    BrokerRegistration,
)
from raftkafka.model.api.configs import IncrementalAlterConfigs
from raftkafka.model.api.elections import ElectionType, ElectLeaders
from raftkafka.model.api.features import UpdateFeatures
from raftkafka.model.api.links import LinkRequest
from raftkafka.model.api.partitions import CreatePartitions
from raftkafka.model.api.producers import AllocateProducerIds
from raftkafka.model.api.quotas import AlterClientQuotas
from raftkafka.model.api.reassignments import AlterPartitionReassignments, ListPartitionReassignments
from raftkafka.model.api.scram import AlterUserScramCredentials
from raftkafka.model.api.tiers import AlterTiers
from raftkafka.model.api.topics import CreateTopics, DeleteTopics
from raftkafka.model.api.upkeep import AlterUpkeep, DescribeUpkeep, SetMachine, UnregisterBroker
from raftkafka.model.api.znodes import AlterZkSession, ChangeZnodes, TouchZkSessions
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import SUPPORTED, FeatureRange
from raftkafka.model.ids import NodeId, Term, TimestampMs, TopicId
from raftkafka.model.settings.values import Settings
from raftkafka.model.slices import sliced
from raftkafka.ports.consensus import Consensus, NotLeaderError, OutcomeUnknownError, RaftVoter
from raftkafka.ports.peer import Peers
from raftkafka.ports.probe import Probe

_log = logging.getLogger("raftkafka.controller")

INITIALIZE_RETRY_S: Final = 0.1
BARRIER_RETRY_S: Final = 0.02
PROBES: Final = 2
"""How often a broker is probed if it keeps answering while its link stays down."""
PROBE_AGAIN_S: Final = 0.2
BROKERS_START_S: Final = 10.0
"""How long, after an election, a request waits for brokers that are still starting."""
VOTER_PATIENCE_MAX_S: Final = 60.0
"""The longest wait for an observer to catch up, regardless of the request's timeout."""


class Guard(Protocol):
    """Checks a client's rights in `image`. Implemented by `authorization.changes.ChangeRights`."""

    def __call__(self, caller: RequestContext, image: Image, request: Request, proceed: Callable[[Any], Any]) -> Any:
        """What `proceed` returns for the permitted rows, with the refusals added; a response if no row is permitted.

        Raises:
            ApiError: the whole request is refused.
        """


class Backups(Protocol):
    """Works while this node is the controller. Implemented by `node.parts.backup.BackupPart`."""

    def begin(self) -> None: ...

    def end(self) -> None: ...

    async def handle(self, request: BackupRequest, *, submit: Callable[[Decide], Awaitable[Response]]) -> Response: ...


class Controller:
    """Active only on the node that leads Raft. `guard` is None if the node has no authorizer."""

    def __init__(
        self,
        *,
        settings: Settings,
        consensus: Consensus,
        queue: ControllerQueue,
        store: MetadataStore,
        peers: Peers,
        probe: Probe,
        random: Random,
        known_features: FeatureRange = SUPPORTED,
        new_cluster_id: Callable[[], str],
        new_topic_id: Callable[[], TopicId],
        now_ms: Callable[[], TimestampMs],
        guard: Guard | None = None,
        links: Links | None = None,
        disks: DiskWatch | None = None,
    ) -> None:
        self.guard = guard
        self.links = links
        self.backups: Backups | None = None
        self.submit = queue.submit
        self.why_not_owner: Callable[[], str | None] = lambda: "the controller has no object.store.url"
        """Replaced on a node with an object store."""
        self.disks = disks or DiskWatch(store=store, peers=peers)
        self._settings = settings
        self._consensus = consensus
        self._queue = queue
        self._store = store
        self._peers = peers
        self._probe = probe
        self._random = random
        self._features = known_features
        self._new_cluster_id = new_cluster_id
        self._new_topic_id = new_topic_id
        self._liveness = BrokerLiveness(
            timeout_s=settings.controller.broker_session_timeout_ms / 1000, slack_s=consensus.slack_s
        )
        self._tasks = Tasks()
        self._suspected: dict[NodeId, int] = {}
        self._fencing: set[NodeId] = set()
        self._losing: set[NodeId] = set()
        """The brokers whose report of offline replicas is being committed."""
        self._fence_attempts: Counter[NodeId] = Counter()
        self._timer: asyncio.TimerHandle | None = None
        self._term: Term | None = None
        self._next_tick = 0.0
        self._in_office_since = 0.0
        self._vacated = -1
        self._balance = LeaderBalance(settings=settings.controller, store=store, submit=queue.submit, probe=probe)
        self._returning = ReturningVoters(
            settings=settings.controller, consensus=consensus, store=store, submit=queue.submit
        )
        self._successors = Successors(store=store, peers=peers, submit=queue.submit)
        self._zookeeper = ZooKeeperUpkeep(
            store=store,
            submit=queue.submit,
            now=self._now,
            now_ms=now_ms,
            probe=probe,
            delete_topic_enable=settings.delete_topic_enable,
        )
        self._upkeep = self._new_upkeep()
        self._moving = Tasks()
        self.active = False
        consensus.on_leader_change(self._leader_changed)
        consensus.on_peer_change(self._peer_changed)

    async def handle(self, request: Request, caller: RequestContext | None = None) -> Response:
        """Handle a request of the client `caller`, or of a node.

        Raises:
            ApiError: NOT_CONTROLLER if this node is not the controller, or the caller lacks a right to the cluster.
        """
        if not self.active:
            raise ApiError(ErrorCode.NOT_CONTROLLER, "this node is not the controller")
        match request:
            case BrokerHeartbeat() if caller is None:
                return await self._heartbeat(request)
            case BrokerRegistration() if caller is None:
                return await self._register(request)
            case TouchZkSessions() if caller is None:
                return self._zookeeper.heard(request)
            case quorum.AddRaftVoter() | quorum.RemoveRaftVoter():
                changed: Response = await self.check_here(caller, request, self._change_voters)
                return changed
            case AlterUpkeep():
                submit = partial(self._submit_for, caller, request)
                planned: Response = await self.check_here(caller, request, partial(self._upkeep.alter, submit=submit))
                return planned
            case DescribeUpkeep():
                progress: Response = await self.check_here(caller, request, lambda _: self._upkeep.describe())
                return progress
            case _ if isinstance(request, LinkRequest) and self.links is not None:
                serve = partial(self.links.handle, submit=partial(self._submit_for, caller, request))
                served: Response = await self.check_here(caller, request, serve)
                return served
            case _ if isinstance(request, BackupRequest) and self.backups is not None:
                back_up = partial(self.backups.handle, submit=partial(self._submit_for, caller, request))
                described: Response = await self.check_here(caller, request, back_up)
                return described
            case CreateTopics():
                default = self._settings.default_replication_factor
                factors = [
                    default if each.replication_factor == -1 else each.replication_factor for each in request.topics
                ]
                await self._brokers_registered(max(factors, default=1), timeout_ms=request.timeout_ms)
            case CreatePartitions():
                await self._brokers_registered(1, timeout_ms=request.timeout_ms)
            case ElectLeaders(election_type=ElectionType.UNCLEAN):
                await self._successors.look()
        if isinstance(request, CreateTopics | CreatePartitions) and len(self._store.image.brokers) > 1:
            await self.disks.glance()

        def decide(image: Image) -> Decision:
            outcome = self._guarded(caller, image, request, partial(self._decide, image))
            return outcome if isinstance(outcome, Decision) else Decision(respond=lambda _: outcome)

        answer = await self._submit(decide)
        if isinstance(request, ChangeZnodes):
            self._look_for_resignation()
        return answer

    async def _submit_for(self, caller: RequestContext | None, request: Request, decide: Decide) -> Response:
        """Submit a decision for a request that the guard allows or refuses as a whole."""
        return await self._submit(lambda image: self._guarded(caller, image, request, lambda _: decide(image)))

    def check_here(self, caller: RequestContext | None, request: Request, proceed: Callable[[Any], Any]) -> Any:
        """Apply the guard with this node's image, to a request that does not pass through this node's queue."""
        return self._guarded(caller, self._store.image, request, proceed)

    def protects(self, request: Request, image: Image | None = None) -> bool:
        """Whether the request names `_schemas`, and this node runs a schema registry. May pause."""
        is_on = self._settings.schema_registry_listener is not None
        return is_on and names_schemas(image or self._store.image, request)

    def _guarded(
        self, caller: RequestContext | None, image: Image, request: Request, proceed: Callable[[Any], Any]
    ) -> Any:
        if self.protects(request, image):
            proceed = partial(without_harm, image, self._decide, proceed)
        if caller is None or self.guard is None:
            return proceed(request)
        return self.guard(caller, image, request, proceed)

    def _decide(self, image: Image, request: Request) -> Decision:
        settings = self._settings
        match request:
            case AlterPartition():
                return partitions.decide_alter_partition(image, request)
            case UpdateFeatures():
                return features.decide_update_features(image, request, known=self._features)
            case CreateTopics():
                return topics.decide_create_topics(
                    image,
                    request,
                    default_partitions=settings.num_partitions,
                    default_replication_factor=settings.default_replication_factor,
                    new_topic_id=self._new_topic_id,
                    random=self._random,
                    shares=self.disks.shares(),
                    settings=settings,
                )
            case DeleteTopics():
                return topics.decide_delete_topics(image, request, delete_topic_enable=settings.delete_topic_enable)
            case AllocateProducerIds():
                return producers.decide_allocate_producer_ids(image, request)
            case CreatePartitions():
                return new_partitions.decide_create_partitions(
                    image, request, random=self._random, shares=self.disks.shares()
                )
            case AlterPartitionReassignments():
                return reassignments.decide_reassign(image, request)
            case ListPartitionReassignments():
                return reassignments.decide_list_reassignments(request)
            case IncrementalAlterConfigs():
                return configs.decide_alter_configs(image, request, settings=settings)
            case AlterClientQuotas():
                return quotas.decide_alter_quotas(image, request)
            case CreateAcls():
                return acls.decide_create_acls(image, request)
            case DeleteAcls():
                return acls.decide_delete_acls(image, request)
            case AlterUserScramCredentials():
                return users.decide_alter_users(image, request)
            case AlterZkSession():
                return znodes.decide_alter_session(image, request)
            case ChangeZnodes():
                return znodes.decide_change_znodes(image, request, self._rules())
            case ElectLeaders():
                return elections.decide_elect_leaders(image, request, self._successors.found)
            case UnregisterBroker():
                return upkeep.decide_unregister(image, request.broker_id, voters=self._upkeep.mover.voters())
            case AlterTiers():
                return tiers.decide_alter_tiers(image, request, why_not_owner=self.why_not_owner())
            case SetMachine():
                return upkeep.decide_set_machine(image, request)
            case _:
                raise ApiError(ErrorCode.INVALID_REQUEST, f"{type(request).__name__} is not for the controller")

    async def stop(self) -> None:
        self._resign()
        await self._moving.stop()
        await self._tasks.stop()

    # Gaining and losing leadership

    def _leader_changed(self, leader: NodeId | None, term: Term) -> None:
        elected = leader == self._consensus.node_id
        if elected and term == self._term:
            return
        if self._term is not None:
            _log.info("no longer the controller of term %d", self._term)
            self._resign()
        if elected:
            self._term = term
            self._tasks.start(TaskKind.TAKING_OFFICE, partial(self._enter_office, term))

    async def _enter_office(self, term: Term) -> None:
        """Activate the controller once its image includes everything that earlier leaders committed."""
        timeout_s = self._settings.controller.request_timeout_ms / 1000
        while self._term == term:
            try:
                await self._consensus.barrier(timeout_s=timeout_s)
            except (NotLeaderError, OutcomeUnknownError) as error:
                _log.info("elected in term %d, but not active as controller yet: %s", term, error)
                await sleep(BARRIER_RETRY_S)
            else:
                break
        if self._term == term:
            self._take_office(term)

    def _take_office(self, term: Term) -> None:
        _log.info("this node is the controller, term %d", term)
        self.active = True
        self._in_office_since = now = self._now()
        image = self._store.image
        self._liveness.begin(self._unfenced(), now)
        self._zookeeper.begin()
        self._next_tick = now
        self._tick()
        self._tasks.start(TaskKind.INITIALIZATION, partial(self._initialize, term))
        self._balance.begin()
        self._upkeep = self._new_upkeep()
        self._moving.start(TaskKind.UPKEEP, self._upkeep.mover.run)
        self._moving.start(TaskKind.MOVE_GUARD, self._upkeep.mover.guard.run)
        self._returning.begin()
        self._successors.begin()
        if self.links is not None:
            self.links.begin()
        if self.backups is not None:
            self.backups.begin()
        # A broker that died earlier is already disconnected and will cause no further event.
        for broker in image.brokers.values():
            if not broker.fenced and broker.node_id != self._consensus.node_id and not self._linked(broker.node_id):
                self._suspect(broker.node_id)

    def _new_upkeep(self) -> UpkeepRequests:
        """For one term of office: plans and absences of an earlier one are out of date."""
        settings, store, consensus = self._settings.controller, self._store, self._consensus
        mover = Mover(
            settings=settings,
            store=store,
            consensus=consensus,
            disks=self.disks,
            submit=self._submit,
            elect_preferred=self._balance.restore,
            remove_voter=self._returning.remove_voter,
        )
        return UpkeepRequests(settings=settings, store=store, disks=self.disks, mover=mover)

    def _resign(self) -> None:
        self.active = False
        self._term = None
        self._balance.end()
        self._moving.cancel()
        self.disks.end()
        self._returning.end()
        self._successors.end()
        if self.links is not None:
            self.links.end()
        if self.backups is not None:
            self.backups.end()
        self._zookeeper.end()
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        self._queue.fail_all(ApiError(ErrorCode.NOT_CONTROLLER, "this node is no longer the controller"))

    async def _initialize(self, term: Term) -> None:
        """Commit the cluster id, this controller's defaults and its identity, retrying until that succeeds."""
        cluster_id, level = self._new_cluster_id(), self._features.highest
        log = self._settings.log
        defaults = Defaults(
            min_insync_replicas=log.min_insync_replicas, unclean_leader_election=log.unclean_leader_election_enable
        )

        def settled(image: Image) -> bool:
            named = bool(image.cluster_id) and image.configured_defaults == defaults
            return named and not brokers.is_vacant(image, self._consensus.node_id, term)

        while self.active and self._term == term and not settled(self._store.image):
            try:
                await self._submit(
                    lambda image: brokers.decide_initialize_cluster(image, cluster_id, feature_level=level)
                )
                await self._submit(lambda image: brokers.decide_defaults(image, defaults))
                await self._submit(lambda image: brokers.decide_take_office(image, self._consensus.node_id, term))
            except ApiError as error:
                _log.info("cannot initialize the cluster metadata yet: %s", error)
                await sleep(INITIALIZE_RETRY_S)

    def _look_for_resignation(self) -> None:
        """Restart the controller if a ZooKeeper client has deleted /controller. Kafka would elect one; here it stays on
        the Raft leader.
        """
        term = self._term
        if term is None or not self.active or self._store.image.znodes.get(CONTROLLER) is not None:
            return
        if self._store.image.controller_epoch < term:
            # The image does not name this node as the controller yet.
            return
        if self._vacated != self._store.image.controller_epoch:
            self._vacated = self._store.image.controller_epoch
            _log.warning(
                "a ZooKeeper client has deleted /controller: restarting the controller in the same term %d", term
            )
            self._resign()
            self._term = term
            self._take_office(term)

    # Brokers

    async def _register(self, request: BrokerRegistration) -> Response:
        alive = await self._earlier_incarnation_lives(request)
        answer = await self._submit(lambda image: brokers.decide_register(image, request, alive=alive))
        self._liveness.touch(request.broker_id, self._now())
        return answer

    async def _earlier_incarnation_lives(self, request: BrokerRegistration) -> bool:
        """True when another process holds this broker id: unfenced, at another address, and answering there."""
        known = self._store.image.brokers.get(request.broker_id)
        if known is None or known.fenced or known.incarnation_id == request.incarnation_id:
            return False
        if known.listeners == request.listeners or request.broker_id == self._consensus.node_id:
            # The registering process listens there: two processes cannot share an address, or the Raft files of this node.
            return False
        return await self._peers.probe(request.broker_id, timeout_s=self._probe_timeout_s)

    async def _heartbeat(self, request: BrokerHeartbeat) -> BrokerHeartbeatResponse:
        await self._confirm_office(request.broker_id)
        broker = self._store.image.brokers.get(request.broker_id)
        if broker is None:
            return BrokerHeartbeatResponse(error_code=ErrorCode.BROKER_ID_NOT_REGISTERED)
        if broker.epoch != request.broker_epoch:
            return BrokerHeartbeatResponse(error_code=ErrorCode.STALE_BROKER_EPOCH)
        self._liveness.touch(request.broker_id, self._now())
        self._successors.heard(request)
        if await self._reports_losses(request):
            await self._take_losses(request)
        if request.want_shut_down and not broker.in_controlled_shutdown:
            await self._submit(lambda image: brokers.decide_controlled_shutdown(image, request.broker_id))
        elif broker.fenced and request.applied_index >= broker.epoch and not request.want_shut_down:
            await self._unfence(broker)
        return brokers.heartbeat_response(self._store.image, request.broker_id, request.broker_epoch)

    async def _reports_losses(self, request: BrokerHeartbeat) -> bool:
        if not request.offline_replicas:
            return False
        return await in_slices(any, partitions.losses(self._store.image, request))

    async def _take_losses(self, request: BrokerHeartbeat) -> None:
        """Wait only briefly for the commit. If all disks pause, every broker reports losses and none can be committed,
        but the leases must go on. A broker repeats its report until the image shows it.
        """
        node_id, ended = request.broker_id, asyncio.Event()

        async def commit() -> None:
            try:
                await self._submit(lambda image: partitions.decide_lose_replicas(image, request))
            except ApiError as error:
                _log.warning("the offline replicas of broker %d could not be handed over: %s", node_id, error)
            finally:
                self._losing.discard(node_id)
                ended.set()

        if node_id not in self._losing:
            self._losing.add(node_id)
            self._tasks.start(TaskKind.FENCING, commit, of=node_id)
            with suppress(TimeoutError):
                await asyncio.wait_for(ended.wait(), self._settings.controller.request_timeout_ms / 2000)

    async def _unfence(self, broker: Broker) -> None:
        await self._submit(lambda image: brokers.decide_unfence(image, broker.node_id, broker.epoch))

    async def _fence(self, broker: Broker, reason: str, *, silent: bool) -> bool:
        """Fence this registration of a broker, but not a later one. Returns True if no retry is needed."""
        node_id = broker.node_id
        _log.warning("fencing broker %d: %s", node_id, reason)
        before = self._store.image
        self._fence_attempts[node_id] += 1
        try:
            await self._submit(lambda image: brokers.decide_fence(image, node_id, broker.epoch, silent=silent))
        except ApiError as error:
            _log.warning("broker %d could not be fenced: %s", node_id, error)
            return False
        after = self._store.image.brokers.get(node_id)
        if after is None or after.fenced:
            self._liveness.forget(node_id)
        await in_slices(self._count_elections, before, node_id)
        return True

    def _count_elections(self, image: Image, fenced: NodeId) -> None:
        for topic in sliced(image.topics.values()):
            for partition in sliced(topic.partitions):
                if partition.leader == fenced:
                    self._probe.leader_election()

    def _peer_changed(self, node_id: NodeId, connected: bool) -> None:
        if self.active and not connected:
            self._suspect(node_id)

    def _linked(self, node_id: NodeId) -> bool:
        return self._consensus.is_connected(node_id)

    def _suspect(self, node_id: NodeId) -> None:
        """Probe whether this broker is alive. There is one task per broker, and each call resets its probe count."""
        running = node_id in self._suspected
        self._suspected[node_id] = PROBES
        if not running:
            self._tasks.start(TaskKind.FENCING, partial(self._investigate, node_id), of=node_id)

    async def _investigate(self, node_id: NodeId) -> None:
        try:
            while self.active and self._suspected[node_id]:
                self._suspected[node_id] -= 1
                broker = self._store.image.brokers.get(node_id)
                if broker is None or broker.fenced:
                    return
                answers = await self._peers.probe(node_id, timeout_s=self._probe_timeout_s)
                if not answers and self.active:
                    if await self._fence(broker, "its connection was closed and it does not answer", silent=False):
                        return
                    # The outcome is unknown: probe again.
                    self._suspected[node_id] = PROBES
                if self._suspected[node_id]:
                    await sleep(PROBE_AGAIN_S)
                    if self._linked(node_id):
                        return
        finally:
            del self._suspected[node_id]

    # Voters

    async def _change_voters(self, request: quorum.AddRaftVoter | quorum.RemoveRaftVoter) -> Response:
        """Change the voter set directly in Raft, bypassing the metadata and its queue."""
        cluster_id, timeout_s = self._store.image.cluster_id, min(request.timeout_ms / 1000, VOTER_PATIENCE_MAX_S)
        if request.cluster_id not in (None, cluster_id):
            raise ApiError(ErrorCode.INCONSISTENT_CLUSTER_ID, f"this is cluster {cluster_id}")
        directory_id = b"" if request.voter_directory_id == quorum.NO_DIRECTORY else request.voter_directory_id
        try:
            if isinstance(request, quorum.RemoveRaftVoter):
                await self._returning.remove_voter(request.voter_id, directory_id, timeout_s=timeout_s)
                return quorum.RemoveRaftVoterResponse()
            voter = RaftVoter(node_id=request.voter_id, host=request.host, port=request.port, directory_id=directory_id)
            await self._consensus.add_voter(voter, timeout_s=timeout_s)
            return quorum.AddRaftVoterResponse()
        except NotLeaderError as error:
            raise ApiError(ErrorCode.NOT_CONTROLLER, str(error)) from error
        except OutcomeUnknownError as error:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the outcome is unknown: {error}") from error

    # Topics

    async def _brokers_registered(self, wanted: int, *, timeout_ms: int) -> None:
        """While a cluster starts, wait for `wanted` brokers to register, if it has that many: ports open before
        registration ends. After startup, do not wait for missing brokers.
        """
        left_s = min(self._in_office_since + BROKERS_START_S - self._now(), timeout_ms / 2000)
        image = self._store.image
        known = max(len(image.members()), len(self._consensus.voters()))
        # The voters say nothing about the number of brokers if some of them are dedicated controllers.
        expected = wanted if image.controllers_only() else min(wanted, known)
        if left_s > 0:
            await self._store.wait_for(lambda image: len(available_brokers(image)) >= expected, timeout_s=left_s)

    def _rules(self) -> Rules:
        return Rules(
            delete_topic_enable=self._settings.delete_topic_enable,
            new_topic_id=self._new_topic_id,
            random=self._random,
            settings=self._settings,
        )

    # Time

    async def _confirm_office(self, broker_id: NodeId) -> None:
        """Make sure that no other controller can have started this broker's session before its heartbeat was sent, and
        that this controller has not ended it. Only then may the broker renew its lease (I19).

        Raises:
            ApiError: NOT_CONTROLLER.
        """
        timeout_s = self._settings.controller.request_timeout_ms / 1000
        try:
            await self._consensus.confirm_leadership(broker_id, timeout_s=timeout_s)
            while (attempts := self._fence_attempts.get(broker_id)) is not None:
                # The fence may still be queued, or proposed with an unknown outcome.
                await self._submit(lambda _: Decision(respond=lambda _: BrokerHeartbeatResponse()))
                await self._consensus.barrier(timeout_s=timeout_s)
                if self._fence_attempts.get(broker_id) == attempts:
                    del self._fence_attempts[broker_id]
        except (NotLeaderError, OutcomeUnknownError) as error:
            raise ApiError(ErrorCode.NOT_CONTROLLER, f"this node may no longer be the leader: {error}") from error

    @property
    def _tick_s(self) -> float:
        return self._settings.controller.broker_session_timeout_ms / 1000 / 10

    @property
    def _probe_timeout_s(self) -> float:
        return self._settings.controller.probe_timeout_ms / 1000

    @staticmethod
    def _now() -> float:
        return asyncio.get_running_loop().time()

    def _tick(self) -> None:
        """Check for expired broker sessions, ten times per session timeout."""
        now = self._now()
        timeout_s = self._settings.controller.broker_session_timeout_ms / 1000
        late_s, self._next_tick = now - self._next_tick, now + self._tick_s
        self._timer = asyncio.get_running_loop().call_at(self._next_tick, self._tick)
        if late_s > timeout_s / 2:
            # This node was paused. Heartbeats may be unread in its sockets, so restart all sessions.
            self._liveness.begin(self._unfenced(), now)
            self._zookeeper.begin()
            return
        with background.contained(TaskKind.ZOOKEEPER_UPKEEP):
            if self._zookeeper.due():
                self._tasks.start(TaskKind.ZOOKEEPER_UPKEEP, self._zookeeper.work)
        for node_id in self._liveness.expired(now):
            broker = self._store.image.brokers.get(node_id)
            if broker is None or broker.fenced:
                self._liveness.forget(node_id)
            elif node_id not in self._fencing:
                self._fencing.add(node_id)
                self._tasks.start(TaskKind.FENCING, partial(self._fence_silent, broker), of=node_id)

    async def _fence_silent(self, broker: Broker) -> None:
        try:
            await self._fence(broker, "no heartbeat within broker.session.timeout.ms", silent=True)
        finally:
            self._fencing.discard(broker.node_id)

    def _unfenced(self) -> list[NodeId]:
        return [broker.node_id for broker in self._store.image.brokers.values() if not broker.fenced]

    async def _submit(self, decide: Decide) -> Response:
        return await self._queue.submit(decide)
