"""The header that marks the copy of a job that has raised `RetryLater`. Pure.

Its value is `ATTEMPTS TOPIC GROUP`. Invariant: the header counts only in the topic that it names. A job may pass its
headers on to another topic, whose groups must neither skip that record nor inherit the attempts.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

RETRY_HEADER: Final = "retry-for"
ATTEMPTS_MAX: Final = 100_000
_DIGITS_MAX: Final = len(str(ATTEMPTS_MAX))


class RetryMark(NamedTuple):
    """The copy in `topic` is meant for `group` alone, which has made `attempts` at the job so far."""

    attempts: int
    topic: str
    group: str

    def header(self) -> tuple[str, bytes]:
        return RETRY_HEADER, f"{self.attempts} {self.topic} {self.group}".encode()


def retry_mark(topic: str, headers: Sequence[tuple[str, bytes | None]]) -> RetryMark | None:
    """The mark of a record in `topic`; None if it has no valid one."""
    for name, content in headers:
        if name == RETRY_HEADER and content is not None:
            attempts, _, rest = content.partition(b" ")
            marked_topic, _, group = rest.decode(errors="replace").partition(" ")
            if marked_topic == topic and group and attempts.isdigit() and len(attempts) <= _DIGITS_MAX:
                return RetryMark(int(attempts), topic, group)
    return None
