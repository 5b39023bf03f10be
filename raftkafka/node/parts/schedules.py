"""What delivers the records of schedules."""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.coordinators.schedules.clocks import Clocks
from raftkafka.coordinators.schedules.delivery import DeliveryParts
from raftkafka.coordinators.schedules.receiving import Receiver
from raftkafka.coordinators.schedules.scratch import Scratches
from raftkafka.coordinators.schedules.sending import Sender
from raftkafka.coordinators.schedules.table import Schedules
from raftkafka.coordinators.transactions.producer_ids import ProducerIds
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.raft import Raft, voters_left


def build_schedules(
    given: Given, *, raft: Raft, replicas: ReplicaTable, producer_ids: ProducerIds, has_lease: Callable[[], bool]
) -> Schedules:
    node_id, store = given.settings.node_id, given.store
    receiver = Receiver(replicas=replicas, clock=given.clock, has_lease=has_lease)
    clocks = Clocks(
        node_id=node_id,
        store=store,
        peers=raft.peers,
        clock=given.clock,
        has_other_voters=lambda: voters_left(given, raft) > 1,
    )
    parts = DeliveryParts(
        store=store,
        clock=given.clock,
        clocks=clocks,
        sender=Sender(node_id=node_id, store=store, peers=raft.peers, receiver=receiver),
        scratches=Scratches(given.disk, given.clock),
        has_lease=has_lease,
        new_producer_id=producer_ids.take,
    )
    return Schedules(replicas=replicas, parts=parts, receiver=receiver)
