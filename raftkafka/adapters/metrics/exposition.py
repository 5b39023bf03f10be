"""Renders a node's metrics in the Prometheus text format 0.0.4, one family at a time.

The client library's renderer blocks the event loop ten times as long and cannot be interrupted. Invariant: the
lines of a metric are contiguous, as the format requires, and metrics follow the order of the table.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from heapq import nlargest
from operator import attrgetter, itemgetter
from typing import Final

from raftkafka.adapters.metrics import table
from raftkafka.adapters.metrics.histogram import Histogram
from raftkafka.adapters.metrics.table import Metric
from raftkafka.model.api.links import DescribedLink, LinkState, MirrorState
from raftkafka.model.api.problems import NodeProblem
from raftkafka.model.risks import RiskKind
from raftkafka.model.slices import sliced
from raftkafka.ports.probe import (
    BrokerStatistics,
    GroupOffsetStatistics,
    GroupStatistics,
    LogDirectoryStatistics,
    PartitionStatistics,
    RaftStatistics,
    ShareOffsetStatistics,
    ShareStatistics,
    TraceStatistics,
    TransactionStatistics,
    ZooKeeperStatistics,
)

PARTITIONS_WITH_SERIES_MAX: Final = 2000
"""Each partition has twelve series. With more partitions, a scrape would take megabytes and keep the event loop busy."""
MIRRORS_WITH_SERIES_MAX: Final = 2000
"""The source decides how many topics a link has. Those with the largest lag get series, so that alerts see them."""

Sample = tuple[tuple[str, ...], float]
"""The label values, in the order of the table, and the sample value."""

_OUTCOMES: Final = ("accepted", "rejected", "released", "timed_out", "abandoned", "exhausted")
_LOSSES: Final = ("given_up", "expired", "compacted")
_RISKS_NOT_COUNTED: Final = (
    RiskKind.STORE_FAILING,
    RiskKind.BACKUP_OLD,
    RiskKind.FILES_UNCHECKED,
    RiskKind.WORK_STALLED,
    RiskKind.WORK_FAILING,
    RiskKind.WORK_UNCHECKED,
    RiskKind.SETTINGS_DIFFER,
)
"""The controller does not ask for these during a scrape. Each node has metrics of its own for most of them."""


def family(metric: Metric, samples: Iterable[Sample]) -> str:
    """The lines of one counter or gauge."""
    lines = [_head(metric)]
    lines += [f"{metric.name}{_labels(metric, labels)} {_number(value)}\n" for labels, value in samples]
    return "".join(lines)


def value(metric: Metric, number: float) -> str:
    """The lines of a metric without labels."""
    return f"{_head(metric)}{metric.name} {_number(number)}\n"


def histograms(metric: Metric, samples: Iterable[tuple[tuple[str, ...], Histogram]]) -> str:
    """The lines of one histogram, which may have labels."""
    name = metric.name
    lines = [_head(metric)]
    for labels, seen in samples:
        own = "".join(f'{key}="{_escaped(of)}",' for key, of in zip(metric.labels, labels, strict=True))
        buckets = seen.buckets()
        lines += [f'{name}_bucket{{{own}le="{end}"}} {_number(count)}\n' for end, count in buckets]
        braces = _labels(metric, labels)
        lines.append(f"{name}_sum{braces} {_number(seen.sum)}\n{name}_count{braces} {_number(buckets[-1][1])}\n")
    return "".join(lines)


def states(statistics: BrokerStatistics) -> Iterator[str]:
    """Render the metrics that are read at scrape time."""
    partitions = statistics.partitions
    yield family(table.NODE_INFO, [((statistics.cluster_id, str(statistics.node_id)), 1)])
    yield value(table.CLOCK, statistics.time_ms / 1000)
    yield value(table.WAITING_REQUESTS, statistics.waiting_requests)
    yield value(table.FENCED, statistics.is_fenced)
    yield family(table.CERTIFICATE_EXPIRY, [((name,), ends) for name, ends in statistics.certificates])
    yield value(table.FILE_PROBLEMS, sum(each.prevents_restart for each in statistics.file_problems))
    yield from _problems(statistics.problems)
    yield from _raft(statistics.raft)
    yield from _cluster(statistics)
    yield from _log_directories(statistics.log_directories)
    yield family(table.DISK_HUNG, [((path,), hangs) for path, hangs in statistics.hangs])
    yield value(table.PARTITIONS, len(partitions))
    yield value(table.LEADER_PARTITIONS, sum(each.is_leader for each in partitions))
    yield value(table.UNDER_REPLICATED, sum(each.is_under_replicated for each in partitions))
    yield value(table.UNDER_MIN_ISR, sum(each.is_under_min_isr for each in partitions))
    yield value(table.LEADERLESS, sum(not each.has_leader for each in partitions))
    yield value(table.OFFLINE_REPLICAS, sum(each.is_offline for each in partitions))
    yield value(table.UNEXPORTED, max(0, len(partitions) - PARTITIONS_WITH_SERIES_MAX))
    yield from _groups(statistics.groups)
    yield from _shares(statistics.shares)
    yield family(table.SCHEDULED_RECORDS, [((each.topic,), each.waiting) for each in statistics.schedules])
    yield family(table.SCHEDULE_LATENESS, [((each.topic,), each.late_s) for each in statistics.schedules])
    yield from _transactions(statistics.transactions)
    yield from _links(statistics.links)
    yield from _link_lags(statistics.links)
    yield from _zookeeper(statistics.zookeeper)
    yield from _traces(statistics.traces)
    tiers = statistics.tiers
    for field, metric in table.OF_TIERS.items():
        yield family(metric, [((), getattr(tiers, field))] if tiers else [])
    yield family(table.TIER_PROBLEMS, [((work,), count) for work, count, _ in tiers.works] if tiers else [])
    yield family(table.TIER_FAILURES, [((work,), count) for work, _, count in tiers.works] if tiers else [])
    for at, metric in enumerate(table.OF_BACKUP):
        yield family(metric, [((), statistics.backup_s[at])] if statistics.backup_s else [])
    yield from _partition_series(partitions[:PARTITIONS_WITH_SERIES_MAX])


def _problems(problems: Iterable[NodeProblem]) -> Iterator[str]:
    counts: Counter[tuple[str, str]] = Counter()
    ages_s: dict[tuple[str, str], float] = {}
    for each in problems:
        labels = (each.task, each.symptom)
        counts[labels] += each.count
        ages_s[labels] = max(each.age_ms / 1000, ages_s.get(labels, 0.0))
    yield family(table.BACKGROUND_PROBLEMS, sorted(counts.items()))
    yield family(table.BACKGROUND_PROBLEM_AGE, sorted(ages_s.items()))


def _raft(raft: RaftStatistics) -> Iterator[str]:
    yield value(table.RAFT_HAS_QUORUM, raft.leader_id >= 0)
    yield value(table.RAFT_TERM, raft.term)
    yield value(table.RAFT_IS_LEADER, raft.is_leader)
    yield value(table.RAFT_LEADER_ID, raft.leader_id)
    silence_s = raft.leader_silence_s
    yield family(table.RAFT_LEADER_SILENCE, [] if silence_s is None else [((), silence_s)])
    yield value(table.RAFT_BACKOFF, raft.backoff_s)
    yield value(table.RAFT_LEADER_CHANGES, raft.leader_changes)
    yield value(table.RAFT_LAST_INDEX, raft.last_index)
    yield value(table.RAFT_COMMIT_INDEX, raft.commit_index)
    yield value(table.RAFT_APPLIED_INDEX, raft.applied_index)
    yield value(table.RAFT_VOTERS, raft.voters)
    yield family(table.RAFT_VOTER_HAS_VOTE, [((str(node_id),), has_vote) for node_id, has_vote in raft.votes])
    yield value(table.RAFT_OBSERVERS, sum(not each.is_voter for each in raft.peers))
    yield family(table.RAFT_PEER_CONNECTED, [((str(each.node_id),), each.is_connected) for each in raft.peers])
    behind = [(each.node_id, each.entries_behind) for each in raft.peers]
    yield family(
        table.RAFT_PEER_BEHIND, [((str(node_id),), entries) for node_id, entries in behind if entries is not None]
    )


def _cluster(statistics: BrokerStatistics) -> Iterator[str]:
    cluster = statistics.cluster
    brokers: list[Sample] = []
    if cluster is not None:
        brokers = [(("active",), cluster.brokers_active), (("fenced",), cluster.brokers_fenced)]
    yield family(table.CLUSTER_BROKERS, brokers)
    yield family(table.CLUSTER_TOPICS, [((), cluster.topics)] if cluster else [])
    yield family(table.CLUSTER_PARTITIONS, [((), cluster.partitions)] if cluster else [])
    yield family(table.CLUSTER_LEADERLESS, [((), cluster.partitions_without_leader)] if cluster else [])
    yield family(table.CLUSTER_MOVED, [((), cluster.partitions_off_preferred_leader)] if cluster else [])
    found = [each.kind for each in cluster.risks] if cluster else []
    kinds = [kind for kind in RiskKind if kind not in _RISKS_NOT_COUNTED]
    risks: list[Sample] = [((kind.value, kind.severity), found.count(kind)) for kind in kinds]
    yield family(table.CLUSTER_RISKS, risks if cluster else [])


def _log_directories(directories: tuple[LogDirectoryStatistics, ...]) -> Iterator[str]:
    yield family(table.LOG_DIRECTORY_ONLINE, [((each.path,), each.is_online) for each in directories])
    yield family(table.LOG_DIRECTORY_SIZE, [((each.path,), each.size_bytes) for each in directories])
    free = [(each.path, each.free_bytes) for each in directories]
    yield family(table.LOG_DIRECTORY_FREE, [((path,), count) for path, count in free if count is not None])
    capacity = [(each.path, each.capacity_bytes) for each in directories]
    yield family(table.LOG_DIRECTORY_CAPACITY, [((path,), count) for path, count in capacity if count is not None])
    yield value(table.OFFLINE_LOG_DIRECTORIES, sum(not each.is_online for each in directories))


def _groups(groups: GroupStatistics) -> Iterator[str]:
    yield family(table.GROUPS, [((state,), count) for state, count in groups.states])
    yield value(table.GROUP_MEMBERS, groups.members)
    yield value(table.GROUPS_LOADING, groups.loading)
    yield value(table.GROUP_REBALANCES, groups.rebalances)
    yield value(table.OFFSET_COMMITS, groups.commits)
    yield value(table.GROUP_OFFSETS_UNEXPORTED, groups.committed_offsets - len(groups.offsets))
    # A negative offset is no position, and a query would compute a lag from it.
    labelled = [(_of_group(each), each) for each in groups.offsets if each.committed_offset >= 0]
    name = table.COMMITTED_OFFSET.name
    yield _head(table.COMMITTED_OFFSET) + "".join(
        [f"{name}{labels} {each.committed_offset}\n" for labels, each in labelled]
    )
    name = table.GROUP_LAG.name
    yield _head(table.GROUP_LAG) + "".join(
        [f"{name}{labels} {each.lag}\n" for labels, each in labelled if each.lag is not None]
    )


def _shares(shares: ShareStatistics) -> Iterator[str]:
    groups = shares.groups
    yield value(table.SHARE_SESSIONS, shares.sessions)
    yield value(table.SHARE_PARTITIONS, shares.loaded_partitions)
    yield family(
        table.SHARE_OUTCOMES,
        [((each.group, name), each.outcomes.get(name, 0)) for each in groups for name in _OUTCOMES],
    )
    yield family(table.DEAD_LETTERS, [((each.group,), each.outcomes.get("dead_letters", 0)) for each in groups])
    yield family(table.BLOCKED_LETTERS, [((each.group,), each.blocked_letters) for each in groups])
    yield family(
        table.LOST_RECORDS, [((each.group, name), each.outcomes.get(name, 0)) for each in groups for name in _LOSSES]
    )
    yield family(table.OLDEST_WAITING, [((group,), seconds) for group, seconds in shares.oldest_waiting_s])
    yield value(table.SHARE_OFFSETS_UNEXPORTED, shares.omitted_offsets)
    labelled = [(_of_group(each), each) for each in shares.offsets]
    for field, metric in table.OF_SHARE_PARTITIONS.items():
        name, read = metric.name, attrgetter(field)
        yield _head(metric) + "".join(
            [f"{name}{labels} {number}\n" for labels, each in labelled if (number := read(each)) is not None]
        )


def _transactions(transactions: TransactionStatistics) -> Iterator[str]:
    yield value(table.OPEN_TRANSACTIONS, transactions.open)
    yield value(table.OLDEST_TRANSACTION, transactions.oldest_open_s)
    yield value(table.HANGING_TRANSACTIONS, transactions.hanging_partitions)
    outcomes = ("committed", "aborted", "timed_out")
    yield family(table.TRANSACTIONS_ENDED, [((each,), getattr(transactions, each)) for each in outcomes])


def _links(links: tuple[DescribedLink, ...]) -> Iterator[str]:
    yield family(
        table.LINK_STATE, [((link.name, each.name.lower()), link.state is each) for link in links for each in LinkState]
    )
    counts = Counter([(link.name, topic.state) for link in links for topic in sliced(link.topics)])
    yield family(
        table.LINK_TOPICS,
        [((link.name, each.name.lower()), counts[link.name, each]) for link in links for each in MirrorState],
    )
    yield family(
        table.LINK_SILENCE, [((link.name,), link.silent_ms / 1000) for link in links if link.state is LinkState.ACTIVE]
    )
    yield family(
        table.LINK_PROBLEMS,
        [
            ((link.name,), len(link.problems) + sum([each.problem is not None for each in sliced(link.topics)]))
            for link in links
            if link.state is not LinkState.PROMOTED
        ],
    )


def _link_lags(links: tuple[DescribedLink, ...]) -> Iterator[str]:
    """A topic whose lag is unknown does not hide the lag of the others."""
    sums: list[Sample] = []
    unknown: list[Sample] = []
    lags: list[Sample] = []
    for link in links:
        if link.state is LinkState.PROMOTED:
            continue
        mirrored = [each for each in sliced(link.topics) if each.state is not MirrorState.PROMOTED]
        known = [((link.name, each.name), each.lag) for each in sliced(mirrored) if each.lag >= 0]
        if known or (not mirrored and link.lag >= 0):
            sums.append(((link.name,), sum([lag for _, lag in known])))
        unknown.append(((link.name,), len(mirrored) - len(known)))
        lags += known
    yield family(table.LINK_LAG, sums)
    yield family(table.LINK_UNKNOWN_LAGS, unknown)
    largest = nlargest(MIRRORS_WITH_SERIES_MAX, sliced(lags), key=itemgetter(1))
    yield family(table.LINK_TOPIC_LAG, sliced(largest))
    yield value(table.LINK_TOPICS_UNEXPORTED, len(lags) - len(largest))


def _zookeeper(port: ZooKeeperStatistics | None) -> Iterator[str]:
    """Yield no series if the node has no ZooKeeper port."""
    yield family(table.ZOOKEEPER_OUTSTANDING, [((), port.outstanding)] if port else [])
    yield family(table.ZOOKEEPER_WATCHES, [((), port.watches)] if port else [])
    yield family(table.ZOOKEEPER_SESSIONS, [((), port.sessions)] if port else [])
    yield family(table.ZOOKEEPER_NODES, [((), port.nodes)] if port else [])
    yield family(table.ZOOKEEPER_EPHEMERALS, [((), port.ephemerals)] if port else [])
    yield family(table.ZOOKEEPER_BYTES, [((), port.data_bytes)] if port else [])


def _traces(traces: TraceStatistics | None) -> Iterator[str]:
    """Yield no series if tracing is off."""
    yield family(table.SPANS_EXPORTED, [((), traces.exported)] if traces else [])
    dropped = [(("collector",), traces.refused), (("queue",), traces.overflowed)] if traces else []
    yield family(table.SPANS_DROPPED, dropped)


def _partition_series(partitions: tuple[PartitionStatistics, ...]) -> Iterator[str]:
    # Topic names are `[A-Za-z0-9._-]+`, so no label value here needs escaping.
    labels = [f'{{topic="{partition.topic}",partition="{partition.partition}"}}' for partition in partitions]
    for field, metric in table.OF_PARTITIONS.items():
        name, read = metric.name, attrgetter(field)
        samples = [f"{name}{label} {read(each):d}\n" for label, each in zip(labels, partitions, strict=True)]
        yield _head(metric) + "".join(samples)


def _of_group(each: GroupOffsetStatistics | ShareOffsetStatistics) -> str:
    return f'{{group="{_escaped(each.group)}",topic="{each.topic}",partition="{each.partition}"}}'


def _head(metric: Metric) -> str:
    return f"# HELP {metric.name} {metric.meaning}\n# TYPE {metric.name} {metric.kind}\n"


def _labels(metric: Metric, values: tuple[str, ...]) -> str:
    if not values:
        return ""
    pairs = ",".join(f'{key}="{_escaped(of)}"' for key, of in zip(metric.labels, values, strict=True))
    return f"{{{pairs}}}"


def _escaped(text: str) -> str:
    return text.replace("\\", r"\\").replace("\n", r"\n").replace('"', r"\"")


def _number(number: float) -> str:
    return str(int(number)) if number == int(number) else repr(number)
