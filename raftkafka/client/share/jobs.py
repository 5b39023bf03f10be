"""Ties each lock to a handler: which record starts, waits, is given back or is overdue. Pure.

Invariants: at most `concurrency` handlers run beside the detached ones, and no two have the same record. A record that
has not started gets no verdict. Only a quick worker starts a record before the broker has confirmed the start, and only
one without a caution. A suspect starts when nothing runs but overdue handlers, and nothing else starts until its verdict
is settled. A serial record starts only within its lease, and gets no verdict while its handler runs.

A delivery counts from its announcement. So an attempt does not count if a prefetched record kills the process within
`ANNOUNCE_AFTER_S`, or before its coroutine first waits. It does count if the process dies between the announcement and
the call of the handler.
"""

from __future__ import annotations

from collections import deque
from math import inf
from typing import Final

from raftkafka.client.share.deadlines import Deadlines
from raftkafka.client.share.demand import Buffer, Supply, Wish
from raftkafka.client.share.finished import Finished
from raftkafka.client.share.job import Job
from raftkafka.client.share.lots import Lot
from raftkafka.client.share.prefetch import PREFETCH_S, Prefetch
from raftkafka.client.share.retries import Retries
from raftkafka.client.share.settings import ShareSettings
from raftkafka.model.api.share_fetch import AcknowledgeType, Caution, Failure

ANNOUNCE_AFTER_S: Final = 0.01
"""A quick worker announces only the records that run for this long, so that instant ones cost no request."""
CONFIRMED_WITHIN_S: Final = 0.5
"""How long a handler stays free for a record whose start the broker has not confirmed."""
SUSPECT_PATIENCE_S: Final = 2.0
"""A suspect that waits longer for the running handlers is offered to the other workers. The time doubles with each offer,
so that it finally outlasts the handlers if no worker is idle."""
_ACCEPT, _RELEASE, _RETURN = int(AcknowledgeType.ACCEPT), int(AcknowledgeType.RELEASE), int(AcknowledgeType.RETURN)


class Jobs[Runner]:
    """The `Demand` of one run. After each step, the caller acts on the `deadlines`, reads the group's rules if the run
    `needs_rules`, and lets `startable` runners call `take`. `running` may begin with handlers that have outlived an
    earlier run. Any thread may set `is_draining`.
    """

    reserves = True

    def __init__(self, buffer: Buffer, settings: ShareSettings, concurrency: int, running: dict[Job, Runner]) -> None:
        self.running = running
        self.deadlines = Deadlines(settings)
        self.retries = Retries(settings.redelivery_delay_ms / 1000, is_default=settings.has_default_delay)
        self.finished = Finished()
        self.needs_rules = False
        self.startable = 0
        self.is_draining = False
        self._buffer = buffer
        self._concurrency = self._places = concurrency
        """`_places` also has one for each detached handler."""
        # Two fetches: one is on its way while the handlers work on the other.
        self._prefetch = Prefetch(buffer, records_max=2 * settings.max_poll_records)
        self._announced: list[Job] = []
        self._confirmed: deque[Job] = deque()
        self._suspect: Job | None = None
        self._has_suspect_started = False
        self._patience_s = SUSPECT_PATIENCE_S
        self._offered: Lot | None = None
        """That of a suspect which was given back. A fetch before the broker has confirmed this would get it again."""
        self._unannounced_max = 0
        """A record starts without an announcement while fewer handlers run. It is 0 unless the worker is quick."""

    # For the runners

    def take(self, now: float, runner: Runner) -> Job | None:
        """The job that the runner must start at once."""
        running = self.running
        while self._confirmed and len(running) < self._places:
            job = self._confirmed.popleft()
            if job.lot.may_start(job.record.offset, now):
                job.began_at = job.held_since = now
                running[job] = runner
                self._has_suspect_started = job is self._suspect
                return job
            self._give_back(job)
        if len(running) < self._unannounced_max and (lot := self._buffer.next_lot(now)) and not lot.caution:
            running[job := Job(lot, lot.records[lot.taken], now)] = runner
            lot.taken += 1
            return job
        return None

    def finish(self, job: Job, kind: int, now: float, failure: Failure | None = None) -> None:
        """`kind` is the handler's verdict, or RETURN if the attempt does not count. A rejection has a `failure`."""
        del self.running[job]
        if job.is_detached:
            self._count_places()
            self._unannounced_max = 0
        self._prefetch.note(now - job.began_at)
        if job.owes and kind not in (_RELEASE, _RETURN) and not job.is_cancelled:
            job.is_released = False
            job.lot.finish(job.record, kind, failure)
        elif job.owes:
            job.send_release()
        elif job.is_released:
            # A handler that returns after its cancellation may have skipped its work.
            if kind not in (_RELEASE, _RETURN) and not job.is_cancelled:
                self.finished.remember(job.lot, job.record, failure)
        elif kind == _RETURN:
            job.lot.give_back([job.record])
        elif kind == _RELEASE:
            self._retry(job, now, failure)
        else:
            job.lot.finish(job.record, kind, failure)

    def _retry(self, job: Job, now: float, failure: Failure | None) -> None:
        lot, record = job.lot, job.record
        if failure is not None:
            lot.failures[record.offset] = failure
        if self.is_draining:
            lot.acknowledge(record.offset, _RELEASE)
            return
        self.needs_rules = True
        if not (self.retries.delay_s(lot, record.delivery_count) and lot.holds(record.offset, now)):
            lot.acknowledge(record.offset, _RELEASE)
            return
        if not job.is_announced:
            job.announce(now)  # the attempt counts even if the worker dies while the record waits
        self.retries.add(lot, record.offset, record.delivery_count, now)

    def accept_and_take(self, job: Job, now: float) -> bool:
        """The short path for instant records, at half the cost of `finish` and `take`: the job gets the next record of
        its lot. Returns False, and changes nothing, if that record may not start at once.
        """
        lot = job.lot
        if job.is_announced or self._confirmed or len(self.running) > self._unannounced_max:
            return False
        if lot.taken == len(lot.records) or now >= lot.locked_until or self.is_draining:
            return False
        self._prefetch.note(now - job.began_at)
        lot.finish(job.record, _ACCEPT)
        job.record = lot.records[lot.taken]
        job.began_at = job.held_since = now
        lot.taken += 1
        return True

    def drain(self) -> None:
        self.is_draining = True
        self._withdraw()

    @property
    def is_drained(self) -> bool:
        return self.is_draining and not any(map(self.deadlines.is_awaited, self.running))

    # For the machine

    def receive(self, lot: Lot, now: float) -> None:
        for job in self.running:
            if job.record.offset in lot.open and job.lot.key == lot.key:
                self._adopt(job, lot, now)
        self.finished.acknowledge_repeats(lot)
        if lot.caution is not Caution.ALONE:
            self._buffer.lots.append(lot)
            return
        has_room = len(self.running) < self._places or self._prefetch.records
        if lot.waiting and has_room and self._suspect is None:
            self._withdraw()
            self._suspect, self._has_suspect_started = Job(lot, lot.take(1)[0], now), False
        lot.trim()

    def _adopt(self, job: Job, lot: Lot, now: float) -> None:
        """The handler's outcome becomes that of the new delivery, and its hold time starts again."""
        offset = job.record.offset
        # After an unclean election, the offset may have another record.
        record = next((each for each in lot.records[lot.taken :] if each.offset == offset), None)
        if record is None or record[:-1] != job.record[:-1]:
            return
        lot.withdraw({offset})
        job.lot.open.discard(offset)
        job.lot, job.record, job.held_since, job.is_released = lot, record, now, False
        job.owes = False
        job.announce(now)
        if lot.caution is Caution.ALONE and self._suspect is None and not job.is_overdue:
            self._withdraw()
            self._suspect, self._has_suspect_started = job, True

    def step(self, now: float, supply: Supply) -> Wish:
        due = self._watch(now)
        if self.is_draining or supply.is_retreating:
            self._withdraw()
            self.retries.end(now)
            return Wish(withdraws=True, due=due)
        due = min(due, self.retries.step(now))
        self._confirm(now)
        is_isolating = self._suspect is not None and self._isolate(self._suspect, now, supply)
        if self._offered is not None and self._offered.is_settled:
            self._offered = None
        if is_isolating or self._offered is not None:
            self._buffer.give_back()
            self.startable = len(self._confirmed)
            if self._suspect is not None and (at := self._suspect.began_at + self._patience_s) > now:
                due = min(due, at)
            return Wish(withdraws=True, due=due)
        return self._fill(now, supply, due)

    def _watch(self, now: float) -> float:
        """Announce the running jobs that last, release the overdue ones, and estimate the prefetch."""
        due = self.deadlines.watch(self.running, self.retries.rules, now, is_draining=self.is_draining)
        self.needs_rules |= self.deadlines.needs_rules
        self._count_places()
        slow_at, slow = inf, 0
        for job in self.running:
            if (at := job.began_at + PREFETCH_S) <= now:
                slow += 1
            elif at < slow_at:
                slow_at = at
        unannounced = [job for job in self.running if not job.is_announced]
        if (at := min([job.began_at for job in unannounced], default=inf) + ANNOUNCE_AFTER_S) > now:
            due = min(due, at)
        else:
            for job in unannounced:  # the younger ones share the request
                job.announce(now)
        self._prefetch.estimate(self._places - slow)
        return min(due, slow_at) if self._prefetch.records else due

    def _count_places(self) -> None:
        self._places = self._concurrency + sum([job.is_detached for job in self.running])

    def _confirm(self, now: float) -> None:
        announced, self._announced = self._announced, []
        for job in announced:
            lot, offset = job.lot, job.record.offset
            is_confirmed = lot.started.get(offset)
            if is_confirmed is None and lot.holds(offset, now):
                self._announced.append(job)
            elif is_confirmed and len(self.running) + len(self._confirmed) < self._places:
                self._confirmed.append(job)
            else:
                self._give_back(job)

    def _isolate(self, suspect: Job, now: float, supply: Supply) -> bool:
        """Take the suspect a step further. Returns False once the worker may go on with other records."""
        if self._has_suspect_started:
            if (suspect.is_released or suspect not in self.running) and suspect.lot.is_settled:
                self._suspect = None
        elif not suspect.is_announced:
            is_alone = all(job.is_overdue for job in self.running)
            if not suspect.lot.holds(suspect.record.offset, now) or (is_alone and len(self.running) >= self._places):
                self._give_back(suspect)
            elif is_alone and supply.is_settled():
                suspect.announce(now)
                self._announced.append(suspect)
                self._patience_s = SUSPECT_PATIENCE_S
            elif not is_alone and now >= suspect.began_at + self._patience_s:
                self._give_back(suspect)
                self._offered, self._patience_s = suspect.lot, 2 * self._patience_s
        return self._suspect is not None

    def _fill(self, now: float, supply: Supply, due: float) -> Wish:
        """Find a record for each free handler."""
        buffer, ahead = self._buffer, self._prefetch.records
        awaited = [at for job in self._announced if (at := job.began_at + CONFIRMED_WITHIN_S) > now]
        free = max(0, self._places - len(self.running) - len(self._confirmed) - len(awaited))
        while free and (lot := buffer.next_lot(now)) and (lot.caution or not ahead):
            for record in lot.take(free):
                free -= 1
                (job := Job(lot, record, now)).announce(now)
                if lot.is_reserved:
                    self._announced.append(job)
                    awaited.append(now + CONFIRMED_WITHIN_S)
                else:
                    self._confirmed.append(job)
        due = min(due, self._prefetch.trim(now, free, supply.asked), *awaited[:1])
        waiting = buffer.waiting
        self._unannounced_max = self._places - len(awaited) if ahead else 0
        self.startable = len(self._confirmed) + min(free, waiting)
        wanted = 0 if self.retries.is_full else max(0, free + ahead - waiting)
        return Wish(records=wanted, least=max(1, ahead // 2), lingers=ahead > 0 and not awaited, due=due)

    def _withdraw(self) -> None:
        """Give back every record that has not started."""
        for job in (*self._announced, *self._confirmed):
            self._give_back(job)
        if self._suspect is not None and not self._has_suspect_started:
            self._give_back(self._suspect)
        self._announced.clear()
        self._confirmed.clear()
        self._buffer.give_back()
        self.startable = self._unannounced_max = 0

    def _give_back(self, job: Job) -> None:
        job.lot.give_back([job.record])
        if job is self._suspect:
            self._suspect = None
