"""Authorization at the ZooKeeper port: it shows and changes the whole cluster, so reads require DESCRIBE on the cluster
and writes require ALTER. Layer 3.

Clients are identified by their certificate, or log in with `addauth digest NAME:PASSWORD`.
"""

from __future__ import annotations

from raftkafka.broker.audit import visitor
from raftkafka.broker.authorization.authorizer import Authorizer
from raftkafka.broker.passwords import Passwords
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType


class ZooKeeperGuard:
    """Implements `ports.zookeeper.Guard`."""

    def __init__(self, *, authorizer: Authorizer, passwords: Passwords, listener: str) -> None:
        self._authorizer = authorizer
        self._passwords = passwords
        self._listener = listener

    async def is_password(self, user: str, password: str) -> bool:
        return await self._passwords.is_right(user, password)

    def may(self, user: str, host: str, *, change: bool) -> bool:
        context = visitor(self._listener, host, user)
        operation = AclOperation.ALTER if change else AclOperation.DESCRIBE
        if self._authorizer.allows(context, operation, AclResourceType.CLUSTER, CLUSTER_NAME):
            return True
        self._authorizer.refused(context, operation, AclResourceType.CLUSTER, CLUSTER_NAME, api="ZOOKEEPER")
        return False
