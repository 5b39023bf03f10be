"""Refuses copied records that the retention of their new topic would delete at once.

A *copy* is a record that brings its own timestamp. Invariant: if the topic's configs are unknown, an old copy is refused too.
A file is checked before its first record is sent, and a pipe as far as `lookahead` holds it. A later refusal is a bad line.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections import Counter
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.producer.partitioner import partition_by_key
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.copied_records import KEPT_MIN_MS, expires_soon
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.escaping import shell_command
from raftkafka.model.risks import age_text

if TYPE_CHECKING:
    from raftkafka.cli.commands.produce.records import Draft
    from raftkafka.client.admin.admin import Admin

Configs = Mapping[str, str | None]

_RECORD_BYTES: Final = 10
"""About what a batch adds to each record."""
_CREATION_S: Final = 5.0
"""A topic that the producer has just created may take so long to reach every broker."""
_RETRY_S: Final = 0.05
_OR_ACCEPT: Final = "or give --accept-expiry"


class ExpiryError(RaftKafkaError):
    """A record would not stay in its topic."""


async def configs_of(admin: Admin, topic: str) -> Configs | None:
    """The topic's configs, or None if the user may not describe them. Raises ApiError."""
    resource = ConfigResource(ResourceType.TOPIC, topic)
    now = asyncio.get_running_loop().time
    deadline = now() + _CREATION_S
    while True:
        try:
            return {each.name: each.value for each in (await admin.describe_configs([resource]))[resource]}
        except ApiError as error:
            if error.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                return None
            if error.code is not ErrorCode.UNKNOWN_TOPIC_OR_PARTITION or now() >= deadline:
                raise
        await sleep(_RETRY_S)


class RetentionGuard:
    """Judges the records of one pass over an input, in their order. `configs` is from `configs_of`."""

    def __init__(self, topic: str, configs: Configs | None, *, partitions: int, now_ms: Callable[[], int]) -> None:
        self._topic = topic
        self._partitions = partitions
        self._now_ms = now_ms
        self._is_unknown = configs is None
        self._retention_ms = self._retention_bytes = -1
        if configs is not None and "delete" in (configs.get("cleanup.policy") or "delete"):
            self._retention_bytes = int(configs.get("retention.bytes") or -1)
            if configs.get("message.timestamp.type") != "LogAppendTime":
                self._retention_ms = int(configs.get("retention.ms") or -1)
        self._sizes: Counter[int] = Counter()
        """The bytes of each partition's copies since `_sizes_since_ms`."""
        self._spread_bytes = 0
        """The bytes of those that the producer spreads over all partitions."""
        self._sizes_since_ms = now_ms()

    @property
    def has_limits(self) -> bool:
        """Whether `admit` may refuse a record."""
        return self._is_unknown or max(self._retention_ms, self._retention_bytes) >= 0

    def admit(self, draft: Draft, partition: int | None) -> None:
        """Raise ExpiryError unless the record stays, and lets the earlier ones stay. None lets the producer place it."""
        if draft.timestamp_ms is None:
            return
        now_ms = self._now_ms()
        if draft.timestamp_ms >= 0:  # A record without a timestamp ages from its append.
            self._check_age(draft, now_ms - draft.timestamp_ms)
        if self._retention_bytes >= 0:
            self._check_size(draft, partition, now_ms)

    def _check_age(self, draft: Draft, age_ms: int) -> None:
        if self._is_unknown and age_ms > KEPT_MIN_MS:
            raise ExpiryError(
                f"line {draft.number} is {age_text(age_ms)} old, and you may not read the retention of topic "
                f"{self._topic}, which may delete it at once; get DESCRIBE_CONFIGS on the topic, {_OR_ACCEPT}"
            )
        if expires_soon(age_ms, self._retention_ms):
            raise ExpiryError(
                f"line {draft.number} is {age_text(age_ms)} old, so retention.ms={self._retention_ms} of topic "
                f"{self._topic} would soon delete it; {self._remedy('retention.ms')}"
            )

    def _check_size(self, draft: Draft, partition: int | None, now_ms: int) -> None:
        # A stream that runs for hours may push out its old records, as any producer does.
        if now_ms - self._sizes_since_ms > KEPT_MIN_MS:
            self._sizes, self._spread_bytes, self._sizes_since_ms = Counter(), 0, now_ms

        size_bytes = _RECORD_BYTES + len(draft.key or b"") + len(draft.value or b"")
        size_bytes += sum([len(name) + len(value or b"") for name, value in draft.headers])
        if partition is None and draft.key is not None:
            partition = partition_by_key(draft.key, self._partitions)
        if partition is None:
            self._spread_bytes += size_bytes
            own_bytes = 0
        else:
            self._sizes[partition] += size_bytes
            own_bytes = self._sizes[partition]
        if own_bytes + self._spread_bytes // self._partitions > self._retention_bytes:
            raise ExpiryError(
                f"line {draft.number} takes a partition of topic {self._topic} beyond retention.bytes="
                f"{self._retention_bytes}, which would delete the first copies; {self._remedy('retention.bytes')}"
            )

    def _remedy(self, config: str) -> str:
        return f"run `{shell_command('rk config set', f'{config}=-1', topic=self._topic)}` first, {_OR_ACCEPT}"
