"""The user of a ZooKeeper connection, as the controller and the audit log need it."""

from __future__ import annotations

import asyncio

from raftkafka.broker.access.audit import Refusals, visitor
from raftkafka.model.context import RequestContext
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.ops import ErrorResult, MultiResult
from raftkafka.model.zookeeper.requests import Answer, MultiReadResult, Request
from raftkafka.ports.zookeeper import ZooKeeperLink


class Callers:
    """Identifies the clients of the ZooKeeper port. `listener` is the name of the ZooKeeper listener."""

    def __init__(self, listener: str) -> None:
        self._listener = listener
        self._refusals = Refusals()

    def context_of(self, link: ZooKeeperLink) -> RequestContext:
        return visitor(self._listener, link.host, link.user)

    def answered(self, link: ZooKeeperLink, request: Request, answer: Answer) -> None:
        """Write a refusal to the audit log, whether a znode's own ACL or a Kafka ACL caused it."""
        results = answer.results if isinstance(answer, MultiResult | MultiReadResult) else (answer,)
        for each in results:
            if isinstance(each, ErrorResult) and each.code is ZkErrorCode.NOAUTH:
                operation, path = type(request).__name__, getattr(request, "path", "")
                self._refusals.note(self.context_of(link), _now(), api="ZOOKEEPER", request=operation, path=path)
                return

    def wrong_password(self, link: ZooKeeperLink) -> None:
        """The client has tried to resume a session with another password."""
        self._refusals.login(self.context_of(link), _now(), user="", mechanism="zookeeper session")


def _now() -> float:
    return asyncio.get_running_loop().time()
