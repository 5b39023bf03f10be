"""How a job's outcome travels from its process to the worker. Layer 5.

An exception may not survive pickling, so the worker gets its description, and raises a stand-in with the same name.
"""

from __future__ import annotations

import pickle
import struct
from traceback import format_exception
from typing import Final, NamedTuple

from raftkafka.client.producer.due_times import Delay
from raftkafka.client.retry_later import RetryLater, verdict_in
from raftkafka.client.share.errors import RejectRecord
from raftkafka.client.share.failure_log import ERROR_MAX_CHARS
from raftkafka.client.share.verdicts import failure_of

LENGTH: Final = struct.Struct("!Q")


def framed(message: object) -> bytes:
    """Both ends are processes of one worker, on a socket that no other has."""
    pickled = pickle.dumps(message)
    return LENGTH.pack(len(pickled)) + pickled


class Raised(NamedTuple):
    """`retry` has the arguments of a `RetryLater`, whose `cause` names the error that has led to it."""

    type: str
    text: str
    trace: str
    is_rejection: bool = False
    retry: tuple[Delay, int, str | None] | None = None
    cause: Raised | None = None

    def stand_in(self) -> Exception:
        error: Exception
        if self.retry is not None:
            error = RetryLater(self.retry[0], attempts=self.retry[1], topic=self.retry[2])
            error.__cause__ = None if self.cause is None else self.cause.stand_in()
        elif self.is_rejection:
            error = RejectRecord(self.text)
        else:
            error = type(self.type, (Exception,), {"__module__": "builtins"})(self.text)
        error.add_note(f"In the job's process:\n{self.trace}")
        return error


class Outcome(NamedTuple):
    """`peak_bytes` is the most memory that the process has used so far."""

    raised: Raised | None
    peak_bytes: int


def described(error: BaseException) -> Raised:
    error = verdict_in(error)
    if not isinstance(error, RetryLater):
        return _plain(error)._replace(is_rejection=isinstance(error, RejectRecord))
    cause = error.__cause__ or error.__context__
    retry = error.delay, error.attempts, error.topic
    return _plain(error)._replace(retry=retry, cause=None if cause is None else _plain(cause))


def _plain(error: BaseException) -> Raised:
    failure = failure_of(error)
    return Raised(failure.type, failure.text, "".join(format_exception(error))[:ERROR_MAX_CHARS].rstrip())
