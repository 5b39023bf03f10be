"""Authorization at the ZooKeeper port: it shows and changes the whole cluster, so reads require DESCRIBE on the cluster
and writes require ALTER. The data of a znode with configs also requires the right to those configs.

Clients are identified by their certificate, or log in with `addauth digest NAME:PASSWORD`.
"""

from __future__ import annotations

from typing import Final

from raftkafka.broker.access.audit import visitor
from raftkafka.broker.access.passwords import Passwords
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType

_TOPIC_CONFIGS: Final = "/config/topics/"
_CLUSTER_CONFIGS: Final = ("/config/brokers/", "/config/users/", "/config/clients/", "/config/ips/")


class ZooKeeperGuard:
    """Implements `ports.zookeeper.Guard`."""

    def __init__(self, *, authorizer: Authorizer, passwords: Passwords, listener: str) -> None:
        self._authorizer = authorizer
        self._passwords = passwords
        self._listener = listener

    async def is_password(self, user: str, password: str) -> bool:
        return await self._passwords.is_right(user, password)

    def has_password(self, user: str) -> bool:
        return self._passwords.has_password(user)

    def may(self, user: str, host: str, *, change: bool) -> bool:
        return self._check(user, host, AclOperation.ALTER if change else AclOperation.DESCRIBE)

    def may_get_data(self, user: str, host: str, path: str) -> bool:
        """As DescribeConfigs and DescribeClientQuotas demand it."""
        if path.startswith(_TOPIC_CONFIGS):
            topic = path.removeprefix(_TOPIC_CONFIGS)
            return self._check(user, host, AclOperation.DESCRIBE_CONFIGS, AclResourceType.TOPIC, topic)
        return not path.startswith(_CLUSTER_CONFIGS) or self._check(user, host, AclOperation.DESCRIBE_CONFIGS)

    def _check(
        self, user: str, host: str, operation: int, kind: int = AclResourceType.CLUSTER, name: str = CLUSTER_NAME
    ) -> bool:
        context = visitor(self._listener, host, user)
        if self._authorizer.allows(context, operation, kind, name):
            return True
        self._authorizer.refused(context, operation, kind, name, api="ZOOKEEPER")
        return False
