"""One node, put together once: every dependency enters here and in `node.parts`, and nowhere else.

Layer 5. Nothing is started here; `lifecycle` does that, in order.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Callable
from random import Random
from typing import TYPE_CHECKING

from raftkafka._cgroups import memory_limit_bytes
from raftkafka.adapters.metrics.prometheus import PrometheusProbe
from raftkafka.adapters.peers.pool import NodePeers
from raftkafka.adapters.peers.sources import KafkaSources
from raftkafka.adapters.raft.consensus import RaftConsensus
from raftkafka.adapters.tracing import Tracing
from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.controller.controller import Controller
from raftkafka.broker.fetch.memory import FetchMemory
from raftkafka.broker.groups.coordinator import GroupCoordinator
from raftkafka.broker.links.copiers import Copiers
from raftkafka.broker.logs.housekeeping import Housekeeping
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.membership.catch_up import CatchUp
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.membership.registration import Registration
from raftkafka.broker.partitions.events import PartitionEvents
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.reconciler import Reconciler
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.replication.fetcher import Fetchers
from raftkafka.broker.replication.isr import IsrProposer
from raftkafka.broker.requests.readiness import Readiness
from raftkafka.broker.requests.services import Services
from raftkafka.broker.shares.shares import Shares
from raftkafka.broker.shares.statistics import share_statistics
from raftkafka.broker.statistics import StatisticsReader
from raftkafka.broker.transactions.coordinator import TransactionCoordinator
from raftkafka.broker.transactions.producer_ids import ProducerIds
from raftkafka.broker.transactions.verifying import Verifier
from raftkafka.broker.zookeeper.service import ZooKeeperService
from raftkafka.client.connection.busy_polling import busy_poll
from raftkafka.listeners.clients.server import BrokerServer
from raftkafka.listeners.zookeeper.server import ZooKeeperServer
from raftkafka.model.features import SUPPORTED, FeatureRange
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import BrokerEpoch
from raftkafka.model.settings.validate import validate
from raftkafka.model.settings.values import Settings, TracesExporter
from raftkafka.node.loop_delay import LoopDelayMeter
from raftkafka.node.memory import tails_max_bytes
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.groups import build_groups
from raftkafka.node.parts.housekeeping import build_housekeeping
from raftkafka.node.parts.http import http_port
from raftkafka.node.parts.interceptor import Interceptor
from raftkafka.node.parts.listeners import build_listeners
from raftkafka.node.parts.raft import build_raft
from raftkafka.node.parts.replication import build_replication
from raftkafka.node.parts.security import Security, build_security
from raftkafka.node.parts.shares import build_shares
from raftkafka.node.parts.transactions import build_transactions
from raftkafka.node.parts.zookeeper import build_zookeeper_port
from raftkafka.node.raft_files import raft_path
from raftkafka.node.rejoining import Rejoining
from raftkafka.node.upgrade_guard import check_upgrade
from raftkafka.ports.clock import Clock
from raftkafka.ports.disk import Disk

if TYPE_CHECKING:
    from raftkafka.listeners.http.server import HttpServer


@frozen
class Parts:
    """The parts that `lifecycle` starts and stops. The command line and tests inspect them."""

    probe: PrometheusProbe
    replicas: ReplicaTable
    log_dirs: LogDirs
    store: MetadataStore
    consensus: RaftConsensus
    peers: NodePeers
    controller: Controller
    channel: ControllerChannel
    registration: Registration
    isr: IsrProposer
    fetchers: Fetchers
    reconciler: Reconciler
    readiness: Readiness
    rejoining: Rejoining
    events: PartitionEvents
    groups: GroupCoordinator
    shares: Shares
    copiers: Copiers
    transactions: TransactionCoordinator
    servers: tuple[BrokerServer, ...]
    http: HttpServer | None
    zookeeper: tuple[ZooKeeperService, ZooKeeperServer] | None
    housekeeping: Housekeeping
    loop_delay: LoopDelayMeter
    tracing: Tracing | None
    security: Security


def assemble(
    settings: Settings,
    *,
    disk: Disk,
    clock: Clock,
    random: Random,
    on_fatal: Callable[[BaseException], None],
    on_registered: Callable[[str, BrokerEpoch], None],
    serving: Callable[[], tuple[bool, str]],
    ready: Callable[[], tuple[bool, str]],
    features: FeatureRange = SUPPORTED,
    interceptor: Interceptor | None = None,
) -> Parts:
    """Build a node on the running loop.

    Raises:
        ConfigurationError: the settings contradict each other, or open what has to stay closed.
        StartupError: a log directory is locked, another broker's, or damaged; or the Raft files are not to be found.
    """
    validate(settings)
    # First: a missing package for traces is reported before any file is touched.
    traced = settings.tracing.exporter is not TracesExporter.NONE
    tracing = Tracing.to_collector(settings.tracing, node_id=settings.node_id) if traced else None
    # Before the log directories are opened: opening them notes that this start has used them.
    raft_directory = raft_path(settings, disk)
    given = Given(
        settings=settings,
        features=features,
        # A cluster of one needs a secret as well, but no other node has to know it.
        cluster_secret=settings.cluster_secret or secrets.token_bytes(32),
        disk=disk,
        clock=clock,
        now=asyncio.get_running_loop().time,
        random=random,
        probe=PrometheusProbe(),
        store=MetadataStore(features=features),
        busy_poll=busy_poll(settings.network.busy_poll_us),
        on_fatal=on_fatal,
    )
    store, probe = given.store, given.probe
    # Before the log directories, too: certificates that cannot be read are reported before any file is touched.
    security = build_security(given)
    check_upgrade(settings, disk, raft_directory)

    def cluster_id() -> str:
        # Prefer the id on disk: the image may come from another cluster's log.
        return log_dirs.cluster_id or store.image.cluster_id

    live = LiveSettings(settings, store)
    replicas = ReplicaTable()
    # Lambdas refer to parts that are built below. They are called only after startup.
    log_dirs = LogDirs(
        disk=disk,
        live=live,
        clock=clock,
        probe=probe,
        now=given.now,
        new_id=given.new_id,
        isr_may_change=lambda partition: replication.isr.consider(partition),  # noqa: PLW0108
        went_offline=lambda: registration.report_soon(),  # noqa: PLW0108
        on_all_failed=on_fatal,
        tails_max_bytes=tails_max_bytes(memory_limit_bytes()),
    )
    sources = KafkaSources(settings.cluster_secret)
    raft = build_raft(
        given,
        directory=raft_directory,
        history=log_dirs.history.own,
        cluster_id=cluster_id,
        tracing=tracing,
        security=security,
        live=live,
        sources=sources,
        create_offsets_topic=lambda: groups.topic.create(),  # noqa: PLW0108
    )
    registration = Registration(
        node_id=settings.node_id,
        cluster_id=log_dirs.cluster_id,
        incarnation_id=given.new_id(),
        rack=settings.rack,
        channel=raft.channel,
        store=store,
        settings=settings.controller,
        disks=log_dirs.found,
        offline_replicas=lambda: replication.reconciler.offline(),  # noqa: PLW0108
        on_registered=on_registered,
        on_fatal=on_fatal,
        features=features,
        machine=settings.machine,
        is_voter=lambda: any(each.node_id == settings.node_id for each in raft.consensus.voters()),
    )
    raft.consensus.on_leader_change(lambda leader, term: registration.report_soon())
    groups = build_groups(given, raft=raft, has_lease=registration.has_lease)
    shares = build_shares(given, raft=raft, replicas=replicas, groups=groups, has_lease=registration.has_lease)
    producer_ids = ProducerIds(
        node_id=settings.node_id,
        broker_epoch=lambda: registration.broker_epoch,
        channel=raft.channel,
        timeout_s=given.timeout_s,
        next_free=lambda: store.image.next_producer_id,
    )
    transactions, transaction_statistics = build_transactions(
        given,
        raft=raft,
        replicas=replicas,
        groups=groups,
        has_lease=registration.has_lease,
        take_id=producer_ids.take,
    )

    copiers = Copiers(
        store=store, replicas=replicas, sources=sources, save_starts=log_dirs.save_log_starts, clock=clock
    )

    def role_changed(partition: Partition) -> None:
        groups.role_changed(partition)
        transactions.role_changed(partition)
        copiers.role_changed(partition)

    replication = build_replication(
        given,
        raft=raft,
        registration=registration,
        replicas=replicas,
        log_dirs=log_dirs,
        live=live,
        role_changed=role_changed,
    )
    readiness = Readiness(
        node_id=settings.node_id,
        store=store,
        replicas=replicas,
        reconciler=replication.reconciler,
        catch_up=CatchUp(consensus=raft.consensus, store=store, channel=raft.channel),
        has_lease=registration.has_lease,
        groups=groups.topic,
        transactions=transactions.topic,
    )
    services = Services(
        settings=settings,
        store=store,
        replicas=replicas,
        log_dirs=log_dirs,
        consensus=raft.consensus,
        channel=raft.channel,
        controller=raft.controller,
        groups=groups,
        shares=shares,
        copiers=copiers,
        fetch_memory=FetchMemory(settings.fetch_memory_max_bytes),
        transactions=transactions,
        verifier=Verifier(
            node_id=settings.node_id,
            store=store,
            peers=raft.peers,
            transactions=transactions,
            timeout_s=given.timeout_s,
        ),
        producer_ids=producer_ids,
        throttles=replication.throttles,
        broker_epoch=lambda: registration.broker_epoch,
        has_lease=registration.has_lease,
        is_current=lambda: replication.reconciler.is_current,
        has_started=lambda: readiness.has_started,
        probe=probe,
        clock=clock,
        random=given.new_random(),
        tls=security.tls,
    )
    servers = build_listeners(
        given,
        services,
        gate=readiness.hold,
        cluster_id=cluster_id,
        tracing=tracing,
        security=security,
        interceptor=interceptor,
    )
    zookeeper = build_zookeeper_port(given, raft=raft, has_lease=registration.has_lease, security=security)
    probe.watch(
        StatisticsReader(
            consensus=raft.consensus,
            store=store,
            replicas=replicas,
            log_dirs=log_dirs,
            membership=registration,
            groups=groups,
            shares=lambda: share_statistics(shares, replicas),
            transactions=transaction_statistics,
            links=raft.links.described,
            disks=lambda: raft.controller.disks.latest() if raft.controller.active else {},
            clock=clock,
            zookeeper=None if zookeeper is None else zookeeper[1].statistics,
            traces=None if tracing is None else tracing.statistics,
            certificates=lambda: tuple([(name, each.expires_at) for name, each in security.tls.items()]),
        )
    )
    return Parts(
        probe=probe,
        replicas=replicas,
        log_dirs=log_dirs,
        store=store,
        consensus=raft.consensus,
        peers=raft.peers,
        controller=raft.controller,
        channel=raft.channel,
        registration=registration,
        isr=replication.isr,
        fetchers=replication.fetchers,
        reconciler=replication.reconciler,
        readiness=readiness,
        rejoining=Rejoining(
            node_id=settings.node_id,
            returns_votes=settings.controller.returns_votes,
            store=store,
            consensus=raft.consensus,
            replicas=replicas,
            reconciler=replication.reconciler,
            fetchers=replication.fetchers,
        ),
        events=PartitionEvents(node_id=settings.node_id, store=store, is_current=services.is_current),
        groups=groups,
        shares=shares,
        copiers=copiers,
        transactions=transactions,
        servers=servers,
        http=http_port(
            given,
            services,
            probe=probe,
            serving=serving,
            ready=ready,
            own_port=lambda: servers[0].port,
            security=security,
        ),
        zookeeper=zookeeper,
        housekeeping=build_housekeeping(
            given,
            consensus=raft.consensus,
            log_dirs=log_dirs,
            isr=replication.isr,
            replicas=replicas,
            live=live,
            groups=groups,
            shares=shares,
            transactions=transactions,
        ),
        loop_delay=LoopDelayMeter(probe),
        tracing=tracing,
        security=security,
    )
