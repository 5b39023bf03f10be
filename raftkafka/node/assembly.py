"""One node, put together once: every dependency enters here and in `node.parts`, and nowhere else.

Nothing is started here; `lifecycle` does that, in order.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Callable
from dataclasses import replace
from random import Random
from typing import TYPE_CHECKING

from raftkafka.adapters.metrics.prometheus import PrometheusProbe
from raftkafka.adapters.peers.pool import NodePeers
from raftkafka.adapters.raft.consensus import RaftConsensus
from raftkafka.adapters.tracing import Tracing
from raftkafka.broker.controller.controller import Controller
from raftkafka.broker.jobs.housekeeping import Housekeeping
from raftkafka.broker.jobs.problems import Problems, node_problems
from raftkafka.broker.logs.hangs import HangWatch
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.membership.registration import Registration
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.events import PartitionEvents
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.replication.fetcher import Fetchers
from raftkafka.broker.replication.isr import IsrProposer
from raftkafka.broker.replication.reconciler import Reconciler
from raftkafka.client.connection.busy_polling import busy_poll
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.schedules.statistics import ScheduleStatisticsReader
from raftkafka.coordinators.schedules.table import Schedules
from raftkafka.coordinators.shares.shares import Shares
from raftkafka.coordinators.shares.statistics import share_statistics
from raftkafka.coordinators.transactions.coordinator import TransactionCoordinator
from raftkafka.handlers.requests.readiness import Readiness
from raftkafka.handlers.requests.services import LinkCopiers
from raftkafka.handlers.statistics import StatisticsReader
from raftkafka.listeners.clients.server import BrokerServer
from raftkafka.listeners.zookeeper.server import ZooKeeperServer
from raftkafka.model.features import SUPPORTED, FeatureRange
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import BrokerEpoch
from raftkafka.node.loop_delay import LoopDelayMeter
from raftkafka.node.parts.backup import BackupPart
from raftkafka.node.parts.broker import Broker, build_broker
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.housekeeping import build_housekeeping
from raftkafka.node.parts.http import http_port
from raftkafka.node.parts.interceptor import Interceptor
from raftkafka.node.parts.listeners import build_budgets, build_listeners
from raftkafka.node.parts.member import Member, build_member
from raftkafka.node.parts.security import Security, build_security
from raftkafka.node.parts.zookeeper import build_zookeeper_port
from raftkafka.node.raft_files import raft_path
from raftkafka.node.rejoining import Rejoining
from raftkafka.node.upgrade_guard import check_upgrade
from raftkafka.ports.clock import Clock
from raftkafka.ports.disk import Disk
from raftkafka.ports.object_store import ObjectStore
from raftkafka.services.zookeeper.service import ZooKeeperService
from raftkafka.settings.validate import validate
from raftkafka.settings.values import FlushPolicy, Settings, TracesExporter

if TYPE_CHECKING:
    from raftkafka.listeners.http.server import HttpServer
    from raftkafka.node.parts.registry import RegistryPart
    from raftkafka.services.object_store.service import StoreService
    from raftkafka.services.tiering.service import Tiering


@frozen
class Parts:
    """The parts that `lifecycle` starts and stops. The command line and tests inspect them."""

    probe: PrometheusProbe
    problems: Problems
    replicas: ReplicaTable
    log_dirs: LogDirs
    hangs: HangWatch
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
    schedules: Schedules
    copiers: LinkCopiers
    object_store: StoreService | None
    tiering: Tiering | None
    backup: BackupPart
    transactions: TransactionCoordinator
    servers: tuple[BrokerServer, ...]
    http: HttpServer | None
    registry: RegistryPart | None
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
    object_store: ObjectStore | None = None,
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
    if object_store is None and settings.object_store.is_enabled:
        from raftkafka.node.parts.tiering import open_store

        object_store = open_store(settings.object_store)  # reads secret files, so it also precedes the log directories
    given = Given(
        settings=settings,
        features=features,
        # A cluster of one needs a secret as well, but no other node has to know it.
        cluster_secret=settings.cluster_secret or secrets.token_bytes(32),
        disk=disk,
        raft_directory=raft_directory,
        hangs=_watch_disks(settings, disk, raft_directory),
        clock=clock,
        now=asyncio.get_running_loop().time,
        random=random,
        probe=PrometheusProbe(),
        store=MetadataStore(features=features),
        busy_poll=busy_poll(settings.network.busy_poll_us),
        budgets=build_budgets(settings),
        on_fatal=on_fatal,
        object_store=object_store,
    )
    # Before the log directories, too: certificates that cannot be read are reported before any file is touched.
    security = build_security(given, services=lambda: broker.services)
    check_upgrade(settings, disk, raft_directory)
    member = build_member(
        given,
        raft_directory=raft_directory,
        tracing=tracing,
        security=security,
        on_registered=on_registered,
        replication=lambda: broker.replication,
        create_offsets_topic=lambda: broker.services.groups.topic.create(),  # noqa: PLW0108
    )
    broker: Broker = build_broker(given, member, security)
    return _expose(
        given, member, broker, tracing=tracing, security=security, serving=serving, ready=ready, interceptor=interceptor
    )


def _watch_disks(settings: Settings, disk: Disk, raft_directory: str) -> HangWatch:
    log_dirs = [disk.real_path(str(path.absolute())) for path in settings.log_dirs]
    disk.isolate([*log_dirs, raft_directory])
    return HangWatch(
        disk.waits,
        log_dirs=log_dirs,
        raft_directory=raft_directory,
        timeout_s=settings.log.disk_hang_timeout_ms / 1000,
        syncs_in_bulk=settings.log.flush_policy is not FlushPolicy.GROUP,
    )


def _expose(
    given: Given,
    member: Member,
    broker: Broker,
    *,
    tracing: Tracing | None,
    security: Security,
    serving: Callable[[], tuple[bool, str]],
    ready: Callable[[], tuple[bool, str]],
    interceptor: Interceptor | None,
) -> Parts:
    """Give the broker its listeners, metrics and periodic tasks."""
    raft, services, replication = member.raft, broker.services, broker.replication
    registry = None
    if given.settings.schema_registry_listener is not None or given.settings.schema_registry_url:
        from raftkafka.node.parts.registry import RegistryPart

        registry = RegistryPart(given, services, security)
        services = replace(services, ask_registry=registry.callers.ask)
    servers = build_listeners(
        given,
        services,
        live=member.live,
        gate=broker.readiness.hold,
        cluster_id=member.cluster_id,
        tracing=tracing,
        security=security,
        interceptor=interceptor,
    )
    zookeeper = build_zookeeper_port(given, raft=raft, has_lease=member.registration.has_lease, security=security)
    given.probe.watch(_statistics(given, member, broker, zookeeper=zookeeper, tracing=tracing, security=security))
    return Parts(
        probe=given.probe,
        problems=node_problems(),
        replicas=services.replicas,
        log_dirs=member.log_dirs,
        hangs=given.hangs,
        store=given.store,
        consensus=raft.consensus,
        peers=raft.peers,
        controller=raft.controller,
        channel=raft.channel,
        registration=member.registration,
        isr=replication.isr,
        fetchers=replication.fetchers,
        reconciler=replication.reconciler,
        readiness=broker.readiness,
        rejoining=Rejoining(
            node_id=given.settings.node_id,
            returns_votes=given.settings.controller.returns_votes,
            store=given.store,
            consensus=raft.consensus,
            replicas=services.replicas,
            reconciler=replication.reconciler,
            fetchers=replication.fetchers,
        ),
        events=PartitionEvents(node_id=given.settings.node_id, store=given.store, is_current=services.is_current),
        groups=services.groups,
        shares=services.shares,
        schedules=services.schedules,
        copiers=services.copiers,
        object_store=broker.object_store,
        tiering=broker.tiering,
        backup=broker.backup,
        transactions=services.transactions,
        servers=servers,
        http=http_port(
            given,
            services,
            probe=given.probe,
            serving=serving,
            ready=ready,
            own_port=lambda: servers[0].port,
            security=security,
        ),
        registry=registry,
        zookeeper=zookeeper,
        housekeeping=build_housekeeping(given, member, services, replication.isr),
        loop_delay=LoopDelayMeter(given.probe),
        tracing=tracing,
        security=security,
    )


def _statistics(
    given: Given,
    member: Member,
    broker: Broker,
    *,
    zookeeper: tuple[ZooKeeperService, ZooKeeperServer] | None,
    tracing: Tracing | None,
    security: Security,
) -> StatisticsReader:
    raft, services, store = member.raft, broker.services, given.settings.object_store
    return StatisticsReader(
        consensus=raft.consensus,
        store=given.store,
        replicas=services.replicas,
        log_dirs=member.log_dirs,
        hangs=given.hangs.statistics,
        membership=member.registration,
        groups=services.groups,
        shares=lambda: share_statistics(services.shares, services.replicas),
        schedules=ScheduleStatisticsReader(services.schedules),
        transactions=broker.transaction_statistics,
        links=raft.links.described,
        disks=lambda: raft.context.disks.latest() if raft.controller.active else {},
        clock=given.clock,
        zookeeper=None if zookeeper is None else zookeeper[1].statistics,
        traces=None if tracing is None else tracing.statistics,
        tiers=None if services.tiers is None else services.tiers.statistics,
        backup_interval_ms=store.backup_interval_ms if store.backup_enable else None,
        certificates=lambda: tuple([(name, each.expires_at) for name, each in security.tls.items()]),
        files=services.files,
    )
