"""The cluster overview: brokers, Raft, counts, risks."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import partial
from typing import Annotated, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.routes import Call, Routes
from raftkafka.console.api.schema import Says
from raftkafka.console.context import Context, or_none
from raftkafka.console.sizes import broker_sizes, log_dirs, log_sizes, tiers_of
from raftkafka.model.api.cluster import DescribeQuorumResponse
from raftkafka.model.api.problems import NodeProblem
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.model.risks import Assessment, Risk, RiskKind, Severity, Subject
from raftkafka.ports.caller_view import ClusterFigures

GLANCE_S: Final = 3.0
"""How long an overview waits for other nodes. Values that are still missing are null."""


Draining = Annotated[bool, Says("it is being drained or removed, and takes no new replicas")]


@frozen
class ClusterQuery:
    sizes: Annotated[bool, Says("false leaves the brokers' sizes null, which is faster with many partitions")] = True


@frozen
class RaftState:
    term: int
    leader_id: int | None
    commit_index: int
    voters: tuple[int, ...]
    observers: tuple[int, ...]
    lag: Annotated[Mapping[str, int], Says("missing Raft entries by node id; nodes with unknown progress are omitted")]


@frozen
class BrokerState:
    id: int
    host: str
    port: int
    rack: str | None
    state: Literal["online", "fenced", "offline"]
    draining: Draining
    leaders: int
    replicas: int
    size_bytes: Annotated[int | None, Says("the size of its logs; null if the broker does not respond")]


@frozen
class Counts:
    """As in the risks, a replica on a node that is down is neither in sync nor a leader, even before it is fenced."""

    topics: int
    partitions: int
    under_replicated: int
    under_min_isr: int
    offline: int
    groups: Annotated[int | None, Says("null unless every coordinator responds")]


@frozen
class ClusterThroughput:
    """The write rate of all topics that the caller may describe."""

    records_in_per_s: float
    bytes_in_per_s: float


@frozen
class WorkProblem:
    """Background work of one node that fails or stalls."""

    node_id: int
    task: str
    symptom: Annotated[str, Says("error, exception or stall")]
    subjects: Annotated[tuple[str, ...], Says("the first few; empty without ALTER on the cluster")]
    count: Annotated[int, Says("the number of problems with this task, symptom and cause")]
    cause: str
    age_ms: Annotated[int, Says("the age of the oldest of them")]


@frozen
class ClusterRisk:
    """Something that has stopped, stops if one of `nodes` stops, or needs attention."""

    kind: str
    severity: Severity
    lasting: Annotated[bool, Says("whether it remains when all nodes are running and in sync")]
    subject: Subject
    nodes: tuple[int, ...]
    waits_for: Annotated[tuple[int, ...], Says("the nodes that the remedy applies to")]
    partitions: int
    topic_count: int
    topics: Annotated[tuple[str, ...], Says("up to 100 of the topics that the caller may describe")]
    detail: str
    summary: str
    action: str
    remedy: str
    command: str | None
    problem: Annotated[WorkProblem | None, Says("null unless the kind is work_stalled or work_failing")]


@frozen
class ClusterBackup:
    complete_age_ms: Annotated[int | None, Says("the age of the last complete point; null if there is none")]


@frozen
class Cluster:
    cluster_id: str
    controller_id: int | None
    raft: RaftState
    brokers: tuple[BrokerState, ...]
    counts: Counts
    backup: Annotated[ClusterBackup | None, Says("null if it is off, or the controller has not answered")]
    healthy: Annotated[bool, Says("true if there are no risks, other than `settings_differ`")]
    single_node: Annotated[bool, Says("the cluster has one node, so too_few_voters and single_replica are expected")]
    risks: Annotated[tuple[ClusterRisk, ...], Says("the most urgent first")]
    throughput: Annotated[
        ClusterThroughput | None, Says("null until it has been measured, a second after the first request")
    ]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/cluster", "Brokers, Raft state and cluster-wide counts")
async def get_cluster(call: Call[ClusterQuery, None]) -> Cluster:
    """Needs DESCRIBE on the cluster. The first request starts the measurement of the write rates. The node then
    samples them every five seconds, or less often above 5,000 partitions, until 30 seconds after the last request.
    """
    context = call.context
    figures = await in_slices(context.broker.view.cluster)
    described = or_none(asyncio.wait_for((await context.admin()).describe_backup(), GLANCE_S))
    checked = or_none(asyncio.wait_for((await context.admin()).check_node_files(), GLANCE_S))
    sized = log_dirs(context, topics=None if call.query.sizes else ())
    asked = quorum_of(context), _groups(context), sized, tiers_of(context, ()), described, checked
    listed = or_none(asyncio.wait_for((await context.admin()).describe_problems(), GLANCE_S))
    (quorum, groups, dirs, tiers, backup, files), problems = await asyncio.gather(asyncio.gather(*asked), listed)
    assessment = (await in_slices(context.broker.view.risks, quorum, dirs)).with_store(tiers, backup)
    if files is not None:  # a silent node delays the answer beyond a glance, and has risks of its own
        assessment = assessment.with_files(files)
    assessment = assessment.with_problems(problems)
    age_ms = backup.complete_age_ms if backup and backup.complete_age_ms >= 0 else None
    leader = figures.leader_id if assessment.has_controller else None
    context.throughput.look(partial(log_sizes, context))  # not earlier: its first sample would delay this answer
    rate = context.throughput.total
    return Cluster(
        cluster_id=context.node.cluster_id(),
        controller_id=leader,
        raft=RaftState(
            term=figures.term,
            leader_id=leader,
            commit_index=figures.commit_index,
            voters=figures.voters,
            observers=() if quorum is None else tuple(sorted(each.node_id for each in quorum.observers)),
            lag={} if quorum is None else _lag(quorum),
        ),
        brokers=brokers_of(figures, quorum, assessment, broker_sizes(dirs) if call.query.sizes else {}),
        backup=ClusterBackup(complete_age_ms=age_ms) if backup and backup.is_enabled else None,
        healthy=assessment.healthy,
        single_node=assessment.is_single_node,
        risks=tuple(map(_risk, assessment.risks)),
        counts=Counts(
            topics=figures.topics,
            partitions=figures.partitions,
            under_replicated=assessment.under_replicated,
            under_min_isr=assessment.partitions_with(RiskKind.NO_LEADER, RiskKind.BELOW_MIN_ISR),
            offline=assessment.partitions_with(RiskKind.NO_LEADER),
            groups=groups,
        ),
        throughput=None
        if rate is None
        else ClusterThroughput(
            records_in_per_s=round(rate.records_per_s, 1), bytes_in_per_s=round(rate.bytes_per_s, 1)
        ),
    )


def brokers_of(
    figures: ClusterFigures, quorum: DescribeQuorumResponse | None, assessment: Assessment, sizes: Mapping[NodeId, int]
) -> tuple[BrokerState, ...]:
    connected = (
        set() if quorum is None else {each.node_id for each in (*quorum.voters, *quorum.observers) if each.connected}
    )
    down = assessment.down
    return tuple(
        BrokerState(
            id=each.node_id,
            host=each.host,
            port=each.port,
            rack=each.rack,
            state="online" if each.node_id not in down else "fenced" if each.node_id in connected else "offline",
            draining=each.is_leaving,
            leaders=each.leaders,
            replicas=each.replicas,
            size_bytes=sizes.get(each.node_id),
        )
        for each in figures.brokers
    )


async def quorum_of(context: Context) -> DescribeQuorumResponse | None:
    admin = await context.admin()
    return await or_none(asyncio.wait_for(admin.describe_quorum(), GLANCE_S))


async def _groups(context: Context) -> int | None:
    admin = await context.admin()
    gaps: list[Exception] = []
    found = await or_none(asyncio.wait_for(admin.list_groups(on_offline=gaps.append), GLANCE_S))
    return None if found is None or gaps else len(found)


def _risk(risk: Risk) -> ClusterRisk:
    return ClusterRisk(
        kind=risk.kind.value,
        severity=risk.kind.severity,
        lasting=risk.lasting,
        subject=risk.subject,
        nodes=risk.nodes,
        waits_for=risk.waits_for,
        partitions=risk.partitions,
        topic_count=risk.topic_count,
        topics=risk.topics,
        detail=risk.detail,
        summary=risk.summary,
        action=risk.action.value,
        remedy=risk.remedy,
        command=risk.command,
        problem=None if risk.problem is None else _problem(risk.problem),
    )


def _problem(problem: NodeProblem) -> WorkProblem:
    return WorkProblem(
        node_id=problem.node_id,
        task=problem.task,
        symptom=problem.symptom,
        subjects=problem.subjects,
        count=problem.count,
        cause=problem.cause,
        age_ms=problem.age_ms,
    )


def _lag(quorum: DescribeQuorumResponse) -> dict[str, int]:
    return {
        str(each.node_id): max(0, quorum.commit_index - each.log_end_index)
        for each in (*quorum.voters, *quorum.observers)
        if each.log_end_index >= 0
    }
