"""The parts that make a node a member of its cluster: its log directories, Raft and its registration."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial

from raftkafka.adapters.peers.sources import KafkaSources
from raftkafka.adapters.tracing import Tracing
from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.membership.migration_wait import MigrationWait
from raftkafka.broker.membership.registration import Registration
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import BrokerEpoch
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.raft import Raft, build_raft
from raftkafka.node.parts.replication import Replication
from raftkafka.node.parts.security import Security
from raftkafka.node.upgrade_guard import check_migration


@frozen
class Member:
    live: LiveSettings
    log_dirs: LogDirs
    sources: KafkaSources
    raft: Raft
    registration: Registration
    cluster_id: Callable[[], str]


def build_member(
    given: Given,
    *,
    raft_directory: str,
    tracing: Tracing | None,
    security: Security,
    on_registered: Callable[[str, BrokerEpoch], None],
    replication: Callable[[], Replication],
    create_offsets_topic: Callable[[], Awaitable[None]],
) -> Member:
    """Open the log directories. The callbacks may refer to parts that are built later: none is called before startup."""
    settings, store = given.settings, given.store

    def cluster_id() -> str:
        # Prefer the id on disk: the image may come from another cluster's log.
        return log_dirs.cluster_id or store.image.cluster_id

    live = LiveSettings(settings, store)
    log_dirs = LogDirs(
        disk=given.disk,
        live=live,
        clock=given.clock,
        probe=given.probe,
        now=given.now,
        new_id=given.new_id,
        isr_may_change=lambda partition: replication().isr.consider(partition),  # noqa: PLW0108
        went_offline=lambda: registration.report_soon(),  # noqa: PLW0108
        on_all_failed=given.on_fatal,
    )
    given.hangs.links = log_dirs.links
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
        create_offsets_topic=create_offsets_topic,
    )
    migration = MigrationWait(
        node_id=settings.node_id,
        channel=raft.channel,
        store=store,
        applied_index=lambda: raft.consensus.applied_index,
        check=partial(check_migration, settings),
        timeout_s=given.timeout_s,
    )
    registration = Registration(
        node_id=settings.node_id,
        cluster_id=log_dirs.cluster_id,
        incarnation_id=given.new_id(),
        rack=settings.rack,
        channel=raft.channel,
        store=store,
        migration=migration,
        settings=settings.controller,
        disks=log_dirs.found,
        offline_replicas=lambda: replication().reconciler.offline(),  # noqa: PLW0108
        on_registered=on_registered,
        on_fatal=given.on_fatal,
        features=given.features,
        machine=settings.machine,
        is_voter=lambda: any(each.node_id == settings.node_id for each in raft.consensus.voters()),
    )
    raft.consensus.on_leader_change(lambda leader, term: registration.report_soon())
    return Member(
        live=live, log_dirs=log_dirs, sources=sources, raft=raft, registration=registration, cluster_id=cluster_id
    )
