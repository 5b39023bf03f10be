"""The interfaces between the ZooKeeper listener and the service behind it.

Both run on one loop and call each other directly. The service delivers a reply or event while the tree is in
the corresponding state, so a client sees both in the order of the changes.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

from raftkafka.model.zookeeper.events import WatchedEvent
from raftkafka.model.zookeeper.requests import Reply, Request
from raftkafka.model.zookeeper.sessions import ConnectRequest, ConnectResponse
from raftkafka.model.zookeeper.status import SessionStatus, TreeStatus


class ZooKeeperLink(Protocol):
    """One connection. It has at most one session in its life."""

    @property
    def host(self) -> str:
        """The client's address without the port, which is its identity in the `ip` scheme."""
        ...

    @property
    def user(self) -> str:
        """The client's user name, without `User:`. ANONYMOUS without a certificate or a login."""
        ...

    def deliver(self, event: WatchedEvent) -> None:
        """Send an event, before any reply that is handed over later."""
        ...

    def end(self, reason: str) -> None:
        """Flush and close the connection, because its session has ended or moved to another connection."""
        ...


class Guard(Protocol):
    """Authorizes reads and writes, if authorization is enabled."""

    async def is_password(self, user: str, password: str) -> bool: ...

    def has_password(self, user: str) -> bool: ...

    def may(self, user: str, host: str, *, change: bool) -> bool: ...

    def may_get_data(self, user: str, host: str, path: str) -> bool:
        """Whether a user who may read the tree may also see the data at `path`."""
        ...


class ZooKeeperService(Protocol):
    """Sessions, watches and the tree. Each `answer` is called exactly once, immediately or later. Answers for a closed
    link are dropped.
    """

    def connect(
        self, link: ZooKeeperLink, request: ConnectRequest, answer: Callable[[ConnectResponse | None], None]
    ) -> None:
        """Open or resume a session. The answer None means that this node cannot serve it; the client tries another
        server.
        """
        ...

    def heard(self, link: ZooKeeperLink) -> None:
        """Note that the client has sent data, so its session is alive."""
        ...

    def handle(self, link: ZooKeeperLink, request: Request, answer: Callable[[Reply], None]) -> None:
        """Execute a request of an established session.

        A write may arrive while earlier writes are pending; they must take effect and be answered in order. Any other
        request arrives only after all earlier ones are answered.
        """
        ...

    def gone(self, link: ZooKeeperLink) -> None:
        """The connection has closed. Its watches are removed; its session stays until it is closed or expires."""
        ...

    def status(self) -> TreeStatus: ...

    def sessions(self) -> tuple[SessionStatus, ...]:
        """For `dump`, `wchc` and `wchp`. May pause."""
        ...
