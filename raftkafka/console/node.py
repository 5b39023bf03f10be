"""The console's interface to the node that serves it. Layer 4."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Protocol

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.replicas import ReplicaTable
from raftkafka.console.callers import ConnectAs
from raftkafka.model.frozen import frozen
from raftkafka.model.settings.values import Settings
from raftkafka.ports.access import Caller, Sessions
from raftkafka.ports.clock import Clock
from raftkafka.ports.consensus import Consensus


class Latencies(Protocol):
    """Latency histograms: ascending upper bounds in seconds, and counts per bucket. The last bucket has no bound."""

    @property
    def bounds(self) -> tuple[float, ...]: ...

    def requests(self) -> Mapping[str, tuple[int, ...]]:
        """By the name of the API."""
        ...

    def loop_delays(self) -> tuple[int, ...]: ...


@frozen
class ConsoleNode:
    """A read-only view of the node. Changes go through the clients, which connect to `address`."""

    settings: Settings
    store: MetadataStore
    replicas: ReplicaTable
    consensus: Consensus
    latencies: Latencies
    sessions: Sessions
    clock: Clock
    address: Callable[[], tuple[str, int]]
    connect_as: ConnectAs | None = None
    """None if the brokers do not identify callers."""
    may: Callable[[Caller, int, int, str], bool] = lambda caller, operation, resource_type, name: True
    """Whether a caller may do an operation to a resource of this type and name."""
