"""The dependencies of request handlers."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import field
from random import Random
from typing import Any, Protocol

from raftkafka.broker.controller.controller import Controller
from raftkafka.broker.fetch.memory import FetchMemory
from raftkafka.broker.fetch.throttle import ReplicaThrottles
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.membership.file_watch import FileWatch
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.responses.pending import Outcome
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.schedules.table import Schedules
from raftkafka.coordinators.shares.shares import Shares
from raftkafka.coordinators.transactions.coordinator import TransactionCoordinator
from raftkafka.coordinators.transactions.producer_ids import ProducerIds
from raftkafka.coordinators.transactions.verifying import Verifier
from raftkafka.handlers.requests.client_quotas import ClientQuotas
from raftkafka.model.api import Request, Response
from raftkafka.model.api.backup_steps import BackupStep
from raftkafka.model.api.mirrors import DescribeMirrors, DescribeMirrorsResponse
from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse
from raftkafka.model.api.tiers import DescribeTiersResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import BrokerEpoch, GenerationId, TopicIdPartition
from raftkafka.ports.clock import Clock
from raftkafka.ports.consensus import Consensus
from raftkafka.ports.peer import Peers
from raftkafka.ports.probe import Probe, TierStatistics
from raftkafka.ports.tls import Tls
from raftkafka.settings.values import Settings

Handler = Callable[[RequestContext, Any], Outcome | Awaitable[Response]]
Routes = Mapping[type[Request], Handler]
"""Handlers by the class of their request. The routing table turns a coroutine or a future into a `Pending` response."""

__all__ = ["Handler", "Outcome", "Routes", "Services"]


class LinkCopiers(Protocol):
    """Implemented by `links.leader.copiers.Copiers`."""

    async def describe(self, request: DescribeMirrors) -> DescribeMirrorsResponse: ...

    def stop(self) -> None: ...


class TierReport(Protocol):
    """Implemented by `tiering.report.Report`."""

    def describe(self, topics: Iterable[str] | None) -> DescribeTiersResponse: ...

    def statistics(self) -> TierStatistics: ...


@frozen
class Services:
    settings: Settings
    store: MetadataStore
    replicas: ReplicaTable
    log_dirs: LogDirs
    consensus: Consensus
    channel: ControllerChannel
    peers: Peers
    controller: Controller
    groups: GroupCoordinator
    shares: Shares
    schedules: Schedules
    copiers: LinkCopiers
    fetch_memory: FetchMemory
    transactions: TransactionCoordinator
    verifier: Verifier
    producer_ids: ProducerIds
    quotas: ClientQuotas
    permits: Any
    """An `authorization.permits.Permits`, or None on a node without an authorizer."""
    throttles: ReplicaThrottles
    broker_epoch: Callable[[], BrokerEpoch]
    has_lease: Callable[[], bool]
    is_current: Callable[[], bool]
    """Whether the partitions of this node match the current metadata."""
    has_started: Callable[[], bool]
    """Whether the current metadata lists this node, and the node may lead."""
    holds_commit: Callable[[GenerationId], bool]
    """As `Readiness.holds_commit`."""
    confirm_metadata: Callable[[], Awaitable[bool]]
    """As `CatchUp.confirm`."""
    probe: Probe
    clock: Clock
    random: Random
    is_migrating: Callable[[], bool] = lambda: False
    """As `MigrationWait.is_waiting`."""
    tls: Mapping[str, Tls] = field(default_factory=dict)
    """By the names of the listeners that encrypt."""
    files: FileWatch | None = None
    ask_registry: Callable[[RequestContext, AskRegistry], Awaitable[AskRegistryResponse]] | None = None
    """None on a node that neither runs a schema registry nor knows another one."""
    unopened: Mapping[TopicIdPartition, CorruptionError | StorageError] = field(default_factory=dict)
    """The replicas whose logs cannot be opened, and why."""
    tiers: TierReport | None = None
    back_up: Callable[[BackupStep], Awaitable[Response]] | None = None

    @property
    def timeout_s(self) -> float:
        """The timeout for requests to the controller."""
        return self.settings.controller.request_timeout_ms / 1000
