"""The node's own broker as one HTTP caller may see it. Pure.

This and the caller's clients are all that the console knows of the cluster. The broker judges every call by the caller's
current rights.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Protocol

from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import DescribeQuorumResponse
from raftkafka.model.api.history import Deletion, PastEvent
from raftkafka.model.api.log_dirs import DescribedLogDir
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.model.rights import CLUSTER_NAME
from raftkafka.model.risks import Assessment


@frozen
class BrokerFigures:
    node_id: NodeId
    host: str
    port: int
    rack: str | None
    is_leaving: bool
    leaders: int
    replicas: int


@frozen
class ClusterFigures:
    """Counts of the whole cluster, and this node's view of Raft. They contain no names of topics."""

    brokers: tuple[BrokerFigures, ...]
    topics: int
    partitions: int
    term: int
    leader_id: int | None
    commit_index: int
    voters: tuple[int, ...]


@frozen
class Traffic:
    """This node's counters. A histogram has a count for each of the ascending `bounds` in seconds, and one beyond them."""

    records_in: int
    bytes_in: int
    bytes_out: int
    bounds: tuple[float, ...]
    requests: Mapping[str, tuple[int, ...]]
    """Latency histograms by the name of the API."""
    loop_delays: tuple[int, ...]
    term: int
    leader_id: int | None


@frozen
class Changed:
    """A change of the metadata. `topics` has the changed topics that the caller may describe; None asks for a full refresh."""

    index: int
    topics: frozenset[str] | None
    rights: bool
    """The ACLs have changed, so earlier answers may contain what the caller may no longer see."""
    has_deleted_topics: bool


class PartitionView(Protocol):
    """A partition as the metadata has it. `history` has its latest events, oldest first."""

    @property
    def index(self) -> int: ...

    @property
    def leader(self) -> NodeId: ...

    @property
    def replicas(self) -> tuple[NodeId, ...]: ...

    @property
    def isr(self) -> tuple[NodeId, ...]: ...

    @property
    def adding(self) -> tuple[NodeId, ...]: ...

    @property
    def history(self) -> Sequence[PastEvent]: ...


class CallerView(Protocol):
    """A call for which the caller lacks the right raises ApiError, and is written to the audit log."""

    async def ask[Reply: Response](self, request: Request[Reply]) -> Reply:
        """Answer a request that only reads, as if the caller had sent it to this node."""
        ...

    def offers(self, operation: int, resource_type: int, name: str = CLUSTER_NAME) -> bool:
        """Like Kafka's authorized operations (KIP-430): grants nothing, but spares a request that would be refused."""
        ...

    def demand(self, operation: int, *, api: str) -> None:
        """Raises ApiError unless the caller may do this to the cluster. `api` names the request in the audit log."""
        ...

    def cluster(self) -> ClusterFigures:
        """Needs DESCRIBE on the cluster, like the metrics with the same figures. May pause."""
        ...

    def risks(
        self, quorum: DescribeQuorumResponse | None, log_dirs: Mapping[NodeId, Sequence[DescribedLogDir]]
    ) -> Assessment:
        """What stops if any one node stops now. Without the controller's `quorum`, this node's view of Raft applies.

        Needs DESCRIBE on the cluster. Counts all topics, and names those that the caller may describe. May pause.
        """
        ...

    def traffic(self) -> Traffic:
        """Needs DESCRIBE on the cluster."""
        ...

    def moving(self) -> list[tuple[str, int]]:
        """The partitions that are being reassigned, sorted, among the topics that the caller may describe.

        Needs DESCRIBE on the cluster like ListPartitionReassignments, but no controller.
        """
        ...

    def partitions(self, topic: str) -> Sequence[PartitionView]:
        """Empty if there is no such topic, or the caller may not describe it. Nothing is copied, so this takes no time."""
        ...

    def deletions(self) -> list[Deletion]:
        """The latest deletions that this node has applied, of names that the caller may describe; oldest first. May pause."""
        ...

    def mirrored_by(self, topic: str) -> str | None:
        """The link that makes this topic read-only. None if there is none, or the caller may not describe the topic."""
        ...

    def schedules_of(self, topic: str) -> Mapping[str, str | None]:
        """The schedules that are this topic or deliver to it, and that the caller may describe, each with its target.

        Unless the schedule's name tells the target, that needs DESCRIBE_CONFIGS. Without it, the topic itself has None.
        """
        ...

    def broker_configs(self, names: tuple[str, ...]) -> Mapping[NodeId, Mapping[str, str]]:
        """The values of these dynamic configs on each broker that has one, even a stopped broker. Needs DESCRIBE_CONFIGS."""
        ...

    @property
    def has_groups(self) -> bool:
        """Whether the topic of the group coordinators exists. Looking up a coordinator would create it."""
        ...

    @property
    def has_transactions(self) -> bool:
        """Whether the topic of the transaction coordinators exists."""
        ...

    def watch(self, told: Callable[[Changed], None]) -> Callable[[], None]:
        """Call `told` after each change, until the returned function is called."""
        ...
