"""Answers the checks' questions about the jobs and workers of a history."""

from __future__ import annotations

from collections import defaultdict
from math import inf
from typing import Final, NamedTuple

from raftkafka.model.api.share_fetch import AcknowledgeType, Caution
from raftkafka.model.errors import ErrorCode
from tests.simulation.jobs.history import Attempt, Job, JobHistory, Life, Place
from tests.simulation.jobs.periods import Period, without
from tests.simulation.shares.evidence import Ending, Evidence
from tests.simulation.shares.history import Delivered

A = AcknowledgeType
DISCOVERY_S: Final = 0.6
"""A worker learns of a new partition from its next heartbeat."""


class Holding(NamedTuple):
    """A delivery, and what its worker did with it. It lasts `until` the worker sends its `verdict`, gets the record
    again, or ends. `has_run`: a handler of the worker has had the record in this time.
    """

    life: Life
    delivery: Delivered
    until: float
    verdict: AcknowledgeType | None
    is_confirmed: bool
    is_announced: bool
    has_run: bool

    @property
    def is_suspect(self) -> bool:
        return self.delivery.caution is Caution.ALONE


class JobEvidence:
    def __init__(self, history: JobHistory) -> None:
        shares = history.shares
        self.history = history
        self.rules = shares.rules
        self.partitions = {each: Evidence(shares, each) for each in sorted(shares.logs)}
        self.jobs = {
            Place(partition, offset): Job.decode(record.value or b"")
            for partition, of in self.partitions.items()
            for offset, record in enumerate(of.log)
        }
        self.attempts: dict[Place, list[Attempt]] = defaultdict(list)
        for attempt in history.attempts:
            self.attempts[attempt.place].append(attempt)
        self.endings: dict[Place, Ending] = {}
        """The first of each job."""
        for partition, of in self.partitions.items():
            for ending in of.endings():
                self.endings.setdefault(Place(partition, ending.offset), ending)
        self._lives = {each.name: each for each in history.lives}
        self.holdings = {place: self._holdings(place) for place in self.jobs}

    def _holdings(self, place: Place) -> list[Holding]:
        of, found = self.partitions[place.partition], []
        deliveries = of.deliveries.get(place.offset, [])
        for index, delivery in enumerate(deliveries):
            life, since = self._lives[delivery.call.session.member], delivery.call.at
            again = [each.call.at for each in deliveries[index + 1 :] if each.call.session.member == life.name]
            until, verdict, is_confirmed, is_announced = min([life.ended_at, *again]), None, False, False
            for ack in of.acks_of.get(place.offset, ()):
                kind = ack.types[place.offset]
                if ack.call.session.member == life.name and since <= ack.call.sent_at <= until and kind is not A.RENEW:
                    if kind is not A.START:
                        until, verdict, is_confirmed = ack.call.sent_at, kind, ack.code is ErrorCode.NONE
                        break
                    is_announced = True
            own = [each for each in self.attempts[place] if each.life is life]
            has_run = any(each.began_at <= until and since <= each.ended_at for each in own)
            found.append(Holding(life, delivery, until, verdict, is_confirmed, is_announced, has_run))
        return found

    def is_of_a_suspect(self, attempt: Attempt) -> bool:
        """Whether the handler was called for a delivery that must run alone."""
        own = [each for each in self.holdings[attempt.place] if each.life is attempt.life]
        return [each for each in own if each.delivery.call.at <= attempt.began_at][-1].is_suspect

    def waits(self, place: Place) -> list[Period]:
        """The times at which the job could have been started, whether it was at the broker or in a worker."""
        of, ending = self.partitions[place.partition], self.endings.get(place)
        since = max(of.log[place.offset].at, self.history.shares.created_at.get(place.partition, 0.0) + DISCOVERY_S)
        deleted = [each for each in self.history.shares.deletions if each.partition == place.partition]
        until = min([inf if ending is None else ending.at, *[at for at, _, end in deleted if place.offset < end]])
        excuses = [(each.began_at, each.ended_at + self._delay_s(each.number)) for each in self.attempts[place]]
        for each in self.holdings[place]:
            if each.is_suspect:
                excuses.append((each.delivery.call.at, each.until))
            if each.is_announced:
                excuses.append((each.until, each.until + self._delay_s(each.delivery.number)))
        return without((since, until), excuses)

    def _delay_s(self, number: int) -> float:
        """The back-off after this delivery, and the pause of a record that has crashed again."""
        rules = self.rules
        return min(rules.backoff_s * 2 ** (number - 1), rules.backoff_max_s) + rules.lock_s / 10

    def has_a_free_handler(self, life: Life) -> list[Period]:
        """The times at which the worker could have started a job. Each start ends such a period."""
        own = [each for each in self.history.attempts if each.life is life]
        excuses = []
        for index, attempt in enumerate(own):
            running = [attempt, *[each for each in own[:index] if each.ended_at > attempt.began_at]]
            is_full = len(running) >= life.concurrency
            excuses.append((attempt.began_at, min(each.ended_at for each in running) if is_full else attempt.began_at))
        for place, holdings in self.holdings.items():
            for each in [each for each in holdings if each.life is life and each.is_suspect]:
                since, ends = each.delivery.call.at, [one.ended_at for one in own if one.place == place]
                excuses.append((since, max([each.until, *ends]) if each.has_run else each.until))
        return without((life.began_at, life.drained_at), excuses)
