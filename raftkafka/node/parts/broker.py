"""The parts that serve requests: partitions, their replication, and the coordinators."""

from __future__ import annotations

import time
from dataclasses import replace
from typing import TYPE_CHECKING

from raftkafka.adapters.system.allocator import release_free_memory
from raftkafka.broker.fetch.memory import FetchMemory
from raftkafka.broker.membership.catch_up import CatchUp
from raftkafka.broker.membership.file_watch import FileWatch
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.coordinators.transactions.producer_ids import ProducerIds
from raftkafka.coordinators.transactions.statistics import TransactionStatisticsReader
from raftkafka.coordinators.transactions.verifying import Verifier
from raftkafka.handlers.requests.client_quotas import ClientQuotas
from raftkafka.handlers.requests.readiness import Readiness
from raftkafka.handlers.requests.services import Services
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_BROKER_EPOCH
from raftkafka.node.parts.backup import BackupPart
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.groups import build_groups
from raftkafka.node.parts.member import Member
from raftkafka.node.parts.replication import Replication, build_replication
from raftkafka.node.parts.schedules import build_schedules
from raftkafka.node.parts.security import Security
from raftkafka.node.parts.shares import build_shares
from raftkafka.node.parts.transactions import build_transactions
from raftkafka.node.start_files import StartFiles
from raftkafka.services.links.leader.copiers import Copiers

if TYPE_CHECKING:
    from raftkafka.services.object_store.service import StoreService
    from raftkafka.services.tiering.service import Tiering


@frozen
class Broker:
    services: Services
    replication: Replication
    readiness: Readiness
    transaction_statistics: TransactionStatisticsReader
    object_store: StoreService | None
    tiering: Tiering | None
    backup: BackupPart


def build_broker(given: Given, member: Member, security: Security) -> Broker:
    settings, store, raft, registration = given.settings, given.store, member.raft, member.registration
    replicas = ReplicaTable()
    groups = build_groups(given, raft=raft, has_lease=registration.has_lease)
    shares = build_shares(
        given, live=member.live, raft=raft, replicas=replicas, groups=groups, has_lease=registration.has_lease
    )
    producer_ids = _producer_ids(given, member)
    transactions, transaction_statistics = build_transactions(
        given,
        raft=raft,
        replicas=replicas,
        groups=groups,
        has_lease=registration.has_lease,
        take_id=producer_ids.take,
    )

    schedules = build_schedules(
        given, raft=raft, replicas=replicas, producer_ids=producer_ids, has_lease=registration.has_lease
    )
    copiers = Copiers(
        store=store,
        replicas=replicas,
        sources=member.sources,
        save_starts=member.log_dirs.save_log_starts,
        clock=given.clock,
    )

    def role_changed(partition: Partition) -> None:
        groups.role_changed(partition)
        transactions.role_changed(partition)
        if tiering is not None:
            tiering.role_changed(partition)
        copiers.role_changed(partition)
        schedules.role_changed(partition)

    replication = build_replication(
        given,
        raft=raft,
        registration=registration,
        replicas=replicas,
        log_dirs=member.log_dirs,
        live=member.live,
        role_changed=role_changed,
    )
    catch_up = CatchUp(consensus=raft.consensus, store=store, channel=raft.channel)
    readiness = Readiness(
        is_migrating=lambda: registration.migration.is_waiting,
        node_id=settings.node_id,
        store=store,
        replicas=replicas,
        reconciler=replication.reconciler,
        catch_up=catch_up,
        has_lease=registration.has_lease,
        groups=groups.topic,
        transactions=transactions.topic,
    )
    services = Services(
        settings=settings,
        store=store,
        replicas=replicas,
        log_dirs=member.log_dirs,
        consensus=raft.consensus,
        channel=raft.channel,
        peers=raft.peers,
        controller=raft.controller,
        groups=groups,
        shares=shares,
        schedules=schedules,
        copiers=copiers,
        fetch_memory=FetchMemory(settings.fetch_memory_max_bytes, release_free_memory),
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
        unopened=replication.reconciler.failed,
        has_started=lambda: readiness.has_started,
        is_migrating=lambda: registration.migration.is_waiting,
        holds_commit=readiness.holds_commit,
        quotas=ClientQuotas(
            store=given.store,
            probe=given.probe,
            now=given.now,
            window_num=given.settings.quota_window_num,
            window_size_s=given.settings.quota_window_size_s,
            spent_s=time.perf_counter,
        ),
        permits=security.permits(given, lambda: replication.reconciler.is_current),
        confirm_metadata=catch_up.confirm,
        probe=given.probe,
        clock=given.clock,
        random=given.new_random(),
        tls=security.tls,
        files=FileWatch(
            node_id=settings.node_id,
            files=StartFiles(settings, security.tls, store),
            store=store,
            peers=raft.peers,
            now=given.now,
        ),
    )
    object_store: StoreService | None = None
    tiering: Tiering | None = None
    if settings.object_store.is_enabled:
        from raftkafka.node.parts.tiering import build_tiering
        from raftkafka.services.tiering.report import Report

        was_shut_down = member.log_dirs.found.previous_broker_epoch != NO_BROKER_EPOCH
        object_store, tiering = build_tiering(given, services, member.live, was_shut_down=was_shut_down)
        services = replace(services, tiers=Report(tiering, node_id=settings.node_id, clock=given.clock))
    backup = BackupPart(services, raft.context, tiering)
    raft.controller.add(backup)
    return Broker(
        services=replace(services, back_up=backup.step),
        backup=backup,
        replication=replication,
        readiness=readiness,
        transaction_statistics=transaction_statistics,
        object_store=object_store,
        tiering=tiering,
    )


def _producer_ids(given: Given, member: Member) -> ProducerIds:
    return ProducerIds(
        node_id=given.settings.node_id,
        broker_epoch=lambda: member.registration.broker_epoch,
        channel=member.raft.channel,
        timeout_s=given.timeout_s,
        next_free=lambda: given.store.image.next_producer_id,
    )
