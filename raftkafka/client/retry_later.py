"""How a job asks to run again later, and the copy of its record that then waits. Layer 3, pure."""

from __future__ import annotations

from typing import Final

from raftkafka.client.producer.due_times import Delay, delay_ms, due_ms_of
from raftkafka.client.retry_header import ATTEMPTS_MAX, RETRY_HEADER, RetryMark
from raftkafka.client.share.errors import RejectRecord
from raftkafka.client.types import Headers, ShareRecord, WallClock

ATTEMPTS: Final = 10


class RetryLater(Exception):  # noqa: N818 - a verdict, not a failure of the client
    """Raised by a handler or a task that wants to run again after `delay`, a timedelta or a number of seconds.

    A copy of the record waits in a schedule, and holds no lock. If the job has had `attempts` attempts, at most 100,000,
    it is rejected instead. The copy goes to the group's retry topic, or to another `topic` that the worker reads.
    """

    def __init__(self, delay: Delay, *, attempts: int = ATTEMPTS, topic: str | None = None) -> None:
        due_ms_of(delay, None, WallClock().now_ms())  # a wrong delay fails in the job's own traceback
        if type(attempts) is not int:
            raise TypeError(f"attempts must be an int, not {type(attempts).__name__}")
        if not 1 <= attempts <= ATTEMPTS_MAX:
            raise ValueError(f"attempts is {attempts}, but it must be 1 to {ATTEMPTS_MAX}")
        super().__init__(delay)
        self.delay = delay
        self.attempts = attempts
        self.topic = topic


def verdict_in(error: BaseException) -> BaseException:
    """The `RetryLater` or `RejectRecord` that a TaskGroup has wrapped, if nothing else has failed. Otherwise `error`.

    A retry goes before a rejection, and the longest delay before shorter ones.
    """
    if not isinstance(error, BaseExceptionGroup):
        return error
    inner = [verdict_in(each) for each in error.exceptions]
    if not all(isinstance(each, RetryLater | RejectRecord) for each in inner):
        return error
    retries = [each for each in inner if isinstance(each, RetryLater)]
    return max(retries, key=lambda each: delay_ms(each.delay)) if retries else inner[0]


def check_attempts(record: ShareRecord, retry: RetryLater) -> None:
    """Raises RejectRecord if the job has no attempt left. Its text names the error that has led to the retry."""
    if record.attempt >= retry.attempts:
        cause = retry.__cause__ or retry.__context__
        why = "" if cause is None else f": {type(cause).__name__}: {cause}"
        raise RejectRecord(f"no retry is left after {record.attempt} attempts{why}") from retry


def headers_of_copy(record: ShareRecord, topic: str, group: str) -> Headers:
    """The headers of the copy that `group` will get in `topic`."""
    others = [each for each in record.headers if each[0] != RETRY_HEADER]
    return (*others, RetryMark(record.attempt, topic, group).header())
