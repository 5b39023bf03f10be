"""Decides what happens to a handler that runs for longer than its hold time. Pure.

The worker cannot tell a long job from a hung one. By default it cancels the handler in all attempts but the last, so
that the first gets done and the second holds up a place only for a bounded time. A serial job is also cancelled
at the end of its lease, whatever the settings say (S11).
"""

from __future__ import annotations

from collections.abc import Collection
from math import inf
from typing import Final

from raftkafka.client.share.job import DETACHED_MAX, HOLDS_MAX, Job
from raftkafka.client.share.rules import GroupRules
from raftkafka.client.share.settings import ShareSettings
from raftkafka.model.api.share_fetch import Failure

LAPSED: Final = Failure(type="TimeoutError", text="the lock of a serial job could not be renewed in time")


class Deadlines:
    """The caller clears `overdue`, `lapsed` and `detached`, which have the jobs that have just become so. `needs_rules`: a job
    has used up half of its hold time.
    """

    def __init__(self, settings: ShareSettings) -> None:
        self.overdue: list[Job] = []
        self.lapsed: list[Job] = []
        self.detached: list[Job] = []
        self.needs_rules = False
        self._max_hold_s = settings.max_hold_ms / 1000
        self._spares = settings.cancel_overdue != "always"
        self._cancels = settings.cancel_overdue != "never"

    def hold_s(self, job: Job) -> float:
        return max(self._max_hold_s, job.lot.lock_s)

    def is_awaited(self, job: Job) -> bool:
        """Whether a drain waits for this handler."""
        return not job.is_released or not (self._cancels or job.is_cancelled)

    def watch(self, running: Collection[Job], rules: GroupRules, now: float, *, is_draining: bool) -> float:
        """Returns the time of the next call."""
        due, self.needs_rules = inf, False
        for job in running:
            if job.lot.leases and not job.is_cancelled:
                due = min(due, self._watch_lease(job, now))
            hold_s = self.hold_s(job)
            if not job.is_overdue and now < (at := job.held_since + hold_s / 2):
                due = min(due, at)
                continue
            if not (job.is_released and job.is_overdue):
                self.needs_rules = self._spares
                due = min(due, self._expire(job, rules, now, is_draining=is_draining and self._cancels))
            if job.is_overdue and self._cancels and not job.is_detached:
                if now < (at := job.began_at + hold_s * HOLDS_MAX):
                    due = min(due, at)
                elif sum([each.is_detached for each in running]) < DETACHED_MAX:
                    job.is_detached = True
                    self.detached.append(job)
        return due

    def _watch_lease(self, job: Job, now: float) -> float:
        if now < (at := job.lot.leases.get(job.record.offset, inf)):
            return at
        job.is_overdue = job.is_cancelled = True
        job.release(LAPSED)
        self.lapsed.append(job)
        return inf

    def _expire(self, job: Job, rules: GroupRules, now: float, *, is_draining: bool) -> float:
        is_last = self._spares and rules.may_be_last(job.record.delivery_count)
        is_spared = is_last and not is_draining
        if now < (at := job.held_since + self.hold_s(job) * (HOLDS_MAX if is_spared else 1)):
            return at
        job.is_overdue = True
        job.is_cancelled |= self._cancels and not is_spared
        failure = Failure(type="TimeoutError", text=f"the handler has run for more than {self.hold_s(job):g} s")
        # A drain must end in time, so it leaves the last attempt to another worker.
        job.release(failure, counts=not (is_last and is_draining))
        self.overdue.append(job)
        return inf
