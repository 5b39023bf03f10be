"""How a handler rejects a record, and how the application learns of acknowledgements that failed."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from raftkafka.client.types import TopicPartition
from raftkafka.model.errors import ApiError


class RejectRecord(Exception):  # noqa: N818 - a verdict, not a failure of the client
    """Raised by a handler for a record that must not be delivered again. The record gets a dead letter if the group
    has a topic for them.
    """


class AcknowledgementFailure(NamedTuple):
    """The broker has not confirmed the acknowledgements of these offsets, so their records may be delivered again."""

    topic_partition: TopicPartition
    offsets: tuple[int, ...]
    error: ApiError

    def __str__(self) -> str:
        first, count = self.offsets[0], len(self.offsets)
        which = f"offset {first}" if count == 1 else f"{count} offsets from {first} on"
        return f"{self.topic_partition}, {which}: {self.error.message or self.error.code.name}"


class AcknowledgementFailedError(ApiError):
    """Raised by `ShareConsumer.commit`. `code` is that of the first of the `failures`.

    The consumer can continue, but the records of those acknowledgements may be delivered again.
    """

    def __init__(self, failures: Sequence[AcknowledgementFailure]) -> None:
        more = f", and {len(failures) - 1} more failures" if len(failures) > 1 else ""
        super().__init__(failures[0].error.code, f"an acknowledgement failed: {failures[0]}{more}")
        self.failures = tuple(failures)
