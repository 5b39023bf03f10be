"""The periodic tasks of a node and their intervals."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.broker.jobs.housekeeping import Duty, Housekeeping
from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.cleaner import LogCleaner
from raftkafka.broker.membership.file_watch import LOOK_INTERVAL_S
from raftkafka.broker.replication.isr import IsrProposer
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.shares import backlogs, holds
from raftkafka.coordinators.shares.shares import TIDY_INTERVAL_S
from raftkafka.handlers.requests.services import Services
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.member import Member
from raftkafka.settings.values import FlushPolicy

RECOVERY_CHECKPOINT_INTERVAL_S: Final = 60.0
LOG_START_CHECKPOINT_INTERVAL_S: Final = 60.0
RAFT_DISK_CHECK_INTERVAL_S: Final = 5.0
PROBLEM_REVIEW_INTERVAL_S: Final = 5.0


def build_housekeeping(given: Given, member: Member, services: Services, isr: IsrProposer) -> Housekeeping:
    settings, log_dirs, consensus = given.settings, member.log_dirs, member.raft.consensus
    cleaner = LogCleaner(logs=log_dirs, settings=lambda: member.live.log, clock=given.clock)

    def once_served(work: Callable[[], Awaitable[None]]) -> Callable[[], Awaitable[None]]:
        """A checkpoint writes even if no log is open, and an earlier release may still need the directories."""

        async def guarded() -> None:
            if given.store.image.is_served:
                await work()

        return guarded

    async def sweep_isr() -> None:
        await in_slices(isr.sweep, services.replicas)

    # A starting node has the topic configs of its last snapshot, which may keep fewer records than the current ones.
    async def apply_retention() -> None:
        if services.is_current():
            await log_dirs.delete_old_segments()
            await cleaner.trim_mirrors()
            await delete_finished_records()

    async def delete_finished_records() -> None:
        """It comes last, so that no other log waits for a group's coordinator."""
        due = await in_slices(lambda: holds.due_on_disk(log_dirs.online_partitions(), given.clock.now_ms()))
        if due:
            async with services.shares.holds.lifted(due):
                await log_dirs.delete_old_segments()

    async def compact() -> None:
        if services.is_current():
            await cleaner.clean_all()

    async def review_problems() -> None:
        """A stall reaches the log even if no client asks for the node's problems."""
        node_problems().review()

    duties = [
        Duty(
            name=TaskKind.WATERMARK_CHECKPOINT,
            interval_s=settings.replica.high_watermark_checkpoint_interval_ms / 1000,
            work=once_served(log_dirs.checkpoint_watermarks),
        ),
        Duty(
            name=TaskKind.RECOVERY_CHECKPOINT,
            interval_s=RECOVERY_CHECKPOINT_INTERVAL_S,
            work=once_served(log_dirs.checkpoint_recovery_points),
        ),
        Duty(
            name=TaskKind.LOG_START_CHECKPOINT,
            interval_s=LOG_START_CHECKPOINT_INTERVAL_S,
            work=once_served(log_dirs.checkpoint_log_starts),
        ),
        Duty(
            name=TaskKind.RETENTION,
            interval_s=settings.log.retention_check_interval_ms / 1000,
            work=apply_retention,
        ),
        Duty(
            name=TaskKind.PRODUCER_EXPIRY,
            interval_s=settings.log.producer_id_expiration_check_interval_ms / 1000,
            work=log_dirs.expire_producers,
        ),
        Duty(name=TaskKind.COMPACTION, interval_s=settings.log.cleaner_backoff_ms / 1000, work=compact),
        Duty(name=TaskKind.ISR_SWEEP, interval_s=settings.replica.lag_time_max_ms / 2000, work=sweep_isr),
        Duty(name=TaskKind.RAFT_DIRECTORY, interval_s=RAFT_DISK_CHECK_INTERVAL_S, work=consensus.check_disk),
        Duty(
            name=TaskKind.OFFSET_EXPIRY,
            interval_s=settings.groups.offsets_retention_check_interval_ms / 1000,
            work=services.groups.expire_offsets,
        ),
        Duty(name=TaskKind.SHARE_UPKEEP, interval_s=TIDY_INTERVAL_S, work=services.shares.tidy),
        Duty(
            name=TaskKind.BACKLOGS,
            interval_s=backlogs.CHECK_INTERVAL_S,
            work=backlogs.Backlogs(log_dirs.online_partitions, services.shares.descriptions).check,
        ),
        Duty(
            name=TaskKind.TRANSACTION_EXPIRY,
            interval_s=settings.transactions.abort_interval_ms / 1000,
            work=services.transactions.sweep,
        ),
        Duty(name=TaskKind.PROBLEM_REVIEW, interval_s=PROBLEM_REVIEW_INTERVAL_S, work=review_problems),
    ]
    if settings.log.flush_policy is FlushPolicy.INTERVAL:
        interval_s = settings.log.flush_interval_ms / 1000
        duties.append(Duty(name=TaskKind.FLUSH, interval_s=interval_s, work=log_dirs.flush_all))
    if services.files is not None:
        duties.append(Duty(name=TaskKind.FILE_WATCH, interval_s=LOOK_INTERVAL_S, work=services.files.look))
    return Housekeeping(duties)
