"""Enforces the quota `controller_mutation_rate`: the partitions per second that a client may create or delete (KIP-599).

The controller keeps one token bucket for the clients that share a quota, so the quota holds for the whole cluster.
A topic of any size passes while the bucket has no debt. The buckets are in memory, and a new controller starts with full ones.

A client whose API version is too old for THROTTLING_QUOTA_EXCEEDED gets its change, and its connection is not read
until the debt is paid. A topic that is created automatically stays unknown until its client asks again without a debt.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image, QuotaEntity
from raftkafka.metadata.quotas import CONTROLLER_MUTATION_RATE, quota_of
from raftkafka.model.context import MeteredClient
from raftkafka.model.encoding.fields import INT32_MAX
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.probe import Probe

BUCKETS_MAX: Final = 10_000
"""Clients choose their ids, so the buckets need a limit. The least recently used one is evicted."""


@dataclass(slots=True)
class _Bucket:
    """One token pays for one partition. Negative `tokens` are a debt."""

    tokens: float
    refilled_at: float


class MutationQuota:
    """The buckets of one controller. A full bucket holds what its rate adds in `burst_s` seconds."""

    def __init__(self, *, burst_s: float, now: Callable[[], float], probe: Probe) -> None:
        self._burst_s = burst_s
        self._now = now
        self._probe = probe
        self._buckets: dict[QuotaEntity, _Bucket] = {}

    def clear(self) -> None:
        self._buckets.clear()

    def decide(self, decide: Callable[..., Decision], image: Image, request: Any, client: MeteredClient) -> Decision:
        """Call `decide` with a `charge` for the client's quota, and put the throttle time into the response."""
        quota = quota_of(image.client_quotas, CONTROLLER_MUTATION_RATE, client.user, client.client_id)
        if quota is None:
            return decide(image, request)

        bill = _Bill(partial(self._refilled, quota.shares, quota.rate), rate=quota.rate, is_strict=client.is_strict)
        decision = decide(image, request, charge=bill.charge)
        throttle_ms = bill.throttle_ms
        if not throttle_ms:
            return decision

        self._probe.throttled(CONTROLLER_MUTATION_RATE, throttle_ms / 1000)

        def respond(after: Image) -> Any:
            response: Any = decision.respond(after)
            return replace(response, throttle_time_ms=throttle_ms)

        return replace(decision, respond=respond)

    def _refilled(self, shares: QuotaEntity, rate: float) -> _Bucket:
        now, full = self._now(), rate * self._burst_s
        bucket = self._buckets.pop(shares, None)
        if bucket is None:
            if len(self._buckets) >= BUCKETS_MAX:
                del self._buckets[next(iter(self._buckets))]
            bucket = _Bucket(tokens=full, refilled_at=now)
        bucket.tokens = min(full, bucket.tokens + rate * (now - bucket.refilled_at))
        bucket.refilled_at = now
        self._buckets[shares] = bucket
        return bucket


class _Bill:
    """The charges of one request. `throttle_ms` is how long its client must wait until the debt is paid."""

    def __init__(self, refilled: Callable[[], _Bucket], *, rate: float, is_strict: bool) -> None:
        self.throttle_ms = 0
        self._refilled = refilled
        self._rate = rate
        self._is_strict = is_strict

    def charge(self, partitions: int) -> None:
        """Take the tokens for one topic. Raises ApiError if the quota is strict and the bucket already has a debt."""
        bucket = self._refilled()
        if self._is_strict and bucket.tokens < 0:
            self._throttle(bucket)
            raise ApiError(
                ErrorCode.THROTTLING_QUOTA_EXCEEDED,
                f"The throttling quota has been exceeded. {CONTROLLER_MUTATION_RATE} allows {self._rate:g} partitions "
                f"per second: try again in {math.ceil(self.throttle_ms / 1000)} s.",
            )
        bucket.tokens -= partitions
        if not self._is_strict and bucket.tokens < 0:
            self._throttle(bucket)

    def _throttle(self, bucket: _Bucket) -> None:
        # Round up, so that a client that waits this long is not refused again.
        self.throttle_ms = math.ceil(min(-bucket.tokens / self._rate * 1000, INT32_MAX))
