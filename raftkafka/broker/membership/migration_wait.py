"""This node's part while its cluster's feature level is too low to serve (`controller/migration.py` has the exchange).

Meanwhile it votes in Raft, but opens no log, changes nothing and does not become ready. Beside running nodes of an
earlier release, that lasts until they are stopped, or until this node runs the earlier release again.

Invariant: the node counts for the migration only after its settings have passed `check` on the old metadata.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.image import Image
from raftkafka.model.api.broker_lifecycle import BrokerHeartbeat
from raftkafka.model.features import NO_ROLLING_UPGRADE
from raftkafka.model.ids import NO_BROKER_EPOCH, NodeId, RaftIndex

ASK_AGAIN_S: Final = 0.25
"""The pause between two registrations while the migration waits for other nodes."""


class MigrationWait:
    """`applied_index` is Raft's, which also counts entries without commands. `check` raises StartupError."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        channel: ControllerChannel,
        store: MetadataStore,
        applied_index: Callable[[], RaftIndex],
        check: Callable[[Image], None],
        timeout_s: float,
    ) -> None:
        self._node_id = node_id
        self._channel = channel
        self._store = store
        self._applied_index = applied_index
        self._check = check
        self._timeout_s = timeout_s
        self._has_checked = False
        self._is_invited = False

    @property
    def is_waiting(self) -> bool:
        """Whether a leader of this release gathers the nodes, and this node has the metadata that it will migrate."""
        return self._is_invited and self._store.image.awaits_migration

    async def confirm(self, index: RaftIndex) -> None:
        """Answer a leader that gathers the nodes, once this node has applied `index`. Raises StartupError and ApiError."""
        image = self._store.image
        if self._applied_index() >= index and image.awaits_migration:
            if not self._has_checked:
                self._check(image)
            self._has_checked = self._is_invited = True
            beat = BrokerHeartbeat(broker_id=self._node_id, broker_epoch=NO_BROKER_EPOCH, applied_index=index)
            await self._channel.ask(beat, timeout_s=self._timeout_s)
        await runner.idle(self._store.wait_for(lambda later: later.is_served, timeout_s=ASK_AGAIN_S))

    async def why_refused(self) -> str | None:
        """The ways on after a controller has refused this node's levels. None unless the cluster is older."""
        self._is_invited = False
        if await runner.idle(self._store.wait_for(lambda image: image.awaits_migration, timeout_s=self._timeout_s)):
            return NO_ROLLING_UPGRADE
        return None
