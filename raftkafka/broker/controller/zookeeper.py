"""The controller's ZooKeeper duties: it expires sessions, reaps container and TTL nodes, and deletes Kafka's admin
znodes once their requests are complete.

Soft state, used only on the controller. `metadata.znodes` makes all decisions, and stale proposals are
rejected.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from raftkafka.broker.controller.leadership import Leadership
from raftkafka.broker.controller.service import Decided, ForNodes, Routes, Service, Submit
from raftkafka.broker.controller.session_timer import SessionTimer
from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.problems import loop_time
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import Decision, kafka_znodes_upkeep, znodes
from raftkafka.metadata.decide.kafka_znodes import Rules
from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes.expiry import SessionClocks, endings
from raftkafka.metadata.znodes.kafka_znodes import CONTROLLER
from raftkafka.metadata.znodes.reaping import reapings
from raftkafka.model.api.znodes import AlterZkSession, ChangeZnodes, TouchZkSessions, TouchZkSessionsResponse
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import TimestampMs
from raftkafka.ports.probe import Probe

_log = logging.getLogger("raftkafka.zookeeper")

REAP_INTERVAL_S: Final = 60.0
"""`znode.container.checkIntervalMs`"""


class ZooKeeperChanges(Service):
    """Decides the changes of znodes and sessions, and removes those that have expired."""

    def __init__(
        self,
        *,
        rules: Rules,
        leadership: Leadership,
        store: MetadataStore,
        submit: Submit,
        session_timeout_s: float,
        now_ms: Callable[[], TimestampMs],
        probe: Probe,
    ) -> None:
        self._rules = rules
        self._leadership = leadership
        self._store = store
        self._submit = submit
        self._now = loop_time
        self._now_ms = now_ms
        self._probe = probe
        self._timer = SessionTimer(
            timeout_s=session_timeout_s, check=self._start_due_work, restart=self._restart_sessions
        )
        self._restarted_epoch = -1
        """The last controller epoch that a deletion of /controller has ended."""
        self._in_order: Image | None = None
        """The last image in which Kafka's znodes needed no update."""
        self._clocks = SessionClocks()
        self._active = False
        self._ending = False
        self._reap_at_s = 0.0
        store.subscribe(self._changed)

    def routes(self) -> Routes:
        return {
            TouchZkSessions: ForNodes(serve=self._heard),
            AlterZkSession: Decided(decide=znodes.decide_alter_session),
            ChangeZnodes: Decided(decide=self._decide_change, afterwards=self._restart_if_deposed),
        }

    def begin(self) -> None:
        self._active = True
        self._timer.start()

    def _restart_sessions(self) -> None:
        self._clocks.begin((each for _, each in self._store.image.znodes.sessions.items()), self._now())
        self._reap_at_s = self._now() + REAP_INTERVAL_S

    def end(self) -> None:
        self._active = False
        self._timer.cancel()
        self._clocks = SessionClocks()

    def _decide_change(self, image: Image, request: ChangeZnodes) -> Decision:
        return znodes.decide_change_znodes(image, request, self._rules)

    def _restart_if_deposed(self) -> None:
        """Restart the controller if a client has deleted /controller. Kafka would elect one; here it stays on the Raft leader."""
        image = self._store.image
        term = self._leadership.term
        if term is None or not self._leadership.is_active or image.znodes.get(CONTROLLER) is not None:
            return
        if image.controller_epoch < term:
            return  # The image does not name this node as the controller yet.
        if self._restarted_epoch != image.controller_epoch:
            self._restarted_epoch = image.controller_epoch
            _log.warning(
                "a ZooKeeper client has deleted /controller: restarting the controller in the same term %d", term
            )
            self._leadership.restart()

    def _start_due_work(self) -> None:
        with background.contained(TaskKind.ZOOKEEPER_UPKEEP):
            if self.due():
                self._leadership.tasks.start(TaskKind.ZOOKEEPER_UPKEEP, self.work)

    async def _heard(self, request: TouchZkSessions) -> TouchZkSessionsResponse:
        ages_s = {each.session_id: each.age_ms / 1000 for each in request.heard}
        tree = self._store.image.znodes
        own = {
            session_id: age_s
            for session_id, age_s in ages_s.items()
            if (session := tree.sessions.get(session_id)) is not None and session.node_id == request.broker_id
        }
        self._clocks.heard(tree, own, self._now())
        return TouchZkSessionsResponse()

    def due(self) -> bool:
        """Whether `work` has anything to do. Called often, so it must be cheap when there are no clients."""
        return (
            self._active
            and not self._ending
            and (bool(self._clocks.expired(self._now())) or self._reaps() or not self._is_in_order())
        )

    def _is_in_order(self) -> bool:
        """Whether Kafka's znodes are up to date. Checked once per image."""
        image = self._store.image
        if image is not self._in_order and not any(True for _ in self._of_kafka(image)):
            self._in_order = image
        return image is self._in_order

    def _of_kafka(self, image: Image) -> Iterator[Command]:
        return kafka_znodes_upkeep.upkeep(image, delete_topic_enable=self._rules.delete_topic_enable)

    def _reaps(self) -> bool:
        return self._now() >= self._reap_at_s

    async def work(self) -> None:
        """Expire sessions and reap nodes. Failures are retried at the next tick."""
        self._ending = True
        try:
            expired = self._clocks.expired(self._now())
            if expired:
                _log.info("expiring %d sessions that timed out", len(expired))
                await self._submit(lambda image: _nobody_asks(endings(image.znodes, expired)))
                left = self._store.image.znodes.sessions
                self._probe.zookeeper_sessions_expired(sum(each not in left for each in expired))
            if not self._is_in_order():
                await self._submit(lambda image: _nobody_asks(self._of_kafka(image)))
            if self._reaps():
                self._reap_at_s = self._now() + REAP_INTERVAL_S
                if await in_slices(any, reapings(self._store.image.znodes, self._now_ms())):
                    await self._submit(lambda image: _nobody_asks(reapings(image.znodes, self._now_ms())))
        except ApiError as error:
            _log.info("cannot remove expired sessions and nodes yet: %s", error)
        finally:
            self._ending = False

    def _changed(self, image: Image, changes: Changes) -> None:
        if self._active and changes.zk_sessions:
            self._clocks.follow(image.znodes, changes.zk_sessions, self._now())


def _nobody_asks(commands: Iterable[Command]) -> Decision:
    return Decision(commands=tuple(commands), respond=lambda _: TouchZkSessionsResponse())
