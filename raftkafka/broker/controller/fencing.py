"""The controller fences the brokers whose heartbeats have stopped, or whose process is gone.

When a broker's connection closes, the controller probes the broker and fences it if it does not answer, so a
failover need not wait for the session timeout. The probe is repeated while the link is down, because a dying process may
still answer the first one.
"""

from __future__ import annotations

import logging
from asyncio.tasks import sleep
from collections import Counter
from functools import partial
from typing import Final

from raftkafka.broker.controller.leadership import Leadership
from raftkafka.broker.controller.liveness import BrokerLiveness
from raftkafka.broker.controller.service import Service, Submit
from raftkafka.broker.controller.session_timer import SessionTimer
from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import loop_time
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide import (
    brokers,
)
from raftkafka.metadata.image import Broker, Image
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced
from raftkafka.ports.consensus import Consensus
from raftkafka.ports.peer import Peers
from raftkafka.ports.probe import Probe
from raftkafka.settings.values import ControllerSettings

_log = logging.getLogger("raftkafka.controller")

PROBES: Final = 2
"""How often a broker is probed if it keeps answering while its link stays down."""
PROBE_AGAIN_S: Final = 0.2


class Fencing(Service):
    """The sessions of the brokers. They are soft state: a new controller starts them all again."""

    def __init__(
        self,
        *,
        settings: ControllerSettings,
        leadership: Leadership,
        consensus: Consensus,
        store: MetadataStore,
        peers: Peers,
        probe: Probe,
        submit: Submit,
    ) -> None:
        timeout_s = settings.broker_session_timeout_ms / 1000
        self._probe_timeout_s = settings.probe_timeout_ms / 1000
        self._leadership = leadership
        self._tasks = leadership.tasks
        self._consensus = consensus
        self._store = store
        self._peers = peers
        self._probe = probe
        self._submit = submit
        self._liveness = BrokerLiveness(timeout_s=timeout_s, slack_s=consensus.slack_s)
        self._timer = SessionTimer(timeout_s=timeout_s, check=self._fence_expired, restart=self._restart_sessions)
        self._suspected: dict[NodeId, int] = {}
        """The number of probes that each suspected broker still gets."""
        self._fencing: set[NodeId] = set()
        self.attempts: Counter[NodeId] = Counter()
        """Counts each broker's fences, until its next heartbeat has waited for their outcome."""
        consensus.on_peer_change(self._peer_changed)

    def begin(self) -> None:
        self._timer.start()
        # A broker that died earlier is already disconnected and will cause no further event.
        for node_id in self._unfenced():
            if node_id != self._consensus.node_id and not self._consensus.is_connected(node_id):
                self._suspect(node_id)

    def end(self) -> None:
        self._timer.cancel()

    def heard(self, node_id: NodeId) -> None:
        """Renew a broker's session."""
        self._liveness.touch(node_id, loop_time())

    def _restart_sessions(self) -> None:
        self._liveness.begin(self._unfenced(), loop_time())

    def _fence_expired(self) -> None:
        for node_id in self._liveness.expired(loop_time()):
            broker = self._store.image.brokers.get(node_id)
            if broker is None or broker.fenced:
                self._liveness.forget(node_id)
            elif node_id not in self._fencing:
                self._fencing.add(node_id)
                self._tasks.start(TaskKind.FENCING, partial(self._fence_silent, broker), of=node_id)

    async def _fence_silent(self, broker: Broker) -> None:
        try:
            await self._fence(broker, "no heartbeat within broker.session.timeout.ms", silent=True)
        finally:
            self._fencing.discard(broker.node_id)

    def _unfenced(self) -> list[NodeId]:
        return [broker.node_id for broker in self._store.image.brokers.values() if not broker.fenced]

    async def _fence(self, broker: Broker, reason: str, *, silent: bool) -> bool:
        """Fence this registration of a broker, but not a later one. Returns True if no retry is needed."""
        node_id = broker.node_id
        _log.warning("fencing broker %d: %s", node_id, reason)
        before = self._store.image
        self.attempts[node_id] += 1
        try:
            await self._submit(lambda image: brokers.decide_fence(image, node_id, broker.epoch, silent=silent))
        except ApiError as error:
            _log.warning("broker %d could not be fenced: %s", node_id, error)
            return False
        after = self._store.image.brokers.get(node_id)
        if after is None or after.fenced:
            self._liveness.forget(node_id)
        await in_slices(self._count_elections, before, node_id)
        return True

    def _count_elections(self, image: Image, fenced: NodeId) -> None:
        for topic in sliced(image.topics.values()):
            for partition in sliced(topic.partitions):
                if partition.leader == fenced:
                    self._probe.leader_election()

    def _peer_changed(self, node_id: NodeId, connected: bool) -> None:
        if self._leadership.is_active and not connected:
            self._suspect(node_id)

    def _suspect(self, node_id: NodeId) -> None:
        """Probe whether this broker is alive. There is one task per broker, and each call resets its probe count."""
        running = node_id in self._suspected
        self._suspected[node_id] = PROBES
        if not running:
            self._tasks.start(TaskKind.FENCING, partial(self._investigate, node_id), of=node_id)

    async def _investigate(self, node_id: NodeId) -> None:
        try:
            while self._leadership.is_active and self._suspected[node_id]:
                runner.progressed()
                self._suspected[node_id] -= 1
                broker = self._store.image.brokers.get(node_id)
                if broker is None or broker.fenced:
                    return
                answers = await self._peers.probe(node_id, timeout_s=self._probe_timeout_s)
                if not answers and self._leadership.is_active:
                    if await self._fence(broker, "its connection was closed and it does not answer", silent=False):
                        return
                    # The outcome is unknown: probe again.
                    self._suspected[node_id] = PROBES
                if self._suspected[node_id]:
                    await sleep(PROBE_AGAIN_S)
                    if self._consensus.is_connected(node_id):
                        return
        finally:
            del self._suspected[node_id]
