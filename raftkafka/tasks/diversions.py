"""What takes the place of the cluster in a test."""

from __future__ import annotations

from datetime import datetime
from typing import TYPE_CHECKING, Final, Protocol

if TYPE_CHECKING:
    from raftkafka.client.jobs.report import Report
    from raftkafka.client.jobs.states import Cancellation
    from raftkafka.client.producer.due_times import Delay
    from raftkafka.client.types import Headers, RecordMetadata


class Diversion(Protocol):
    def _add(
        self, topic: str, value: bytes, delay: Delay | None, at: datetime | None, headers: Headers, /
    ) -> RecordMetadata: ...

    def _store(self, topic: str, job_id: str, result: bytes, /) -> None: ...

    def _report(self, topic: str, job_id: str, /) -> Report | None: ...

    def _cancel(self, topic: str, job_id: str, /) -> Cancellation: ...


DIVERSIONS: Final[list[Diversion]] = []
"""The last one is in force. It is no context variable, because a test's web client may enqueue in another thread."""
