"""The controller and the list of its services. Links, the object store and the backup add theirs later."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from random import Random

from raftkafka.broker.controller.balancing import Balancing
from raftkafka.broker.controller.controller import Controller, Guard
from raftkafka.broker.controller.disk_watch import DiskWatch
from raftkafka.broker.controller.fencing import Fencing
from raftkafka.broker.controller.heartbeats import Heartbeats
from raftkafka.broker.controller.initialization import Initialization
from raftkafka.broker.controller.leader_balance import LeaderBalance
from raftkafka.broker.controller.leadership import Leadership
from raftkafka.broker.controller.lockout_guard import LockoutProtection
from raftkafka.broker.controller.migration import Migration
from raftkafka.broker.controller.plain_changes import PlainChanges
from raftkafka.broker.controller.queue import ControllerQueue
from raftkafka.broker.controller.replica_mover import Mover
from raftkafka.broker.controller.returning_voters import ReturningVoters
from raftkafka.broker.controller.successors import Successors
from raftkafka.broker.controller.topic_changes import TopicChanges
from raftkafka.broker.controller.topics_guard import TopicsProtection
from raftkafka.broker.controller.voter_changes import VoterChanges
from raftkafka.broker.controller.zookeeper import ZooKeeperChanges
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.decide.kafka_znodes import Rules
from raftkafka.model.features import SUPPORTED, FeatureRange
from raftkafka.model.ids import TimestampMs, TopicId
from raftkafka.ports.consensus import Consensus
from raftkafka.ports.peer import Peers
from raftkafka.ports.probe import Probe
from raftkafka.settings.values import Settings


def build_controller(
    *,
    settings: Settings,
    consensus: Consensus,
    queue: ControllerQueue,
    store: MetadataStore,
    peers: Peers,
    disks: DiskWatch,
    probe: Probe,
    random: Random,
    new_cluster_id: Callable[[], str],
    new_topic_id: Callable[[], TopicId],
    now_ms: Callable[[], TimestampMs],
    step_down: Callable[[], None],
    known_features: FeatureRange = SUPPORTED,
    guard: Guard | None = None,
) -> Controller:
    """The controller, with the services that every node has."""
    own = settings.controller
    submit = queue.submit
    leadership = Leadership(settings=own, consensus=consensus, queue=queue, store=store)
    has_registry = settings.schema_registry_listener is not None
    session_s = own.broker_session_timeout_ms / 1000
    migration = Migration(consensus=consensus, store=store, submit=submit, step_down=step_down, session_s=session_s)
    controller = Controller(
        leadership=leadership,
        queue=queue,
        store=store,
        guard=guard,
        protections=(TopicsProtection(has_registry=has_registry), LockoutProtection(settings)),
        migration=migration.routes(),
    )

    returning = ReturningVoters(settings=own, consensus=consensus, store=store, submit=submit)
    successors = Successors(store=store, peers=peers, submit=submit)
    leader_balance = LeaderBalance(settings=own, store=store, submit=submit, probe=probe)
    fencing = Fencing(
        settings=own, leadership=leadership, consensus=consensus, store=store, peers=peers, probe=probe, submit=submit
    )
    heartbeats = Heartbeats(
        settings=own,
        leadership=leadership,
        consensus=consensus,
        store=store,
        peers=peers,
        submit=submit,
        fencing=fencing,
        on_heartbeat=successors.heard,
    )
    initialization = Initialization(
        settings=settings,
        leadership=leadership,
        store=store,
        submit=submit,
        feature_level=known_features.highest,
        new_cluster_id=new_cluster_id,
    )
    topic_changes = TopicChanges(
        settings=settings,
        leadership=leadership,
        consensus=consensus,
        store=store,
        disks=disks,
        probe=probe,
        random=random,
        new_topic_id=new_topic_id,
    )
    zookeeper = ZooKeeperChanges(
        rules=Rules(
            delete_topic_enable=settings.delete_topic_enable,
            new_topic_id=new_topic_id,
            random=random,
            settings=settings,
        ),
        leadership=leadership,
        store=store,
        submit=submit,
        session_timeout_s=session_s,
        now_ms=now_ms,
        probe=probe,
    )
    new_mover = partial(
        Mover,
        settings=own,
        store=store,
        consensus=consensus,
        disks=disks,
        submit=submit,
        elect_preferred=leader_balance.restore,
        remove_voter=returning.remove_voter,
    )
    controller.add(
        zookeeper,
        initialization,
        leader_balance,
        Balancing(settings=own, store=store, disks=disks, new_mover=new_mover),
        disks,
        returning,
        successors,
        fencing,
        heartbeats,
        topic_changes,
        VoterChanges(consensus=consensus, store=store, returning=returning),
        PlainChanges(settings=settings, known_features=known_features),
    )
    return controller
