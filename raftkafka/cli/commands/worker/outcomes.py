"""How a job's outcome travels from its process to the worker.

Messages are CBOR arrays. An exception cannot travel, so the worker gets its description, and raises a stand-in with the same name.
"""

from __future__ import annotations

import struct
from traceback import format_exception
from typing import Any, Final, NamedTuple

import cbor2

from raftkafka.client.producer.due_times import delay_ms
from raftkafka.client.retry_later import RetryLater, verdict_in
from raftkafka.client.share.errors import RejectRecord
from raftkafka.client.share.failure_log import ERROR_MAX_CHARS
from raftkafka.client.share.verdicts import failure_of
from raftkafka.client.types import ShareRecord
from raftkafka.model.encoding.kafka_types import fitted

LENGTH: Final = struct.Struct("!Q")


def framed(message: ShareRecord | Outcome) -> bytes:
    encoded = cbor2.dumps(message)
    return LENGTH.pack(len(encoded)) + encoded


def record_in(message: bytes) -> ShareRecord:
    record = ShareRecord(*cbor2.loads(message))
    return record._replace(headers=tuple([(name, content) for name, content in record.headers]))


def outcome_in(message: bytes) -> Outcome:
    raised, peak_bytes = cbor2.loads(message)
    return Outcome(_raised_in(raised), peak_bytes)


def _raised_in(fields: list[Any] | None) -> Raised | None:
    return None if fields is None else Raised(*fields)._replace(cause=_raised_in(fields[-1]))


class Raised(NamedTuple):
    """`retry` has the arguments of a `RetryLater`, whose `cause` names the error that has led to it."""

    type: str
    text: str
    trace: str
    is_rejection: bool = False
    retry: tuple[float, int, str | None] | None = None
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
    retry = delay_ms(error.delay) / 1000, error.attempts, error.topic
    return _plain(error)._replace(retry=retry, cause=None if cause is None else _plain(cause))


def _plain(error: BaseException) -> Raised:
    failure = failure_of(error)
    return Raised(failure.type, failure.text, fitted("".join(format_exception(error)).rstrip(), ERROR_MAX_CHARS))
