"""Decides when the backup's retention may take effect. Runs for one term of a controller.

A dropped restore point cannot be brought back, and a setting or a clock may be wrong. So a step that drops many restore points
at once first waits, by the event loop's clock. The wait begins again with each controller.

Ages are measured by the event loop's clock too, so neither a wrong time nor slow rounds change them. Of the time before its
term, a controller counts only what the number of rounds confirms, and it reports the restore points that stay too long for that.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import ProblemKey
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.model.listing import counted
from raftkafka.storage.backup import kept_points
from raftkafka.storage.backup.names import PointId

PROBLEM: Final = ProblemKey(TaskKind.BACKUP_ROUNDS, "backup.retention.ms")
WAIT_MAX_S: Final = 6 * 3_600.0
"""The wait is the store's delete delay, up to this limit. So a cluster that restarts every day gets through it."""
OVERDUE_MAX_MS: Final = 6 * 3_600_000
"""A restore point is overdue a tenth of the retention after its time, or after this long. So a restart raises no problem."""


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
        self._written_by: dict[PointId, float] = {}
        """For each restore point, a time of the event loop's clock at which it is known to have existed."""

    def take_over(self, kept: Sequence[PointId], *, in_use: PointId | None) -> None:
        """`kept` is what the last controller has kept. If this one would drop some, its retention is shorter."""
        now = self._now()
        ages_ms = kept_points.confirmed_ages_ms(kept, interval_ms=self._interval_ms)
        self._written_by = {each: now - age_ms / 1000 for each, age_ms in ages_ms.items()}
        expired = kept_points.expired(kept, retention_ms=self._retention_ms, interval_ms=self._interval_ms)
        if expired - kept_points.indispensable(kept, in_use):
            self._held_until = self._now() + self._wait_s

    def ages_ms(self, points: Sequence[PointId]) -> dict[PointId, int]:
        """The least age of each of the backup's restore points. One that this controller has not met yet is new."""
        now = self._now()
        self._written_by = {each: self._written_by.get(each, now) for each in points}
        return {each: int(1000 * (now - written_by)) for each, written_by in self._written_by.items()}

    def retention_ms(self) -> int:
        """The retention for the next restore point. While a shorter one is held back, that is a problem of the round."""
        held_s = self._held_s()
        if held_s <= 0:
            return self._retention_ms
        _note(
            f"backup.retention.ms is shorter than the backup's history, so older restore points are dropped in "
            f"{int(held_s) // 60 + 1} min; if that is a mistake, raise it on every node"
        )
        return INT64_MAX

    def report_overdue(self, kept: Sequence[PointId], *, in_use: PointId | None) -> None:
        """Make it a problem of the round if the clock says that some of the restore points in `kept` should be gone.

        Call `ages_ms` first.
        """
        limit_ms = self._retention_ms + min(self._retention_ms // 10, OVERDUE_MAX_MS)
        needed = kept_points.indispensable(kept, in_use)
        overdue = [each for each in kept if kept[-1].time_ms - each.time_ms > limit_ms and each not in needed]
        if not overdue or self._held_s() > 0:
            return
        left_ms = self._retention_ms - int(1000 * (self._now() - self._written_by[overdue[-1]]))
        cause = (
            f"by the clock, backup.retention.ms is over for {counted(len(overdue), 'restore point')}, but the cluster "
            f"has not seen that time pass: it was down or slow, or the clock has jumped; they are dropped within "
            f"{max(0, left_ms) // 60_000 + 1} min; if deleted records must go sooner, lower backup.retention.ms"
        )
        _note(cause, grace_s=runner.GRACE_S)

    def _held_s(self) -> float:
        """How long a shorter retention is still held back, if that is above 0."""
        return 0.0 if self._held_until is None else self._held_until - self._now()

    def may_drop_all(self, *, age_ms: int) -> bool:
        """Whether a backup that is switched off has expired. `age_ms` is that of its newest restore point, by the clock."""
        if age_ms <= self._retention_ms:
            self._overdue_since = None
            return False
        if self._overdue_since is None:
            self._overdue_since = self._now()
        return self._now() >= self._overdue_since + self._wait_s


def _note(cause: str, *, grace_s: float = 0.0) -> None:
    """The problem ends with the first round that does not note it again."""
    job = runner.current_job()
    if job is not None:
        job.problems.note(PROBLEM, cause, grace_s=grace_s)
        runner.attach(job, PROBLEM)
