"""Builds the parts that keep this node's logs in line with the metadata and with their leaders."""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.fetch.throttle import ReplicaThrottles
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.membership.registration import Registration
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.replication.fetcher import Fetchers, LeaderFetcher
from raftkafka.broker.replication.isr import IsrProposer
from raftkafka.broker.replication.reconciler import Reconciler
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.raft import Raft


@frozen
class Replication:
    isr: IsrProposer
    throttles: ReplicaThrottles
    fetchers: Fetchers
    reconciler: Reconciler


def build_replication(
    given: Given,
    *,
    raft: Raft,
    registration: Registration,
    replicas: ReplicaTable,
    log_dirs: LogDirs,
    live: LiveSettings,
    role_changed: Callable[[Partition], None],
) -> Replication:
    settings, store = given.settings, given.store
    isr = IsrProposer(
        node_id=settings.node_id,
        broker_epoch=lambda: registration.broker_epoch,
        is_eligible=lambda each: store.image.is_active(each),  # noqa: PLW0108 - reads the current image
        channel=raft.channel,
        probe=given.probe,
        timeout_s=given.timeout_s,
    )
    throttles = ReplicaThrottles(live=live, store=store, now=given.now)

    def new_fetcher(leader_id: NodeId) -> LeaderFetcher:
        return LeaderFetcher(
            node_id=settings.node_id,
            leader_id=leader_id,
            broker_epoch=lambda: registration.broker_epoch,
            peers=raft.peers,
            settings=settings.replica,
            flush_policy=settings.log.flush_policy,
            writer_of=log_dirs.writer_of,
            now_ms=given.clock.now_ms,
            durable_start=fetchers.log_starts.durable,
            throttle=throttles.follower,
        )

    fetchers: Fetchers = Fetchers(new_fetcher, log_dirs.save_log_starts)

    def on_settings_change() -> None:
        throttles.renew()
        fetchers.set_throttle(throttles.follower)

    def on_health_change() -> None:
        replicas.set_health(given.hangs.health)
        fetchers.reconsider()
        registration.report_soon()

    given.hangs.on_change.append(on_health_change)
    live.on_change.append(on_settings_change)
    store.subscribe(lambda image, changes: on_settings_change() if changes.upkeep else None)
    reconciler = Reconciler(
        node_id=settings.node_id,
        store=store,
        replicas=replicas,
        logs=log_dirs,
        fetchers=fetchers,
        live=live,
        role_changed=role_changed,
    )
    return Replication(isr=isr, throttles=throttles, fetchers=fetchers, reconciler=reconciler)
