"""Raft, the controller on top of it, and the connections to the other nodes. Layer 5."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.adapters.peers import NodePeers
from raftkafka.adapters.raft.consensus import RaftConsensus
from raftkafka.adapters.tracing import Tracing
from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.controller.controller import Controller, Guard
from raftkafka.broker.controller.queue import ControllerQueue
from raftkafka.broker.links.service import Links
from raftkafka.broker.links.site import Site
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId, TopicId
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.security import CONTROLLER, Security
from raftkafka.ports.source import Sources
from raftkafka.wire.native import envelope

CONNECT_TIMEOUT_S: Final = 1.0
_KAFKAS_INTERNAL_REPLICAS: Final = 3


@frozen
class Raft:
    consensus: RaftConsensus
    peers: NodePeers
    controller: Controller
    channel: ControllerChannel
    links: Links


def voters_left(given: Given, raft: Raft) -> int:
    """The number of voters in the settings, capped at the number of nodes that are not drained or removed.

    Without the cap, an internal topic that is first needed after a drain or a removal could not be created.
    Dedicated controllers say nothing about the number of brokers, so Kafka's default applies with them.
    """
    image = given.store.image
    if image.controllers_only():
        return _KAFKAS_INTERNAL_REPLICAS
    nodes = image.members().keys() | {each.node_id for each in raft.consensus.voters()}
    return min(len(given.settings.voters), len(nodes - image.upkeep.leaving))


def build_raft(
    given: Given,
    *,
    directory: str,
    cluster_id: Callable[[], str],
    tracing: Tracing | None,
    security: Security,
    live: LiveSettings,
    sources: Sources,
    create_offsets_topic: Callable[[], Awaitable[None]],
) -> Raft:
    settings, store = given.settings, given.store

    def address(node_id: NodeId) -> tuple[str, int] | None:
        broker = store.image.brokers.get(node_id)
        return None if broker is None else (broker.listeners[0].host, broker.listeners[0].port)

    consensus = RaftConsensus(
        node_id=settings.node_id,
        cluster_secret=given.cluster_secret,
        voters=settings.voters,
        listen=settings.controller_listener,
        settings=settings.controller,
        directory=directory,
        disk=given.disk,
        machine=store,
        probe=given.probe,
        random=given.new_random(),
        cluster_id=cluster_id,
        on_fatal=given.on_fatal,
        tls=security.tls.get(CONTROLLER),
    )
    peers = NodePeers(
        node_id=settings.node_id,
        cluster_secret=given.cluster_secret,
        resolve=address,
        client_id=f"node-{settings.node_id}",
        connect_timeout_s=CONNECT_TIMEOUT_S,
        cluster_id=cluster_id,
        slack_s=consensus.slack_s,
        busy_poll=given.busy_poll,
        # Brokers use the first listener among themselves.
        tls=security.tls.get(settings.listeners[0].name),
    )
    queue, random = _controller_queue(given, consensus, tracing), given.new_random()
    links = Links(
        Site(
            store=store,
            live=live,
            peers=peers,
            sources=sources,
            submit=queue.submit,
            create_offsets_topic=create_offsets_topic,
            new_topic_id=lambda: TopicId(given.new_id()),
            random=random,
        )
    )
    controller = Controller(
        settings=settings,
        consensus=consensus,
        queue=queue,
        store=store,
        peers=peers,
        probe=given.probe,
        random=random,
        known_features=given.features,
        new_cluster_id=lambda: settings.initial_cluster_id or given.new_id().hex(),
        new_topic_id=lambda: TopicId(given.new_id()),
        now_ms=given.clock.now_ms,
        guard=_guard(given, security),
        links=links,
    )
    channel = ControllerChannel(consensus=consensus, controller=controller, peers=peers, envelopes=envelope)
    return Raft(consensus=consensus, peers=peers, controller=controller, channel=channel, links=links)


def _guard(given: Given, security: Security) -> Guard | None:
    if security.authorizer is None:
        return None
    # Imported only when authorization is enabled.
    from raftkafka.broker.authorization.changes import ChangeRights

    return ChangeRights(authorizer=security.authorizer, settings=given.settings)


def _controller_queue(given: Given, consensus: RaftConsensus, tracing: Tracing | None) -> ControllerQueue:
    kind: Callable[..., ControllerQueue] = ControllerQueue
    more = {}
    if tracing is not None:
        # Loaded only where requests are traced.
        from raftkafka.broker.requests.tracing import TracedControllerQueue

        kind, more = TracedControllerQueue, {"tracer": tracing.tracer}
    return kind(
        consensus=consensus,
        store=given.store,
        probe=given.probe,
        timeout_s=given.timeout_s,
        now_ms=given.clock.now_ms,
        **more,
    )
