"""Decides when a connection may append Produce frames without the dispatch (ADR 43).

Layer 3. Invariant (I2): nothing is granted in advance. The shortcut asks for the lease and the quotas in each step, and
for the rights in each frame. So a write that the dispatch would hold, refuse or throttle always goes to the dispatch.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final, Protocol

from raftkafka.broker.partitions.replicas import Targets
from raftkafka.broker.produce.commits import PendingProduces
from raftkafka.broker.requests.client_quotas import ClientQuotas
from raftkafka.broker.requests.services import Services
from raftkafka.model.api import name_of
from raftkafka.model.api.produce import Produce, ProducePartitionResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.rights import AclResourceType
from raftkafka.record.compression import Workspace

MayWrite = Callable[[RequestContext, int, str], bool]
"""Whether a client is known to have the right to write to a topic or a transactional id. It does not pause."""

FailedRows = tuple[ProducePartitionResponse, ...]
"""The rows of a frame that have failed after its append had begun."""

API: Final = name_of(Produce)
UNFOLDED_MAX_BYTES: Final = 1 << 20
"""A frame may decompress to so many bytes with lz4 and snappy, or a quarter with other codecs. That takes under 1 ms."""
_TOPIC: Final = AclResourceType.TOPIC


class WriteWatcher(Protocol):
    """Follows the writes that skip the dispatch. Only the nodes of a test cluster have one."""

    def needs_dispatch(self, context: RequestContext) -> bool:
        """Whether this connection's next Produce request must go to the dispatch."""
        ...

    def appended(self, context: RequestContext, frame: bytes) -> Callable[[FailedRows], None]:
        """Return the function to call when the frame is answered."""
        ...


class PlainWrites:
    """The broker as the Produce shortcut sees it. `may_write` is None without an authorizer."""

    def __init__(
        self,
        services: Services,
        *,
        quotas: ClientQuotas,
        may_write: MayWrite | None,
        watcher: WriteWatcher | None = None,
    ) -> None:
        self._store = services.store
        self.has_lease = services.has_lease
        self.has_started = services.has_started
        self.quotas = quotas
        self._may_write = may_write
        self.watcher = watcher
        self.now_ms = services.clock.now_ms
        self._targets = services.replicas.targets
        self._verifying = services.verifier.queued
        self.room = Workspace(UNFOLDED_MAX_BYTES).room
        self.waiting = PendingProduces(services.has_lease)

    def writable(self, context: RequestContext, key: str | bytes) -> Targets | None:
        """The local partitions of the topic with this name or id, if the client may write to it."""
        image = self._store.image
        topic_id: Any = image.topic_ids.get(key) if type(key) is str else key
        topic = image.topics.get(topic_id)
        if topic is None or (self._may_write is not None and not self._may_write(context, _TOPIC, topic.name)):
            return None
        if self.watcher is not None and self.watcher.needs_dispatch(context):
            return None
        return self._targets.get(topic_id)

    def may_continue(self, context: RequestContext, transactional_id: str) -> bool:
        """Whether the client may use this id, and its request would overtake none that waits for the coordinator."""
        return transactional_id not in self._verifying and (
            self._may_write is None or self._may_write(context, AclResourceType.TRANSACTIONAL_ID, transactional_id)
        )
