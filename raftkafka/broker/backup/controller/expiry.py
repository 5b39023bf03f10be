"""Decides when the backup's retention may take effect. Layer 3, for one term of a controller.

A dropped restore point cannot be brought back, and a setting or a clock may be wrong. So a step that drops many restore points
at once first waits, by the event loop's clock. The wait begins again with each controller.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import ProblemKey
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.fields import INT64_MAX
from raftkafka.storage.backup import kept_points
from raftkafka.storage.backup.names import PointId

PROBLEM: Final = ProblemKey(TaskKind.BACKUP_ROUNDS, "backup.retention.ms")
WAIT_MAX_S: Final = 6 * 3_600.0
"""The wait is the store's delete delay, up to this limit. So a cluster that restarts every day gets through it."""


class Expiry:
    """The retention that applies at the moment."""

    def __init__(self, context: ControllerContext) -> None:
        settings = context.live.file.object_store
        self._now = asyncio.get_running_loop().time
        self._interval_ms = settings.backup_interval_ms
        # A mistyped retention must leave the restore points that an operator needs while correcting it.
        self._retention_ms = max(settings.backup_retention_ms, settings.delete_delay_ms)
        self._wait_s = min(settings.delete_delay_ms / 1000, WAIT_MAX_S)
        self._held_until: float | None = None
        self._overdue_since: float | None = None

    def take_over(self, kept: Sequence[PointId], *, in_use: PointId | None) -> None:
        """`kept` is what the last controller has kept. If this one would drop some, its retention is shorter."""
        expired = kept_points.expired(kept, retention_ms=self._retention_ms, interval_ms=self._interval_ms)
        if expired - kept_points.indispensable(kept, in_use):
            self._held_until = self._now() + self._wait_s

    def retention_ms(self) -> int:
        """The retention for the next restore point. While a shorter one is held back, that is a problem of the round."""
        if self._held_until is None or self._now() >= self._held_until:
            return self._retention_ms
        job = runner.current_job()
        if job is not None:
            minutes = int(self._held_until - self._now()) // 60 + 1
            cause = (
                f"backup.retention.ms is shorter than the backup's history, so older restore points are dropped in "
                f"{minutes} min; if that is a mistake, raise it on every node"
            )
            job.problems.note(PROBLEM, cause)
            runner.attach(job, PROBLEM)
        return INT64_MAX

    def may_drop_all(self, *, age_ms: int) -> bool:
        """Whether a backup that is switched off has expired. `age_ms` is that of its newest restore point, by the clock."""
        if age_ms <= self._retention_ms:
            self._overdue_since = None
            return False
        if self._overdue_since is None:
            self._overdue_since = self._now()
        return self._now() >= self._overdue_since + self._wait_s
