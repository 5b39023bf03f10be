"""How often a task's jobs are tried, and for how long. Pure."""

from __future__ import annotations

from random import Random
from typing import Final, NamedTuple

from raftkafka.client.producer.due_times import Delay, delay_ms
from raftkafka.client.retry_header import ATTEMPTS_MAX
from raftkafka.client.retry_later import RetryLater

RETRIES: Final = 4
BACKOFF_S: Final = 3.0
"""Like those of a worker's group. They apply if a task sets only one of the two."""
BACKOFF_MAX_S: Final = 3_600.0
"""A wait doubles up to this time, unless the first one is longer."""
SPAN_MAX_S: Final = 366 * 86_400


class Limits(NamedTuple):
    """Without `retries`, a failed job is left to its group."""

    retries: int | None = None
    backoff_s: float = BACKOFF_S
    timeout_s: float | None = None

    def retry(self, attempt: int, random: Random) -> RetryLater | None:
        """The wait is up to half shorter, so that the jobs which failed together do not return together."""
        if self.retries is None:
            return None
        wait_s = min(self.backoff_s * 2 ** min(attempt - 1, 64), max(self.backoff_s, BACKOFF_MAX_S))
        return RetryLater(wait_s * random.uniform(0.5, 1), attempts=self.retries + 1)


def limits_of(retries: int | None, backoff: Delay | None, timeout: Delay | None) -> Limits:
    """Of the arguments of `task`. Raises TypeError or ValueError."""
    if retries is None and backoff is not None:
        retries = RETRIES
    if retries is not None and (type(retries) is not int or not 0 <= retries < ATTEMPTS_MAX):
        raise ValueError(f"retries must be an int from 0 to {ATTEMPTS_MAX - 1}, not {retries!r}")
    return Limits(
        retries,
        BACKOFF_S if backoff is None else seconds_of("backoff", backoff, least_s=0),
        None if timeout is None else seconds_of("timeout", timeout),
    )


def seconds_of(name: str, span: Delay, *, least_s: float = 0.001) -> float:
    """Raises TypeError or ValueError, which name the argument."""
    try:
        seconds = delay_ms(span) / 1000
    except (TypeError, ValueError) as error:
        raise type(error)(f"{name} must be a timedelta or a finite number of seconds, not {span!r}") from None
    if not least_s <= seconds <= SPAN_MAX_S:
        raise ValueError(f"{name} must be from {least_s:g} s to a year, not {span}")
    return seconds
