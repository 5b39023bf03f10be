"""Restricts client writes to Kafka's znodes when they are applied.

Pure. `decide.znodes` turns meaningful writes into metadata commands. Any plain write that remains would make
the tree contradict the image, and is refused with NOAUTH.
"""

from __future__ import annotations

from collections.abc import Callable, Container
from typing import Final

from raftkafka.metadata.znodes.tree import KAFKA_PARENTS
from raftkafka.model.zookeeper.errors import ZkError, ZkErrorCode
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.ops import Check, Create, Delete, SetAcl, SingleOp

_PARENTS: Final = frozenset(KAFKA_PARENTS)
_OWN: Final = ("/brokers/ids/", "/brokers/topics/", "/cluster/", "/config/brokers/", "/latest_producer_id_block")
"""Only the cluster writes paths with these prefixes."""
_OWN_NODES: Final = frozenset(("/controller", "/controller_epoch"))
_TOPIC_CONFIGS: Final = "/config/topics/"
_PLAIN: Final = ("/admin/", "/config/", "/brokers/")
"""Nodes under these paths must be persistent, because the cluster also writes there."""


def rule(topics: Container[str]) -> Callable[[SingleOp], None]:
    """The check for client writes, given the existing topics."""

    def check(operation: SingleOp) -> None:
        path = operation.path
        if isinstance(operation, Check | SetAcl):
            return
        if path in _OWN_NODES or path.startswith(_OWN):
            raise ZkError(ZkErrorCode.NOAUTH, f"{path} is managed by the cluster")
        if isinstance(operation, Delete) and path in _PARENTS:
            raise ZkError(ZkErrorCode.NOAUTH, f"{path} cannot be deleted")
        if path.startswith(_TOPIC_CONFIGS):
            name = path.removeprefix(_TOPIC_CONFIGS)
            if isinstance(operation, Create) and operation.mode is not CreateMode.PERSISTENT:
                raise ZkError(
                    ZkErrorCode.BADARGUMENTS, f"{path}: a topic's config node must be persistent and not sequential"
                )
            if name in topics or "/" in name:
                raise ZkError(ZkErrorCode.NOAUTH, f"{path} belongs to the topic")
        if isinstance(operation, Create) and path.startswith(_PLAIN) and operation.mode not in _PERSISTENT:
            raise ZkError(ZkErrorCode.BADARGUMENTS, f"{path}: Kafka's nodes must be persistent")

    return check


def cluster_rule(operation: SingleOp) -> None:
    """The check for the cluster's own writes."""
    if isinstance(operation, Delete) and operation.path in _PARENTS:
        raise ZkError(ZkErrorCode.NOAUTH, f"{operation.path} cannot be deleted")


_PERSISTENT: Final = (CreateMode.PERSISTENT, CreateMode.PERSISTENT_SEQUENTIAL)
