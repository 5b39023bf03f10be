"""What serves share groups at the leaders of their partitions."""

from __future__ import annotations

from collections.abc import Callable

from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.shares.calls import Calls
from raftkafka.coordinators.shares.dead_letters import DeadLetters
from raftkafka.coordinators.shares.descriptions import ShareDescriptions
from raftkafka.coordinators.shares.holds import Holds
from raftkafka.coordinators.shares.reminders import Reminders
from raftkafka.coordinators.shares.sessions import Sessions
from raftkafka.coordinators.shares.shares import Shares
from raftkafka.coordinators.shares.state_exchange import StateLink
from raftkafka.coordinators.shares.table import ShareTable
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.raft import Raft


def build_shares(
    given: Given,
    *,
    live: LiveSettings,
    raft: Raft,
    replicas: ReplicaTable,
    groups: GroupCoordinator,
    has_lease: Callable[[], bool],
) -> Shares:
    node_id, store = given.settings.node_id, given.store
    dead_letters = DeadLetters(
        node_id=node_id,
        store=store,
        replicas=replicas,
        peers=raft.peers,
        channel=raft.channel,
        clock=given.clock,
        has_lease=has_lease,
        broker_settings=lambda: live.share,
    )
    link = StateLink(node_id=node_id, store=store, groups=groups, peers=raft.peers)
    table = ShareTable(
        node_id=node_id,
        store=store,
        replicas=replicas,
        groups=groups,
        link=link,
        dead_letters=dead_letters,
        clock=given.clock,
    )
    descriptions = ShareDescriptions(node_id=node_id, store=store, peers=raft.peers, table=table)
    sessions = Sessions(table.context.loop_time)
    return Shares(
        table=table,
        sessions=sessions,
        calls=Calls(node_id=node_id, store=store, peers=raft.peers, sessions=sessions),
        descriptions=descriptions,
        groups=groups,
        reminders=Reminders(store=store, groups=groups, leaders=descriptions),
        holds=Holds(table),
    )
