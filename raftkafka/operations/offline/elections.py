"""Tells whether another replica has taken the place of a stopped node's log.

The node's files date from its stop, so only the running cluster knows of a later unclean election. Invariant: if such an
election was possible and the cluster does not answer, the log counts as replaced.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import AsyncExitStack
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.types import TopicPartition
from raftkafka.metadata.image import PartitionState, Topic
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NodeId
from raftkafka.node.raft_contents import RaftContents

NewAdmin = Callable[[str], Admin]
"""Returns an unstarted client for these servers. It must use only nodes whose metadata is current."""

NOT_ASSIGNED: Final = "the metadata does not assign it to this node"
_DELETED: Final = "its topic was deleted while this node was stopped"


def why_replaced(own: NodeId, replicas: Collection[NodeId], eligible: Collection[NodeId]) -> str:
    """Why a log needs no repair, or an empty text. `eligible` are the ISR and the ELR."""
    if own not in replicas:
        return NOT_ASSIGNED
    if others := set(eligible) - {own}:
        return f"broker {min(others)} has all its committed records. Start both nodes, and it is copied from there"
    return ""


class LaterElections:
    """Asks the other brokers that `stored` names. It connects at the first question, and `stack` closes the client."""

    def __init__(self, own: NodeId, stored: RaftContents, new_admin: NewAdmin, stack: AsyncExitStack) -> None:
        self._own = own
        self._stored = stored
        self._new_admin = new_admin
        self._stack = stack
        self._admin: Admin | None = None
        self._failure = ""
        """Why the cluster cannot be asked. Only the first log waits for the timeout."""

    async def refusal(self, topic: Topic, partition: PartitionState) -> str:
        """Why this partition's log must be left alone now, or an empty text."""
        if partition.replicas == (self._own,) or not self._may_decide_alone():
            return ""
        if not self._failure:
            try:
                return await self._ask(topic, partition)
            except (RaftKafkaError, OSError) as error:
                self._failure = str(error).rstrip(".")
        return (
            f"it may have had an unclean election since this node stopped, and the cluster cannot be asked: {self._failure}. "
            "Start the other nodes, and pass --server-properties if they need a login. If they cannot run, and no leader "
            "was elected, pass --skip-election-check"
        )

    def _may_decide_alone(self) -> bool:
        """Whether the other voters are a majority. The files of a new cluster may not name the voters yet."""
        voters = self._stored.voters
        return not voters or 2 * sum([each.node_id != self._own for each in voters]) > len(voters)

    async def _ask(self, topic: Topic, partition: PartitionState) -> str:
        admin = self._admin = self._admin or await self._connected()
        try:
            now = await admin.describe_partition_history(TopicPartition(topic.name, partition.index))
        except ApiError as error:
            if error.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                return _DELETED
            raise
        if now.topic_id != topic.topic_id:
            return _DELETED
        why = why_replaced(self._own, now.replicas, (*now.isr, *now.elr))
        return why and f"the partition has changed since this node stopped: {why}"

    async def _connected(self) -> Admin:
        image = self._stored.image
        # A broker's first listener is the one at which the other nodes reach it.
        listeners = [
            each.listeners[0] for each in image.brokers.values() if each.node_id != self._own and each.listeners
        ]
        servers = [
            f"[{each.host}]:{each.port}" if ":" in each.host else f"{each.host}:{each.port}" for each in listeners
        ]
        admin = await self._stack.enter_async_context(self._new_admin(",".join(servers)))
        if (found := (await admin.describe_cluster()).cluster_id) != image.cluster_id:
            raise RaftKafkaError(f"cluster {found} answers at the addresses of the other nodes")
        return admin
