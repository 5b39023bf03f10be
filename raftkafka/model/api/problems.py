"""DescribeProblems (10036): the background work that fails or stands still on each node."""

from __future__ import annotations

from typing import ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId


@frozen
class DescribeProblems(Request["DescribeProblemsResponse"]):
    """With `all_nodes`, the receiving node also asks the others. Without `with_names`, the response has no subjects and
    no causes that could name one. The node clears `with_names` unless the caller has ALTER on the cluster.
    """

    api_key: ClassVar[int] = 10_036
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    all_nodes: bool = True
    with_names: bool = True


@frozen
class NodeProblem:
    """The `count` problems of a node that have the same task, symptom and cause. The oldest has lasted for `age_ms`.

    `symptom` is `error`, `exception` or `stall`. `subjects` names the first few partitions, links or other units.
    `action` names the remedy. A later release may send other tasks, symptoms and actions.
    """

    node_id: NodeId
    task: str
    symptom: str
    subjects: tuple[str, ...]
    count: int
    cause: str
    age_ms: int
    action: str


@frozen
class DescribeProblemsResponse(Response):
    """Omits other nodes that are fenced. The `silent` nodes have not answered."""

    problems: tuple[NodeProblem, ...] = ()
    silent: tuple[NodeId, ...] = ()
