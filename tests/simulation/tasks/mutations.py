"""Deliberate bugs in retries, cancellations and cron."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from heapq import merge
from math import inf
from types import SimpleNamespace
from typing import Any

from raftkafka.client.admin.redrive import Redrive
from raftkafka.client.jobs.finding import Trail
from raftkafka.client.jobs.settled import SettledLetters
from raftkafka.client.share.later import LaterRetries
from raftkafka.model.errors import RaftKafkaError
from raftkafka.tasks import ticker
from raftkafka.tasks.cron import Cron
from raftkafka.tasks.gate import Gate
from tests.simulation.detection import Bug, Hunt, Hunts
from tests.simulation.mutations import _replaced
from tests.simulation.tasks.night import AUTUMN, CRONS, MINUTE_S, SPRING
from tests.simulation.tasks.scenario import SCENARIO

LINGER_S = 0.5


def accept_a_job_before_its_copy_is_stored() -> Bug:
    """`RetryLater` does not wait for its copy, which lingers. So a worker that is killed takes the job with it."""

    def make(original: Any) -> Any:
        async def started_producer(self: LaterRetries) -> Any:
            producer = await original(self)

            def send(*given: Any, **named: Any) -> None:
                with suppress(RaftKafkaError):
                    producer.send(*given, **named).add_done_callback(lambda it: it.cancelled() or it.exception())

            async def only_send(*given: Any, **named: Any) -> None:
                asyncio.get_running_loop().call_later(LINGER_S, partial(send, *given, **named))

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


@contextmanager
def redrive_a_discarded_job() -> Iterator[None]:
    """The job counts as unique, because any other has a mark on its id too, with which a worker skips it."""

    async def others(self: SettledLetters, letters: Any) -> list[Any]:
        return list(letters)

    with _replaced(SettledLetters, "others", lambda _: others), _replaced(Trail, "is_unique", lambda _: True):
        yield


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


def _with_ticks(change: Callable[[Iterator[int], int], Iterable[int]]) -> Bug:
    """`change` gets the right ticks of the task `nightly`, and the time that they follow."""

    def make(original: Any) -> Any:
        def ticks(self: Cron, *, after: int) -> Iterator[int]:
            right = original(self, after=after)
            return iter(change(right, after)) if str(self).startswith(CRONS["nightly"]) else right

        return ticks

    return _replaced(Cron, "ticks", make)


def skip_a_time_that_daylight_saving_skips() -> Bug:
    """A fixed time is due only if the clock shows it."""
    return _with_ticks(lambda right, _: (each for each in right if each != SPRING.nightly))


def repeat_a_time_that_daylight_saving_repeats() -> Bug:
    """A fixed time is due whenever the clock shows it."""
    again = AUTUMN.nightly + 60 * MINUTE_S
    return _with_ticks(lambda right, after: merge(right, [again] if again > after else []))


def accept_a_copy_without_moving_it_to_its_queue() -> Bug:
    async def requeue(self: LaterRetries, record: Any) -> None:
        """The retry of a job with a rate, or a redriven serial job, is gone."""

    return _replaced(LaterRetries, "requeue", lambda _: requeue)


HUNTS = Hunts(
    SCENARIO,
    Hunt(accept_a_job_before_its_copy_is_stored, "Q1"),
    Hunt(pass_letters_without_sending_them, "Q1"),
    Hunt(accept_a_copy_without_moving_it_to_its_queue, "Q1", seed_step=3),
    Hunt(read_the_marks_only_once, "Q2"),
    Hunt(redrive_a_discarded_job, "Q2"),
    Hunt(forget_the_ticks_before_a_worker_started, "Q3"),
    Hunt(give_each_ticker_its_own_transactional_id, "Q3"),
    Hunt(skip_a_time_that_daylight_saving_skips, "Q3"),
    Hunt(repeat_a_time_that_daylight_saving_repeats, "Q3"),
)
