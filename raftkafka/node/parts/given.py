"""The dependencies that all parts of a node share."""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from uuid import UUID

from raftkafka.adapters.metrics.prometheus import PrometheusProbe
from raftkafka.broker.logs.hangs import HangWatch
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.listeners.budgets import ConnectionBudgets
from raftkafka.model.features import FeatureRange
from raftkafka.model.frozen import frozen
from raftkafka.ports.clock import Clock
from raftkafka.ports.disk import Disk
from raftkafka.ports.object_store import ObjectStore
from raftkafka.settings.values import Settings
from raftkafka.wire.busy_poll import BusyPoll


@frozen
class Given:
    settings: Settings
    features: FeatureRange
    cluster_secret: bytes
    disk: Disk
    raft_directory: str
    hangs: HangWatch
    clock: Clock
    now: Callable[[], float]
    """The event loop's clock, in seconds."""
    random: Random
    """The only source of randomness, so that a simulation seed always gives the same history."""
    probe: PrometheusProbe
    store: MetadataStore
    busy_poll: BusyPoll | None
    budgets: ConnectionBudgets
    on_fatal: Callable[[BaseException], None]
    object_store: ObjectStore | None = None
    """Stands in for the store of `object.store.url`."""

    @property
    def timeout_s(self) -> float:
        """The timeout of a request to the controller."""
        return self.settings.controller.request_timeout_ms / 1000

    def new_id(self) -> bytes:
        """16 bytes of a random UUID."""
        return UUID(int=self.random.getrandbits(128), version=4).bytes

    def new_random(self) -> Random:
        return Random(self.random.getrandbits(64))
