"""A snapshot of this broker for metrics. It is read at scrape time, so the hot path pays nothing.

The reading may pause, so values of different partitions may be some milliseconds apart.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.summary import summarize
from raftkafka.broker.logs.log_dirs import LogDirs
from raftkafka.broker.membership.file_watch import FileWatch
from raftkafka.broker.membership.registration import Registration
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.risks import Disks, assess_image, own_quorum
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.metadata.image import Image
from raftkafka.model.api.links import DescribedLink
from raftkafka.model.api.node_files import CheckNodeFilesResponse
from raftkafka.model.ids import NO_NODE, NodeId, Offset, PartitionIndex, Term, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.consensus import Consensus
from raftkafka.ports.probe import (
    BrokerStatistics,
    ClusterStatistics,
    PartitionStatistics,
    RaftPeerStatistics,
    RaftStatistics,
    ScheduleStatistics,
    ShareStatistics,
    TierStatistics,
    TraceStatistics,
    TransactionStatistics,
    ZooKeeperStatistics,
)


class StatisticsReader:
    def __init__(
        self,
        *,
        consensus: Consensus,
        store: MetadataStore,
        replicas: ReplicaTable,
        log_dirs: LogDirs,
        hangs: Callable[[], tuple[tuple[str, bool], ...]],
        membership: Registration,
        groups: GroupCoordinator,
        shares: Callable[[], ShareStatistics],
        transactions: Callable[[], TransactionStatistics],
        clock: Clock,
        disks: Callable[[], Disks] = dict,
        schedules: Callable[[], tuple[ScheduleStatistics, ...]] = tuple,
        links: Callable[[], tuple[DescribedLink, ...]] = tuple,
        zookeeper: Callable[[], ZooKeeperStatistics] | None = None,
        traces: Callable[[], TraceStatistics] | None = None,
        tiers: Callable[[], TierStatistics] | None = None,
        backup_interval_ms: int | None = None,
        certificates: Callable[[], tuple[tuple[str, float], ...]] = lambda: (),
        files: FileWatch | None = None,
    ) -> None:
        self._consensus = consensus
        self._store = store
        self._replicas = replicas
        self._log_dirs = log_dirs
        self._hangs = hangs
        self._membership = membership
        self._groups = groups
        self._shares = shares
        self._schedules = schedules
        self._transactions = transactions
        self._clock = clock
        self._disks = disks
        self._links = links
        self._zookeeper = zookeeper
        self._traces = traces
        self._tiers = tiers
        self._backup_interval_ms = backup_interval_ms
        self._certificates = certificates
        self._files = files
        self._problems = node_problems()
        self._leader_changes = 0
        self._counted_term: Term | None = None
        self._cluster: tuple[Image, ClusterStatistics] | None = None
        consensus.on_leader_change(self._leader_changed)

    def __call__(self) -> BrokerStatistics:
        consensus, interval_ms = self._consensus, self._backup_interval_ms
        return BrokerStatistics(
            node_id=consensus.node_id,
            cluster_id=self._store.image.cluster_id,
            is_fenced=self._membership.fenced,
            raft=self._raft(),
            time_ms=self._clock.now_ms(),
            cluster=self._of_cluster() if consensus.is_leader else None,
            log_directories=tuple([each for each, _ in self._log_dirs.contents()]),
            hangs=self._hangs(),
            partitions=tuple([_partition(each) for each in sliced(self._replicas)]),
            groups=self._groups.statistics(self._lag),
            shares=self._shares(),
            schedules=self._schedules(),
            transactions=self._transactions(),
            links=self._links(),
            zookeeper=None if self._zookeeper is None else self._zookeeper(),
            traces=None if self._traces is None else self._traces(),
            tiers=None if self._tiers is None else self._tiers(),
            backup_s=(self._store.image.backup.saved.complete_ms / 1000, interval_ms / 1000) if interval_ms else None,
            certificates=self._certificates(),
            file_problems=() if self._files is None else self._files.own_problems(),
            problems=summarize(self._problems, consensus.node_id, with_names=False),
            waiting_requests=sum(len(each.waiting_commits) for each in sliced(self._replicas)),
        )

    def _leader_changed(self, leader: NodeId | None, term: Term) -> None:
        # A node that loses the leader and finds it again in the same term has seen no election.
        if leader is not None and term != self._counted_term:
            self._counted_term = term
            self._leader_changes += 1

    def _raft(self) -> RaftStatistics:
        consensus = self._consensus
        leader, last_index = consensus.leader_id, consensus.last_index
        voters = consensus.voters()
        peers = [(each, True) for each in voters] + [(each, False) for each in consensus.observers()]
        return RaftStatistics(
            term=consensus.term,
            is_leader=consensus.is_leader,
            leader_id=-1 if leader is None else leader,
            commit_index=consensus.commit_index,
            applied_index=consensus.applied_index,
            last_index=last_index,
            leader_silence_s=consensus.leader_silence_s,
            backoff_s=consensus.slack_s(),
            leader_changes=self._leader_changes,
            voters=len(voters),
            votes=tuple([(each.node_id, each.has_vote) for each in voters]) if consensus.is_leader else (),
            peers=tuple(
                [
                    RaftPeerStatistics(
                        node_id=each.node_id,
                        is_voter=is_voter,
                        is_connected=each.connected,
                        entries_behind=last_index - each.match_index if each.match_index >= 0 else None,
                    )
                    for each, is_voter in peers
                    if each.node_id != consensus.node_id
                ]
            ),
        )

    def _of_cluster(self) -> ClusterStatistics:
        """The counts change only with the image. The risks also depend on votes and disks."""
        image = self._store.image
        if self._cluster is None or self._cluster[0] is not image:
            self._cluster = (image, _cluster(image))
        counts = self._cluster[1]
        found = assess_image(image, own_quorum(self._consensus), self._disks(), is_visible=lambda _: False)
        if self._files is not None:
            found = found.with_files(CheckNodeFilesResponse(problems=self._files.known_problems()))
        return replace(counts, risks=found.risks)

    def _lag(self, topic: str, partition: PartitionIndex, offset: Offset | None) -> int | None:
        topic_id = self._store.image.topic_ids.get(topic)
        replica = None if topic_id is None else self._replicas.get(TopicIdPartition(topic_id, partition))
        if replica is None or replica.offline is not None or replica.state is None:
            return None
        # A follower's high watermark lags by one fetch, so it may be below the committed offset.
        return max(0, replica.high_watermark - (replica.earliest_offset if offset is None else offset))


def _partition(partition: Partition) -> PartitionStatistics:
    state = partition.state
    return PartitionStatistics(
        topic=partition.topic,
        partition=partition.topic_partition.partition,
        is_leader=partition.is_leader,
        log_start_offset=partition.earliest_offset,
        high_watermark=partition.high_watermark,
        log_end_offset=partition.log.log_end_offset,
        size_bytes=partition.log.size_bytes,
        # As in Kafka, replicas that a reassignment is adding do not make a partition under-replicated.
        replicas=len(state.replicas) - len(state.adding) if state is not None else 0,
        isr_size=len(state.isr) if state is not None else 0,
        least_isr=partition.leader.least_isr if partition.leader is not None else 0,
        has_leader=state is None or state.leader != NO_NODE,
        bytes_in=partition.appender.bytes_in,
        records_in=partition.appender.records_in,
        bytes_out=partition.counters.bytes_out,
        is_offline=partition.offline is not None,
    )


def _cluster(image: Image) -> ClusterStatistics:
    partitions = leaderless = moved = 0
    for topic in image.topics.values():
        partitions += len(topic.partitions)
        for partition in sliced(topic.partitions):
            if partition.leader == NO_NODE:
                leaderless += 1
            elif partition.leader != partition.preferred_leader:
                moved += 1
    members = image.members()
    fenced = sum(broker.fenced for broker in members.values())
    return ClusterStatistics(
        brokers_active=len(members) - fenced,
        brokers_fenced=fenced,
        topics=len(image.topics),
        partitions=partitions,
        partitions_without_leader=leaderless,
        partitions_off_preferred_leader=moved,
    )
