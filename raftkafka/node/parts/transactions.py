"""The coordinator of transactions."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.internal_topic import InternalTopic
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.transactions.coordinator import TransactionCoordinator
from raftkafka.coordinators.transactions.marker_writing import MarkerWriter
from raftkafka.coordinators.transactions.statistics import CountingMarkerSender, TransactionStatisticsReader
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.ids import ProducerId
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.raft import Raft, voters_left
from raftkafka.settings.values import TransactionSettings


def build_transactions(
    given: Given,
    *,
    raft: Raft,
    replicas: ReplicaTable,
    groups: GroupCoordinator,
    has_lease: Callable[[], bool],
    take_id: Callable[[], Awaitable[ProducerId]],
) -> tuple[TransactionCoordinator, TransactionStatisticsReader]:
    settings, store = given.settings.transactions, given.store
    writer = MarkerWriter(replicas=replicas, clock=given.clock, on_marked=groups.transaction_ended)

    def on_change(_: Image, changes: Changes) -> None:
        if changes.topics_deleted:
            in_slices(writer.forget_topics, frozenset(changes.topics_deleted))

    store.subscribe(on_change)
    sender = CountingMarkerSender(
        node_id=given.settings.node_id, store=store, peers=raft.peers, writer=writer, timeout_s=given.timeout_s
    )
    transactions = TransactionCoordinator(
        topic=InternalTopic(
            store=store,
            channel=raft.channel,
            topic=lambda: _topic(settings, voters=voters_left(given, raft)),
            timeout_s=given.timeout_s,
        ),
        settings=settings,
        clock=given.clock,
        has_lease=has_lease,
        writer=writer,
        take_id=take_id,
        sender=sender,
    )
    return transactions, TransactionStatisticsReader(
        transactions=transactions, sender=sender, replicas=replicas, clock=given.clock
    )


def _topic(settings: TransactionSettings, *, voters: int) -> NewTopic:
    replicas = settings.replication_factor(voters)
    min_isr = settings.topic_min_isr if settings.topic_min_isr is not None else min(2, replicas)
    return NewTopic(
        name=TRANSACTIONS_TOPIC,
        num_partitions=settings.topic_num_partitions,
        replication_factor=replicas,
        configs=(
            ("cleanup.policy", "compact"),
            ("compression.type", "producer"),
            ("min.insync.replicas", str(min_isr)),
            ("segment.bytes", str(settings.topic_segment_bytes)),
        ),
    )
