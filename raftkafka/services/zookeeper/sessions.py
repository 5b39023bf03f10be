"""The sessions of this node's ZooKeeper clients. The controller creates, moves, closes and expires them.

A node that cannot reach the controller closes its connections, because their sessions are expiring.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes.expiry import negotiated
from raftkafka.model.api.znodes import (
    AlterZkSession,
    AlterZkSessionResponse,
    HeardSession,
    SessionStep,
    TouchZkSessions,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId, RaftIndex
from raftkafka.model.limited_log import LimitedLog
from raftkafka.model.zookeeper.acl import Identity
from raftkafka.model.zookeeper.ops import Operation
from raftkafka.model.zookeeper.requests import Answer, Done
from raftkafka.model.zookeeper.sessions import EXPIRED, NO_SESSION, ConnectRequest, ConnectResponse
from raftkafka.ports.zookeeper import ZooKeeperLink
from raftkafka.services.zookeeper import digest
from raftkafka.services.zookeeper.callers import Callers
from raftkafka.settings.values import ZooKeeperSettings

_log = logging.getLogger("raftkafka.zookeeper")

PURPOSE: Final = "zookeeper"
"""A separate connection to the controller, so that heartbeats are not delayed."""
TOUCH_INTERVAL_S: Final = 1.0
REFUSAL_LOG_INTERVAL_S: Final = 10.0

_GONE: Final = frozenset({ErrorCode.RESOURCE_NOT_FOUND, ErrorCode.SASL_AUTHENTICATION_FAILED})


class Client:
    """One connection with a session."""

    __slots__ = ("attached", "heard_s", "identities", "link", "pending", "queue", "session", "told_s", "working")

    def __init__(self, link: ZooKeeperLink, session: ConnectResponse, attached: RaftIndex, now: float) -> None:
        self.link = link
        self.session = session
        self.attached = attached
        self.identities: tuple[Identity, ...] = (digest.by_address(link.host),)
        self.heard_s = now
        self.told_s = now  # the last activity reported to the controller
        self.queue: deque[tuple[Operation, Callable[[Answer], None]]] = deque()
        self.pending: tuple[int, Callable[[Answer], None], asyncio.Future[None]] | None = None
        self.working = False


@frozen
class PortParts:
    """What sessions and changes share. `new_session` returns a random positive 63-bit id and a random password."""

    node_id: NodeId
    store: MetadataStore
    channel: ControllerChannel
    settings: ZooKeeperSettings
    has_lease: Callable[[], bool]
    new_session: Callable[[], tuple[int, bytes]]
    timeout_s: float
    tasks: Tasks
    callers: Callers


class Sessions:
    """The ZooKeeper sessions of this node. `left` is called for each link whose session ends here."""

    def __init__(self, parts: PortParts, *, left: Callable[[ZooKeeperLink], None]) -> None:
        self._parts = parts
        self._left = left
        self.by_link: dict[ZooKeeperLink, Client] = {}
        self.by_id: dict[int, Client] = {}
        self._connecting: dict[ZooKeeperLink, None] = {}
        self._touching = False
        self._refusal_log = LimitedLog(_log, again_s=REFUSAL_LOG_INTERVAL_S)

    def connect(
        self, link: ZooKeeperLink, request: ConnectRequest, answer: Callable[[ConnectResponse | None], None]
    ) -> None:
        sessions = self._parts.store.image.znodes.sessions
        if not self._parts.has_lease() or request.last_zxid_seen > self._parts.store.applied_index:
            answer(None)
        elif request.session_id == NO_SESSION and len(sessions) >= self._parts.settings.sessions_max:
            self._refuse(link, len(sessions))
            answer(None)
        elif request.session_id < NO_SESSION:
            answer(EXPIRED)
        else:
            self._connecting[link] = None
            self._parts.tasks.start(
                TaskKind.ZOOKEEPER_CLIENT, partial(self._connect, link, request, answer), on_failure=link.end
            )

    def forget(self, link: ZooKeeperLink) -> None:
        """Forget a closed connection. Its session remains until it expires or the client reconnects."""
        self._connecting.pop(link, None)
        client = self.by_link.pop(link, None)
        if client is not None:
            self._drop(client)

    def _refuse(self, link: ZooKeeperLink, sessions: int) -> None:
        """Logged at intervals: clients try again at once."""
        text = f"refusing a session of {link.host}: there are {sessions}"
        self._refusal_log.write(logging.WARNING, text, now=_now(), key="too many sessions")

    async def _connect(
        self, link: ZooKeeperLink, request: ConnectRequest, answer: Callable[[ConnectResponse | None], None]
    ) -> None:
        fresh = request.session_id == NO_SESSION
        session_id, password = self._parts.new_session() if fresh else (request.session_id, request.password)
        settings = self._parts.settings
        timeout_ms = negotiated(
            request.timeout_ms, least_ms=settings.min_session_timeout_ms, most_ms=settings.max_session_timeout_ms
        )
        step = SessionStep.CREATE if fresh else SessionStep.MOVE
        response = await self._alter(session_id, password, timeout_ms, step)
        if response.error_code is ErrorCode.SASL_AUTHENTICATION_FAILED:
            self._parts.callers.wrong_password(link)
        if link not in self._connecting:
            return  # the client disconnected; an unused new session expires
        del self._connecting[link]
        if response.error_code is not ErrorCode.NONE:
            answer(EXPIRED if response.error_code in _GONE and not fresh else None)
            return
        session = self._parts.store.image.znodes.sessions.get(session_id)
        if session is None or session.attached != response.attached:
            answer(EXPIRED if session is None else None)  # ended or moved on already
            return
        accepted = ConnectResponse(timeout_ms=timeout_ms, session_id=session_id, password=password)
        client = Client(link, accepted, session.attached, _now())
        earlier = self.by_id.get(session_id)
        self.by_link[link] = self.by_id[session_id] = client
        if earlier is not None:
            self.end(earlier, "its client has connected again")
        answer(accepted)
        if not self._touching:
            self._touching = True
            self._parts.tasks.start(TaskKind.ZOOKEEPER_SESSIONS, self._touch)

    async def _alter(
        self, session_id: int, password: bytes, timeout_ms: int, step: SessionStep
    ) -> AlterZkSessionResponse:
        """The controller's response, once its change is applied here."""
        request = AlterZkSession(
            broker_id=self._parts.node_id, session_id=session_id, password=password, timeout_ms=timeout_ms, step=step
        )
        try:
            response = await self._parts.channel.ask(request, timeout_s=self._parts.timeout_s, purpose=PURPOSE)
        except ApiError as error:
            return AlterZkSessionResponse(error_code=error.code)
        if response.error_code is not ErrorCode.NONE:
            return response

        def applied(image: Image) -> bool:
            session = image.znodes.sessions.get(session_id)
            return session is None if step is SessionStep.END else self._parts.store.applied_index >= response.attached

        if not await self._parts.store.wait_for(applied, timeout_s=self._parts.timeout_s):
            return AlterZkSessionResponse(error_code=ErrorCode.REQUEST_TIMED_OUT)
        return response

    async def close(self, client: Client, reply: Callable[[Answer], None]) -> None:
        session = client.session
        client.attached = RaftIndex(-1)  # the client asked to close; the reply confirms it
        response = await self._alter(session.session_id, session.password, session.timeout_ms, SessionStep.END)
        if response.error_code in {ErrorCode.NONE, ErrorCode.RESOURCE_NOT_FOUND}:
            reply(Done())
        else:
            client.link.end("its session could not be closed: it will expire")

    def end(self, client: Client, reason: str) -> None:
        """Close the connection and ignore its further requests."""
        self.by_link.pop(client.link, None)
        self._left(client.link)
        self._drop(client)
        client.link.end(reason)

    def _drop(self, client: Client) -> None:
        client.queue.clear()
        if self.by_id.get(client.session.session_id) is client:
            del self.by_id[client.session.session_id]

    async def _touch(self) -> None:
        """While there are clients, report their activity to the controller and check that it is reachable."""
        while self.by_link:
            await runner.pause(TOUCH_INTERVAL_S)
            if not self._parts.has_lease():
                for client in list(self.by_link.values()):
                    self.end(client, "this node cannot reach the controller")
                break
            await self._tell_heard()
        self._touching = False

    async def _tell_heard(self) -> None:
        now = _now()
        news = [client for client in self.by_link.values() if client.heard_s > client.told_s]
        if not news:
            runner.succeeded()
            return
        heard = tuple(
            [
                HeardSession(session_id=client.session.session_id, age_ms=max(0, round((now - client.heard_s) * 1000)))
                for client in news
            ]
        )
        try:
            request = TouchZkSessions(broker_id=self._parts.node_id, heard=heard)
            await self._parts.channel.ask(request, timeout_s=self._parts.timeout_s, purpose=PURPOSE)
        except ApiError as error:
            runner.failed(f"the controller cannot be told which sessions are alive: {error}")
            return
        runner.succeeded()
        for client in news:
            client.told_s = now


def _now() -> float:
    return asyncio.get_running_loop().time()
