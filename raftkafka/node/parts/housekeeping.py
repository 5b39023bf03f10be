"""The periodic tasks of a node and their intervals. Layer 5."""

from __future__ import annotations

from typing import Final

from raftkafka.adapters.raft.consensus import RaftConsensus
from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.groups.coordinator import GroupCoordinator
from raftkafka.broker.logs.cleaner import LogCleaner
from raftkafka.broker.logs.housekeeping import Duty, Housekeeping
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.replication.isr import IsrProposer
from raftkafka.broker.shares.shares import TIDY_INTERVAL_S, Shares
from raftkafka.broker.transactions.coordinator import TransactionCoordinator
from raftkafka.broker.turns import in_slices
from raftkafka.model.settings.values import FlushPolicy
from raftkafka.node.parts.given import Given

RECOVERY_CHECKPOINT_INTERVAL_S: Final = 60.0
LOG_START_CHECKPOINT_INTERVAL_S: Final = 60.0
RAFT_DISK_CHECK_INTERVAL_S: Final = 5.0


def build_housekeeping(
    given: Given,
    *,
    consensus: RaftConsensus,
    log_dirs: LogDirs,
    isr: IsrProposer,
    replicas: ReplicaTable,
    live: LiveSettings,
    groups: GroupCoordinator,
    shares: Shares,
    transactions: TransactionCoordinator,
) -> Housekeeping:
    settings = given.settings
    cleaner = LogCleaner(logs=log_dirs, settings=lambda: live.log, clock=given.clock)

    async def sweep_isr() -> None:
        await in_slices(isr.sweep, replicas)

    duties = [
        Duty(
            name="high watermark checkpoint",
            interval_s=settings.replica.high_watermark_checkpoint_interval_ms / 1000,
            work=log_dirs.checkpoint_watermarks,
        ),
        Duty(
            name="recovery point checkpoint",
            interval_s=RECOVERY_CHECKPOINT_INTERVAL_S,
            work=log_dirs.checkpoint_recovery_points,
        ),
        Duty(
            name="log start checkpoint",
            interval_s=LOG_START_CHECKPOINT_INTERVAL_S,
            work=log_dirs.checkpoint_log_starts,
        ),
        Duty(
            name="retention",
            interval_s=settings.log.retention_check_interval_ms / 1000,
            work=log_dirs.delete_old_segments,
        ),
        Duty(
            name="producer id expiration",
            interval_s=settings.log.producer_id_expiration_check_interval_ms / 1000,
            work=log_dirs.expire_producers,
        ),
        Duty(name="compaction", interval_s=settings.log.cleaner_backoff_ms / 1000, work=cleaner.clean_all),
        Duty(name="ISR", interval_s=settings.replica.lag_time_max_ms / 2000, work=sweep_isr),
        Duty(name="Raft's directory", interval_s=RAFT_DISK_CHECK_INTERVAL_S, work=consensus.check_disk),
        Duty(
            name="expiry of committed offsets",
            interval_s=settings.groups.offsets_retention_check_interval_ms / 1000,
            work=groups.expire_offsets,
        ),
        Duty(name="upkeep of share groups", interval_s=TIDY_INTERVAL_S, work=shares.tidy),
        Duty(
            name="expiry of transactional ids",
            interval_s=settings.transactions.abort_interval_ms / 1000,
            work=transactions.sweep,
        ),
    ]
    if settings.log.flush_policy is FlushPolicy.INTERVAL:
        interval_s = settings.log.flush_interval_ms / 1000
        duties.append(Duty(name="flush", interval_s=interval_s, work=log_dirs.flush_all))
    return Housekeeping(duties)
