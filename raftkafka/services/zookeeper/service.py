"""Serves this node's ZooKeeper clients; implements `ports.zookeeper.ZooKeeperService`.

Reads use this node's image; writes and session changes go to the controller. Invariants:

- A client never sees older state: it is refused if it has seen more than this node has applied.
- A watch event is delivered before any response that shows the change.
- A session has one write in flight. If its outcome is unknown, the connection closes, so that no later write takes
  effect.

Events, reads and replies pass through one backlog, in the order of the images that they belong to. Each may therefore
pause. A node that cannot reach the controller serves no clients, because their sessions are expiring.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from functools import partial
from typing import Final

from raftkafka.broker.backlog import Backlog
from raftkafka.broker.jobs.background import Tasks
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes import permissions
from raftkafka.metadata.znodes.draft import WatchEvent
from raftkafka.metadata.znodes.quota_statistics import QuotaStatistics
from raftkafka.metadata.znodes.rendered_events import rendered_events
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper import requests
from raftkafka.model.zookeeper.acl import OPEN_ACL, READ
from raftkafka.model.zookeeper.errors import ZkError, ZkErrorCode
from raftkafka.model.zookeeper.events import WatchedEvent
from raftkafka.model.zookeeper.ops import Check, Create, Delete, ErrorResult, Multi, MultiResult, SetAcl, SetData
from raftkafka.model.zookeeper.requests import Answer, CloseSession, Done, Reply, Request, Sync
from raftkafka.model.zookeeper.sessions import ConnectRequest, ConnectResponse
from raftkafka.model.zookeeper.status import SessionStatus, TreeStatus
from raftkafka.ports.zookeeper import Guard, ZooKeeperLink
from raftkafka.services.zookeeper import digest
from raftkafka.services.zookeeper.callers import Callers
from raftkafka.services.zookeeper.changes import ChangeQueue
from raftkafka.services.zookeeper.reading import Reader
from raftkafka.services.zookeeper.sessions import Client, PortParts, Sessions
from raftkafka.services.zookeeper.watches import WatchTable
from raftkafka.settings.values import ZooKeeperSettings

_log = logging.getLogger("raftkafka.zookeeper")

_NOTHING: Final = Multi(operations=())
"""A no-op write. Once it is applied here, all earlier commits are applied too."""


class ZooKeeperService:
    """Serves the ZooKeeper port. `new_session` returns a random positive 63-bit id and a random password."""

    def __init__(
        self,
        *,
        node_id: NodeId,
        store: MetadataStore,
        channel: ControllerChannel,
        settings: ZooKeeperSettings,
        mode: Callable[[], str],
        has_lease: Callable[[], bool],
        new_session: Callable[[], tuple[int, bytes]],
        timeout_s: float,
        guard: Guard | None = None,
    ) -> None:
        self._guard = guard
        self._callers = Callers("" if settings.listener is None else settings.listener.name)
        self._node_id = node_id
        self._store = store
        self._settings = settings
        self._mode = mode
        self._has_lease = has_lease
        self._watches: WatchTable[ZooKeeperLink] = WatchTable()
        self._backlog = Backlog()
        self._tasks = Tasks()
        parts = PortParts(
            node_id=node_id,
            store=store,
            channel=channel,
            settings=settings,
            has_lease=has_lease,
            new_session=new_session,
            timeout_s=timeout_s,
            tasks=self._tasks,
            callers=self._callers,
        )
        self._clients = Sessions(parts, left=self._forget_watches)
        self._changes = ChangeQueue(parts, self._clients)
        self._quotas = QuotaStatistics()
        self._image = store.image
        store.subscribe(self._changed)
        store.subscribe_outcomes(self._changes.came_of)

    async def stop(self) -> None:
        await self._tasks.stop()

    # ZooKeeperService

    def connect(
        self, link: ZooKeeperLink, request: ConnectRequest, answer: Callable[[ConnectResponse | None], None]
    ) -> None:
        self._clients.connect(link, request, answer)

    def heard(self, link: ZooKeeperLink) -> None:
        client = self._clients.by_link.get(link)
        if client is not None:
            client.heard_s = asyncio.get_running_loop().time()

    def handle(self, link: ZooKeeperLink, request: Request, answer: Callable[[Reply], None]) -> None:
        client = self._clients.by_link.get(link)
        if client is None:
            return  # its session has ended in this turn of the loop; the link is about to close

        def reply(result: Answer) -> None:
            self._callers.answered(link, request, result)
            self._backlog.add(answer, Reply(answer=result, zxid=self._zxid))

        match request:
            case Create() | Delete() | SetData() | SetAcl() | Multi() | Check():
                self._changes.add(client, request, reply)
            case Sync():
                path = request.path
                self._changes.add(client, _NOTHING, lambda result: reply(_synced(path, result)))
            case CloseSession():
                self._tasks.start(
                    TaskKind.ZOOKEEPER_CLIENT, partial(self._clients.close, client, reply), on_failure=link.end
                )
            case _:
                self._backlog.add(self._serve, client, request, self._store.image, self._zxid, answer)

    def gone(self, link: ZooKeeperLink) -> None:
        self._clients.forget(link)
        self._forget_watches(link)

    def _forget_watches(self, link: ZooKeeperLink) -> None:
        self._backlog.add(self._watches.forget, link)

    def status(self) -> TreeStatus:
        tree = self._store.image.znodes
        return TreeStatus(
            serving=self._has_lease(),
            mode=self._mode(),
            zxid=self._zxid,
            znodes=len(tree.nodes),
            ephemerals=len(tree.ephemerals),
            data_bytes=tree.bytes,
            watches=self._watches.count,
            watching=self._watches.watchers,
            watched=self._watches.watched,
            sessions=len(tree.sessions),
            server_id=self._node_id,
        )

    def sessions(self) -> tuple[SessionStatus, ...]:
        tree = self._store.image.znodes
        return tuple(
            [
                SessionStatus(
                    session_id=session_id,
                    timeout_ms=session.timeout_ms,
                    ephemerals=tuple(sliced(tree.ephemerals_of(session_id))),
                    watches=self._watches.paths_of(client.link)
                    if (client := self._clients.by_id.get(session_id)) is not None
                    else (),
                )
                for session_id, session in sliced(tree.sessions.items())
            ]
        )

    @property
    def _zxid(self) -> int:
        return self._store.applied_index

    # Tree changes

    def _changed(self, image: Image, changes: Changes) -> None:
        before, self._image = self._image, image
        if self._clients.by_link:
            self._backlog.add(self._tell, before, image, changes)

    def _tell(self, before: Image, image: Image, changes: Changes) -> None:
        if self._watches.count:
            for stored in sliced(changes.znode_events):
                self._fire(stored)
            for rendered in sliced(rendered_events(before, image, changes)):
                self._fire(rendered)
        for session_id in sliced(sorted(changes.zk_sessions)):
            client = self._clients.by_id.get(session_id)
            if client is None or client.attached < 0:
                continue
            session = self._store.image.znodes.sessions.get(session_id)  # the client may be newer than `image`
            if session is None:
                self._clients.end(client, "its session has expired")
            elif session.attached != client.attached and session.node_id != self._node_id:
                self._clients.end(client, f"its client has connected to node {session.node_id}")

    def _fire(self, happened: WatchEvent) -> None:
        fired = self._watches.fire(happened.kind, happened.path)
        if fired:
            event = WatchedEvent(kind=happened.kind, path=happened.path)
            everybody = happened.acl == OPEN_ACL
            for link in sliced(fired):
                client = self._clients.by_link.get(link)
                if client is None:
                    continue
                # A persistent watch outlasts the right with which it was set.
                if self._guard is not None and not self._guard.may(link.user, link.host, change=False):
                    continue
                if everybody or permissions.allowed(happened.acl, READ, client.identities):
                    link.deliver(event)

    # Requests that are answered locally

    def _serve(
        self, client: Client, request: Request, image: Image, zxid: int, answer: Callable[[Reply], None]
    ) -> None:
        """`image` and `zxid` are those of the request's arrival. The events of later changes are still to come."""
        if client.link not in self._clients.by_link:
            return
        try:
            result = self._locally(client, request, image)
        except ZkError as error:
            result = ErrorResult(code=error.code)
        except Exception:  # noqa: BLE001 - log a bug and close only this connection
            _log.exception("a request of %s failed by a fault of this node", client.link.host)
            self._clients.end(client, "its request has failed")
            return
        self._callers.answered(client.link, request, result)
        answer(Reply(answer=result, zxid=zxid))

    def _locally(self, client: Client, request: Request, image: Image) -> Answer:
        link = client.link
        reader = Reader(
            image=image,
            quotas=self._quotas,
            watches=self._watches,
            watcher=link,
            identities=client.identities,
            session_id=client.session.session_id,
            watches_max=self._settings.watches_max,
            may_get_data=lambda path: self._guard is None or self._guard.may_get_data(link.user, link.host, path),
        )
        match request:
            case requests.Ping():
                return Done()
            case requests.SetWatches():
                for kind, path in sliced(reader.set_watches(request)):
                    link.deliver(WatchedEvent(kind=kind, path=path))
                return Done()
            case requests.AddWatch():
                reader.check_room(1)
                self._watches.add_mode(link, request.path, request.mode)
                return Done()
            case requests.CheckWatches():
                found = self._watches.has(link, request.path, request.kind)
                return Done() if found else ErrorResult(code=ZkErrorCode.NOWATCHER)
            case requests.RemoveWatches():
                removed = self._watches.remove(link, request.path, request.kind)
                return Done() if removed else ErrorResult(code=ZkErrorCode.NOWATCHER)
            case requests.Auth():
                return self._prove(client, request)
            case requests.WhoAmI():
                return requests.WhoAmIResult(identities=tuple([digest.shown(each) for each in client.identities]))
            case requests.Sasl():
                # Like ZooKeeper without JAAS. Clients treat UNIMPLEMENTED as a lost connection and reconnect forever.
                return ErrorResult(code=ZkErrorCode.AUTHFAILED)
            case requests.Reconfig():
                return ErrorResult(code=ZkErrorCode.RECONFIGDISABLED)  # as a ZooKeeper without reconfigEnabled
            case requests.Unknown():
                return ErrorResult(code=ZkErrorCode.UNIMPLEMENTED)
            case Create() | Delete() | SetData() | SetAcl() | Check() | Multi() | Sync() | CloseSession():
                raise AssertionError("asks the controller")
            case _:
                return reader.answer(request)

    @staticmethod
    def _prove(client: Client, request: requests.Auth) -> Answer:
        identity = digest.proved(request)
        if identity is None or len(client.identities) >= digest.IDENTITIES_MAX:
            return ErrorResult(code=ZkErrorCode.AUTHFAILED)
        if identity not in client.identities:
            client.identities = (*client.identities, identity)
        return Done()


def _synced(path: str, result: Answer) -> Answer:
    return requests.SyncResult(path=path) if isinstance(result, MultiResult) else result
