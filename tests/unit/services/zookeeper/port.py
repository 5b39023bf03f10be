"""One node's ZooKeeper service, with connections that need no socket."""

from __future__ import annotations

from raftkafka.model.ids import NodeId
from raftkafka.model.zookeeper.acl import OPEN_ACL
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.events import WatchedEvent
from raftkafka.model.zookeeper.ops import Create, ErrorResult
from raftkafka.model.zookeeper.sessions import ConnectRequest
from raftkafka.services.zookeeper.service import ZooKeeperService
from raftkafka.settings.values import ZooKeeperSettings

NOT_ASKED = object()


class Link:
    """A connection that records what it is sent, in order."""

    def __init__(self, host: str = "10.0.0.9") -> None:
        self.host = host
        self.user = "ANONYMOUS"
        self.told: list = []
        self.ended: str | None = None
        self.response = NOT_ASKED

    def deliver(self, event: WatchedEvent) -> None:
        self.told.append((event.kind, event.path))

    def end(self, reason: str) -> None:
        self.ended = reason

    def answer(self, reply) -> None:
        self.told.append(reply.answer)
        self.zxid = reply.zxid


class Port:
    def __init__(self, world, guard=None, **settings) -> None:
        self.world = world
        self.lease = True
        numbers = iter(range(100, 10_000))
        self.service = ZooKeeperService(
            node_id=NodeId(1),
            store=world.store,
            channel=world.channel,
            settings=ZooKeeperSettings(**settings),
            mode=lambda: "standalone",
            has_lease=lambda: self.lease,
            new_session=lambda: (next(numbers), bytes(16)),
            timeout_s=2.0,
            guard=guard,
        )

    async def connect(self, link: Link | None = None, **request) -> Link:
        link = link or Link()
        self.service.connect(
            link,
            ConnectRequest(**{"timeout_ms": 10_000, **request}),
            lambda response: setattr(link, "response", response),
        )
        await self.world.until(lambda: link.response is not NOT_ASKED)
        return link

    def send(self, link: Link, request) -> None:
        self.service.handle(link, request, link.answer)

    async def ask(self, link: Link, request):
        told = len(link.told)
        self.send(link, request)
        await self.world.until(lambda: len(link.told) > told or link.ended)
        return link.told[-1]


def create(path: str, **changes) -> Create:
    return Create(**{"path": path, "data": b"", "acl": OPEN_ACL, **changes})


def refused(code: ZkErrorCode) -> ErrorResult:
    return ErrorResult(code=code)
