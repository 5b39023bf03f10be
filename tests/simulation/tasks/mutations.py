"""Deliberate bugs in retries, cancellations and cron."""

from __future__ import annotations

from contextlib import suppress
from math import inf
from types import SimpleNamespace
from typing import Any

from raftkafka.client.admin.redrive import Redrive
from raftkafka.client.jobs.settled import SettledLetters
from raftkafka.client.share.later import LaterRetries
from raftkafka.model.errors import RaftKafkaError
from raftkafka.tasks import ticker
from raftkafka.tasks.gate import Gate
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.tasks.scenario import SCENARIO


def accept_a_job_before_its_copy_is_stored() -> Bug:
    """`RetryLater` does not wait for the schedule, so a worker that is killed takes the job with it."""

    def make(original: Any) -> Any:
        async def started_producer(self: LaterRetries) -> Any:
            producer = await original(self)

            async def only_send(*given: Any, **named: Any) -> None:
                with suppress(RaftKafkaError):
                    producer.send(*given, **named).add_done_callback(lambda it: it.cancelled() or it.exception())

            return SimpleNamespace(send_and_wait=only_send)

        return started_producer

    return _replaced(LaterRetries, "_started_producer", make)


def pass_letters_without_sending_them() -> Bug:
    async def send(self: Redrive, flight: Any) -> None:
        """The redrive's progress still moves."""

    return _replaced(Redrive, "_send", lambda _: send)


def read_the_marks_only_once() -> Bug:
    def make(original: Any) -> Any:
        async def read(self: Gate, queue: Any) -> None:
            await original(self, queue)
            queue.fresh_until = inf

        return read

    return _replaced(Gate, "_read", make)


def redrive_a_discarded_job() -> Bug:
    async def others(self: SettledLetters, letters: Any) -> list[Any]:
        return list(letters)

    return _replaced(SettledLetters, "others", lambda _: others)


def forget_the_ticks_before_a_worker_started() -> Bug:
    def make(original: Any) -> Any:
        return lambda self, *given: max(original(self, *given), self._started)

    return _replaced(ticker.Ticker, "_after", make)


def give_each_ticker_its_own_transactional_id() -> Bug:
    """Tickers no longer fence each other."""

    def make(original: Any) -> Any:
        def producer(*, transactional_id: str, **settings: Any) -> Any:
            return original(transactional_id=f"{transactional_id}-{settings['random'].getrandbits(32)}", **settings)

        return producer

    return _replaced(ticker, "Producer", make)


HUNTS = Hunts(
    SCENARIO,
    Hunt(accept_a_job_before_its_copy_is_stored, "Q1"),
    Hunt(pass_letters_without_sending_them, "Q1"),
    Hunt(read_the_marks_only_once, "Q2"),
    Hunt(redrive_a_discarded_job, "Q2"),
    Hunt(forget_the_ticks_before_a_worker_started, "Q3"),
    Hunt(give_each_ticker_its_own_transactional_id, "Q3"),
)
