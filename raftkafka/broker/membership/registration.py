"""Registers this broker, sends its heartbeats and tracks its lease to lead.

A leader that has not reached the controller for longer than the session time-out stops acknowledging, because
the controller may have fenced it and elected another (I2). The lease has the same length however slow the cluster is,
because a new controller knows nothing of its predecessor's back-off (I19).
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import Callable
from functools import partial
from typing import Protocol

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.membership.migration_wait import MigrationWait
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.decide.brokers import exceeded_limit
from raftkafka.metadata.image import Image
from raftkafka.model.api import broker_lifecycle as api
from raftkafka.model.api.upkeep import SetMachine
from raftkafka.model.errors import ApiError, ErrorCode, StartupError, UnfitSettingsError
from raftkafka.model.features import LOWEST_SERVED, SUPPORTED, FeatureRange
from raftkafka.model.ids import NO_BROKER_EPOCH, BrokerEpoch, DirectoryId, NodeId, RaftIndex
from raftkafka.model.limited_log import LimitedLog
from raftkafka.settings.values import ControllerSettings

_log = logging.getLogger("raftkafka.membership")

RETRY_S = 0.05
"""Retry delay while Raft has no leader, and heartbeat interval until this broker is unfenced."""

GIVE_UP_S = 1.0

SESSIONS_AFTER_REFUSAL = 3
"""An earlier release renews the session of this node's last registration with each attempt. That session must expire."""

_FATAL = frozenset(
    {
        ErrorCode.INCONSISTENT_CLUSTER_ID,
        ErrorCode.DUPLICATE_BROKER_REGISTRATION,
        ErrorCode.INVALID_REQUEST,
    }
)


class Disks(Protocol):
    """The state of the disks at startup, as reported in the registration (see `model.api.broker_lifecycle`)."""

    @property
    def previous_broker_epoch(self) -> BrokerEpoch: ...

    @property
    def were_synced(self) -> bool: ...

    @property
    def directory_ids(self) -> tuple[DirectoryId, ...]: ...

    def admit_losses(self, image: Image) -> bool: ...

    def held(self) -> tuple[api.HeldLogs, ...]: ...


class Registration:
    """Keeps this broker registered. `on_fatal` is called if the cluster rejects it.

    No registration succeeds below the feature level `LOWEST_SERVED`, so all that follows one may rely on that level.
    """

    def __init__(
        self,
        *,
        node_id: NodeId,
        cluster_id: str,
        incarnation_id: bytes,
        rack: str | None,
        disks: Disks,
        channel: ControllerChannel,
        store: MetadataStore,
        migration: MigrationWait,
        settings: ControllerSettings,
        offline_replicas: Callable[[], tuple[api.OfflineReplica, ...]],
        on_registered: Callable[[str, BrokerEpoch], None],
        on_fatal: Callable[[StartupError], None],
        features: FeatureRange = SUPPORTED,
        machine: str | None = None,
        is_voter: Callable[[], bool] = lambda: False,
    ) -> None:
        self._machine = machine or ""
        self._is_voter = is_voter
        self._node_id = node_id
        self._cluster_id = cluster_id
        self._incarnation_id = incarnation_id
        self._rack = rack
        self._disks = disks
        self._names_held = False
        self._channel = channel
        self._store = store
        self.migration = migration
        self._heartbeat_s = settings.broker_heartbeat_interval_ms / 1000
        self._session_s = settings.broker_session_timeout_ms / 1000
        self._timeout_s = settings.request_timeout_ms / 1000
        self._offline_replicas = offline_replicas
        self._on_registered = on_registered
        self._on_fatal = on_fatal
        self._features = features
        self._now = asyncio.get_running_loop().time
        self._task: asyncio.Task[None] | None = None
        self._wake = asyncio.Event()
        self._last_contact: float | None = None
        self._shutting_down = False
        self._may_stop = asyncio.Event()
        self._leased = asyncio.Event()
        self.broker_epoch: BrokerEpoch = NO_BROKER_EPOCH
        self.fenced = True
        self.removed = False
        """True once the cluster has removed this broker. It registers again only at its next start."""
        self.last_error = "not registered yet"
        """Why the node is not ready. The cluster sees such a node as down, so this is not in the table of problems."""
        self._waiting_log = LimitedLog(_log)
        store.subscribe(self._on_change)

    def start(self, listeners: tuple[api.ListenerEndpoint, ...]) -> None:
        self._task = background.start(TaskKind.MEMBERSHIP, partial(self._run, listeners))

    def has_lease(self) -> bool:
        """True while the controller has said, within the session time-out, that this broker is not fenced."""
        return (
            not self.fenced and self._last_contact is not None and self._now() - self._last_contact <= self._session_s
        )

    def committed_epoch(self) -> BrokerEpoch | None:
        """The epoch of this start's registration in the image. A migration commits it before this broker is told."""
        own = self._store.image.brokers.get(self._node_id)
        return own.epoch if own is not None and own.incarnation_id == self._incarnation_id else None

    async def first_lease(self) -> None:
        """Wait until the controller has unfenced this broker for the first time."""
        await self._leased.wait()

    def _on_change(self, image: Image, changes: Changes) -> None:
        """If the image shows this broker as fenced, drop the lease and ask to be unfenced at once."""
        if self.broker_epoch == NO_BROKER_EPOCH and changes.cluster:
            self._wake.set()  # the cluster may have reached a level that admits this node
        own = image.brokers.get(self._node_id) if self._node_id in changes.brokers else None
        if own is not None and own.fenced and own.epoch == self.broker_epoch and not self.fenced:
            self.fenced = True
            _log.info("this broker was fenced")
            self._wake.set()

    def report_soon(self) -> None:
        """Send a heartbeat early, because the state or the controller has changed."""
        self._wake.set()

    async def leave(self, *, timeout_s: float) -> bool:
        """Controlled shutdown: ask to have the leaderships moved away; True when they have been.

        It gives up when no controller has answered for GIVE_UP_S: where a whole cluster stops, the last nodes have none.
        """
        if self._task is None or self.broker_epoch == NO_BROKER_EPOCH or self.removed:
            return False
        self._shutting_down = True
        self._wake.set()
        began = self._now()
        while not self._may_stop.is_set():
            heard = max(began, self._last_contact or began)
            if self._now() - heard > GIVE_UP_S or self._now() - began > timeout_s:
                return False
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(RETRY_S):
                    await self._may_stop.wait()
        return True

    async def stop(self) -> None:
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])

    async def _run(self, listeners: tuple[api.ListenerEndpoint, ...]) -> None:
        while True:
            self._wake.clear()
            if self.removed:
                await self._stay_out()
            registered = self.broker_epoch != NO_BROKER_EPOCH
            began = self._now()
            ok = await self._heartbeat() if registered else await self._register(listeners)
            settled = ok and registered and (not self.fenced) and not self._shutting_down
            # A slow response has used up a part of the lease, so the interval counts from the request.
            pause_s = max(0.0, began + self._heartbeat_s - self._now()) if settled else RETRY_S
            await runner.pause(pause_s, wake=self._wake)

    async def _stay_out(self) -> None:
        """Wait while this node is removed. A voter must register again, or it could lead without an address."""
        while not (self._is_voter() and self._has_applied_removal()):
            await runner.pause(self._heartbeat_s)
        self.removed, self.broker_epoch = False, NO_BROKER_EPOCH

    def _has_applied_removal(self) -> bool:
        """The vote is taken before the registration, so from then on this node knows whether it has one."""
        return self._store.applied_index >= self.broker_epoch and self._node_id not in self._store.image.brokers

    async def _name_machine(self) -> None:
        """Called before a heartbeat, so that the machine is known when this broker gets its first replica."""
        image = self._store.image
        own = image.brokers.get(self._node_id)
        if own is None or own.epoch != self.broker_epoch:
            return
        if own.named_machine != self._machine:
            request = SetMachine(broker_id=self._node_id, broker_epoch=self.broker_epoch, machine=self._machine)
            try:
                await self._channel.ask(request, timeout_s=self._timeout_s)
            except ApiError as error:
                self._note(str(error))

    async def _register(self, listeners: tuple[api.ListenerEndpoint, ...]) -> bool:
        # First, because it may change the ids of the log directories.
        names_held = self._disks.admit_losses(self._store.image) or self._names_held
        request = api.BrokerRegistration(
            broker_id=self._node_id,
            cluster_id=self._cluster_id,
            incarnation_id=self._incarnation_id,
            listeners=listeners,
            rack=self._rack,
            previous_broker_epoch=self._disks.previous_broker_epoch,
            logs_synced=self._disks.were_synced,
            directories=self._disks.directory_ids,
            held=self._disks.held() if names_held else None,
            feature_level_min=max(self._features.lowest, LOWEST_SERVED),
            feature_level_max=self._features.highest,
        )
        began = self._now()
        try:
            answer = await self._channel.ask(request, timeout_s=self._timeout_s)
        except ApiError as error:
            self._note(str(error))
            return False
        if answer.error_code is ErrorCode.FEATURE_UPDATE_FAILED:
            await self._join_migration(answer)
            return False
        if answer.error_code is ErrorCode.UNSUPPORTED_VERSION:
            # If the cluster is newer instead, the node stops when it applies that level.
            self._note(await self.migration.why_refused() or answer.error_message or answer.error_code.name)
            await runner.pause(SESSIONS_AFTER_REFUSAL * self._session_s, wake=self._wake)
            return False
        if answer.error_code in _FATAL:
            foreign = answer.error_code is ErrorCode.INCONSISTENT_CLUSTER_ID
            kind = UnfitSettingsError if foreign or exceeded_limit(request) else StartupError
            self._on_fatal(kind(f"the cluster refuses this broker: {answer.error_message or answer.error_code.name}"))
            return False
        if answer.error_code is not ErrorCode.NONE:
            self._names_held = answer.error_code is ErrorCode.LOG_DIR_NOT_FOUND
            self._note(answer.error_message or answer.error_code.name)
            return False
        self.broker_epoch = answer.broker_epoch
        self._cluster_id = answer.cluster_id
        self._last_contact = began
        with background.contained(TaskKind.START):
            self._on_registered(answer.cluster_id, answer.broker_epoch)
        _log.info("registered with cluster %s, broker epoch %d", answer.cluster_id, answer.broker_epoch)
        return True

    async def _join_migration(self, answer: api.BrokerRegistrationResponse) -> None:
        self._note(answer.error_message or answer.error_code.name)
        try:
            await self.migration.confirm(RaftIndex(answer.broker_epoch))
        except StartupError as error:
            self._on_fatal(error)
        except ApiError as error:
            self._note(str(error))

    async def _heartbeat(self) -> bool:
        await self._name_machine()
        request = api.BrokerHeartbeat(
            broker_id=self._node_id,
            broker_epoch=self.broker_epoch,
            applied_index=self._store.applied_index,
            want_shut_down=self._shutting_down,
            offline_replicas=self._offline_replicas(),
        )
        # Start the lease when the request is sent: the controller cannot have received it earlier.
        began = self._now()
        try:
            answer = await self._channel.ask(request, timeout_s=self._timeout_s)
        except ApiError as error:
            self._note(str(error))
            return False
        if answer.error_code is ErrorCode.BROKER_ID_NOT_REGISTERED:
            self.last_error = "this node was removed from the cluster: stop it, or restart it to join again"
            _log.warning("%s", self.last_error)
            self.removed = self.fenced = True
            return False
        if answer.error_code is ErrorCode.STALE_BROKER_EPOCH:
            _log.warning(
                "the controller does not know this registration (%s), registering again", answer.error_code.name
            )
            self.broker_epoch = NO_BROKER_EPOCH
            self.fenced = True
            self._last_contact = None
            return False
        if answer.error_code is not ErrorCode.NONE:
            self._note(answer.error_code.name)
            return False
        self._last_contact = began
        self.last_error = ""
        if answer.is_fenced != self.fenced:
            self.fenced = answer.is_fenced
            _log.info("this broker is %s", "fenced" if self.fenced else "unfenced and may lead")
        if not self.fenced:
            self._leased.set()
        if answer.should_shut_down and self._shutting_down:
            self._may_stop.set()
        return True

    def _note(self, problem: str) -> None:
        self.last_error = problem
        self._waiting_log.write(logging.INFO, f"waiting for the controller: {problem}", now=self._now())
