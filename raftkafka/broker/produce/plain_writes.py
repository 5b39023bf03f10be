"""Decides when a connection may append Produce frames without the dispatch (ADR 43).

Layer 3. Invariant (I2): nothing is granted in advance. The listener asks `is_open` before each call, and the call asks
`writable` for each topic, so a write that the dispatch would hold, refuse or throttle always goes to the dispatch.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Final, Protocol

from raftkafka.broker.produce.commits import PendingProduces
from raftkafka.broker.requests.client_quotas import ClientQuotas
from raftkafka.broker.requests.services import Services
from raftkafka.model.api import name_of
from raftkafka.model.api.produce import Produce, ProducePartitionResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.ports.probe import Probe

MayWrite = Callable[[RequestContext, str], bool]
"""Whether a client is known to have the right to write to a topic. It does not pause."""

FailedRows = tuple[ProducePartitionResponse, ...]
"""The rows of a frame that have failed after its append had begun."""

API: Final = name_of(Produce)


def count_answered(probe: Probe, frames: int, seconds: float) -> None:
    """Count frames that have succeeded at once, and have taken `seconds` together."""
    if frames:
        probe.kafka_request(API, frames)
        probe.request(API, ErrorCode.NONE, seconds / frames, frames)


class WriteWatcher(Protocol):
    """Follows the writes that skip the dispatch. Only the nodes of a test cluster have one."""

    def needs_dispatch(self, context: RequestContext) -> bool:
        """Whether this connection's next Produce request must go to the dispatch."""
        ...

    def appended(self, context: RequestContext, frame: bytes) -> Callable[[FailedRows], None]:
        """Return the function to call when the frame is answered."""
        ...


class PlainWrites:
    """`may_write` is None without an authorizer."""

    __slots__ = (
        "_has_lease",
        "_has_started",
        "_may_write",
        "_quotas",
        "_store",
        "now_ms",
        "partitions",
        "waiting",
        "watcher",
    )

    def __init__(
        self,
        services: Services,
        *,
        quotas: ClientQuotas,
        may_write: MayWrite | None,
        watcher: WriteWatcher | None = None,
    ) -> None:
        self._store = services.store
        self._has_lease = services.has_lease
        self._has_started = services.has_started
        self._quotas = quotas
        self._may_write = may_write
        self.watcher = watcher
        self.now_ms = services.clock.now_ms
        self.partitions = services.replicas.by_key
        self.waiting = PendingProduces(services.has_lease)

    def is_open(self) -> bool:
        return not self._quotas.active and self._has_lease() and self._has_started()

    def writable_by(self, context: RequestContext) -> Callable[[str | bytes], TopicId | None]:
        """A function that takes the name or the id of a topic, and returns the id if the client may write to it."""
        writable = self._existing if self._may_write is None else partial(self._permitted, self._may_write, context)
        if (watcher := self.watcher) is None:
            return writable
        return lambda key: None if watcher.needs_dispatch(context) else writable(key)

    def _existing(self, key: str | bytes) -> TopicId | None:
        image = self._store.image
        if isinstance(key, str):
            return image.topic_ids.get(key)
        topic = image.topics.get(key)  # type: ignore[call-overload]
        return None if topic is None else TopicId(key)

    def _permitted(self, may_write: MayWrite, context: RequestContext, key: str | bytes) -> TopicId | None:
        topic_id = self._existing(key)
        return (
            topic_id if topic_id is not None and may_write(context, self._store.image.topics[topic_id].name) else None
        )
