"""Enforces client quotas: the bytes per second that a user or client id may produce and fetch here (KIP-13, KIP-219).

As in Kafka, a rate is measured over `quota.window.num` windows of `quota.window.size.seconds`. A client that
exceeds its quota still gets its response, with a throttle time, and its connection stops reading for that long
(`RequestContext.throttled_s`). The cost is one check per request, or none if the cluster has no quotas. A throttled
fetch returns its records, whereas Kafka discards them; the long-term rate is the same.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, Final, NamedTuple

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import Outcome, mapped
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image, QuotaEntity
from raftkafka.metadata.quotas import CONSUMER_BYTE_RATE, PRODUCER_BYTE_RATE, REQUEST_PERCENTAGE, QuotaOf, quota_of
from raftkafka.model.api.share_fetch import ShareFetch, ShareFetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.slices import with_own_time
from raftkafka.model.users import spellings_of
from raftkafka.ports.probe import Probe

CLIENTS_MAX: Final = 10_000
"""Maximum number of tracked rates; the least recently used is evicted. Clients choose their ids, so this needs a bound."""

THROTTLE_MAX_S: Final = 600.0
"""Limits how long one request can throttle its connection. A raised quota ends the wait at once."""


class ByteRate:
    """Bytes in the last windows. Kafka's `SampledStat` and `Rate` in one, in O(1)."""

    __slots__ = ("_samples", "_total", "num", "size_s")

    def __init__(self, *, num: int, size_s: float) -> None:
        self.num = num
        self.size_s = size_s
        self._samples: deque[tuple[float, float]] = deque()
        self._total = 0.0

    def record(self, count: float, now: float) -> None:
        """Record `count` bytes, or seconds of work."""
        samples = self._samples
        self._total += count
        if samples and now - samples[-1][0] < self.size_s:
            began, before = samples[-1]
            samples[-1] = (began, before + count)
        else:
            samples.append((now, count))

    def excess_s(self, rate: float, now: float) -> float:
        """Idle seconds needed to get back within `rate`; 0 if it is not exceeded."""
        samples = self._samples
        while samples and now - samples[0][0] >= self.num * self.size_s:
            self._total -= samples.popleft()[1]
        if not samples:
            return 0.0
        # A new client is treated as previously idle, so it may start with a burst.
        elapsed_s = now - samples[0][0]
        missing = self.num - 1 - int(elapsed_s / self.size_s)
        window_s = elapsed_s + max(0, missing) * self.size_s
        return max(0.0, self._total / rate - window_s)


class _Limits(NamedTuple):
    produce: QuotaOf | None
    consume: QuotaOf | None
    request: QuotaOf | None


_KEYS: Final = PRODUCER_BYTE_RATE, CONSUMER_BYTE_RATE, REQUEST_PERCENTAGE
"""In the order of `_Limits`."""
_UNLIMITED: Final = _Limits(*[None for _ in _KEYS])


class ClientQuotas:
    """`active` is False while there are no quotas; callers can then skip all other methods."""

    def __init__(
        self,
        *,
        store: MetadataStore,
        probe: Probe,
        now: Callable[[], float],
        window_num: int,
        window_size_s: float,
        spent_s: Callable[[], float] | None = None,
    ) -> None:
        self.spent_s = spent_s or now
        self._probe = probe
        self._now = now
        self._num = window_num
        self._size_s = window_size_s
        self._quotas = store.image.client_quotas
        self._limits: dict[tuple[tuple[str, ...], str], _Limits] = {}
        self._rates: dict[tuple[str, QuotaEntity], ByteRate] = {}
        self.active = bool(self._quotas)
        store.subscribe(self._on_change)

    def _on_change(self, image: Image, changes: Changes) -> None:
        if changes.client_quotas:
            self._quotas = image.client_quotas
            self._limits.clear()
            self.active = bool(self._quotas)
            if not self.active:
                self._rates.clear()

    def limits(self, context: RequestContext) -> _Limits:
        """The limits of this connection's client, cached until a quota changes."""
        if context.is_operator:
            return _UNLIMITED
        client = (spellings_of(context.principal), context.client_id)
        limits = self._limits.get(client)
        if limits is None:
            if len(self._limits) >= CLIENTS_MAX:
                self._limits.clear()
            quotas = [quota_of(self._quotas, key, context.principal, context.client_id) for key in _KEYS]
            limits = self._limits[client] = _Limits(*quotas)
        return limits

    # Produce

    def on_produce(self, context: RequestContext, size_bytes: int) -> int:
        """Count the request's bytes before it is handled, and return the throttle time in milliseconds."""
        quota = self.limits(context).produce
        if quota is None:
            return 0
        return self._count(context, PRODUCER_BYTE_RATE, quota, size_bytes)

    # Time

    def timed[Given, T](self, context: RequestContext, work: Callable[[Given], T], given: Given) -> tuple[T, int]:
        """Run `work`, and charge the client for the event loop time. Also returns the throttle time in milliseconds."""
        quota = self.limits(context).request
        if quota is None:
            return work(given), 0
        outcome, spent_s = with_own_time(partial(work, given), self.spent_s)
        return outcome, self._count(context, REQUEST_PERCENTAGE, QuotaOf(quota.rate / 100, quota.shares), spent_s)

    # Fetch and ShareFetch

    def fetch_max_bytes(self, context: RequestContext, max_bytes: int) -> int:
        """The limit of a response, lowered to the bytes that the quota allows across all windows."""
        quota = self.limits(context).consume
        return (
            max_bytes
            if quota is None
            else min(max_bytes, max(1, int(quota.rate * max(1, self._num - 1) * self._size_s)))
        )

    def on_fetch(self, context: RequestContext, size_bytes: int) -> int:
        """Count the records of a response, and return the throttle time in milliseconds."""
        quota = self.limits(context).consume
        return 0 if quota is None or not size_bytes else self._count(context, CONSUMER_BYTE_RATE, quota, size_bytes)

    def bounded(self, context: RequestContext, request: ShareFetch) -> ShareFetch:
        most = self.fetch_max_bytes(context, request.max_bytes)
        return request if most == request.max_bytes else replace(request, max_bytes=most)

    def on_fetched(self, context: RequestContext, response: ShareFetchResponse) -> ShareFetchResponse:
        throttle_ms = self.on_fetch(context, sum([len(each.records) for each in response.partitions]))
        return replace(response, throttle_time_ms=throttle_ms) if throttle_ms else response

    def _count(self, context: RequestContext, key: str, quota: QuotaOf, count: float) -> int:
        now = self._now()
        rate = self._rate(key, quota.shares)
        rate.record(count, now)
        excess_s = min(rate.excess_s(quota.rate, now), THROTTLE_MAX_S)
        if excess_s <= 0:
            return 0
        context.throttled_s = max(context.throttled_s, excess_s)
        self._probe.throttled(key, excess_s)
        return max(1, round(excess_s * 1000))

    def _rate(self, key: str, shares: QuotaEntity) -> ByteRate:
        rates, name = self._rates, (key, shares)
        rate = rates.pop(name, None)
        if rate is None:
            if len(rates) >= CLIENTS_MAX:
                del rates[next(iter(rates))]
            rate = ByteRate(num=self._num, size_s=self._size_s)
        rates[name] = rate
        return rate


def with_throttle(outcome: Outcome, throttle_ms: int) -> Outcome:
    """Add the throttle time to a response, which may still be pending."""
    return mapped(outcome, lambda response: _told(response, throttle_ms))


def _told(response: Any, throttle_ms: int) -> Any:
    """Set the throttle time, unless the response has a longer one or no such field."""
    before = getattr(response, "throttle_time_ms", None)
    return response if before is None or before >= throttle_ms else replace(response, throttle_time_ms=throttle_ms)
