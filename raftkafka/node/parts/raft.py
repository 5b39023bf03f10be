"""Raft, the controller on top of it, and the connections to the other nodes."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from raftkafka.adapters.peers.pool import NodePeers
from raftkafka.adapters.raft.consensus import RaftConsensus
from raftkafka.adapters.tracing import Tracing
from raftkafka.broker.configs.live_settings import LiveSettings
from raftkafka.broker.configs.voter_count import voter_count
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.controller.controller import Controller, Guard
from raftkafka.broker.controller.disk_watch import DiskWatch
from raftkafka.broker.controller.queue import ControllerQueue
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.membership.own_history import OwnHistory, landmarks_of
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId, TopicId
from raftkafka.node.parts.controller import build_controller
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.security import CONTROLLER, Security
from raftkafka.ports.registry import SchemaCheck
from raftkafka.ports.source import Sources
from raftkafka.services.links.controller.service import Links
from raftkafka.wire.native import envelope

CONNECT_TIMEOUT_S: Final = 1.0


@frozen
class Raft:
    consensus: RaftConsensus
    peers: NodePeers
    controller: Controller
    channel: ControllerChannel
    links: Links
    context: ControllerContext


def voters_left(given: Given, raft: Raft) -> int:
    return voter_count(given.settings, given.store.image, raft.consensus)


def build_raft(
    given: Given,
    *,
    directory: str,
    cluster_id: Callable[[], str],
    history: OwnHistory,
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

    store.subscribe(lambda image, _: history.add_landmarks(image))
    consensus = RaftConsensus(
        node_id=settings.node_id,
        cluster_secret=given.cluster_secret,
        voters=settings.voters,
        listen=settings.controller_listener,
        settings=settings.controller,
        directory=directory,
        disk=given.disk,
        any_disk_hangs=lambda: given.hangs.reason is not None,
        machine=store,
        probe=given.probe,
        random=given.new_random(),
        cluster_id=cluster_id,
        history=history,
        landmarks_in=lambda state: landmarks_of(store.preview(state)),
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
        is_foreign=consensus.is_foreign,
        vouches_for=consensus.vouches_for,
        busy_poll=given.busy_poll,
        # Brokers use the first listener among themselves.
        tls=security.tls.get(settings.listeners[0].name),
    )
    queue, random = _controller_queue(given, consensus, tracing), given.new_random()
    disks = DiskWatch(store=store, peers=peers)
    context = ControllerContext(
        store=store,
        live=live,
        peers=peers,
        sources=sources,
        submit=queue.submit,
        create_offsets_topic=create_offsets_topic,
        new_topic_id=lambda: TopicId(given.new_id()),
        random=random,
        disks=disks,
        new_schema_check=partial(_schema_check, {}),
    )
    links = Links(context)
    controller = build_controller(
        settings=settings,
        consensus=consensus,
        queue=queue,
        store=store,
        peers=peers,
        probe=given.probe,
        random=random,
        step_down=consensus.step_down,
        known_features=given.features,
        new_cluster_id=lambda: settings.initial_cluster_id or given.new_id().hex(),
        new_topic_id=lambda: TopicId(given.new_id()),
        now_ms=given.clock.now_ms,
        guard=_guard(given, security),
        disks=disks,
    )
    controller.add(links)
    channel = ControllerChannel(consensus=consensus, controller=controller, peers=peers, envelopes=envelope)
    return Raft(consensus=consensus, peers=peers, controller=controller, channel=channel, links=links, context=context)


def _schema_check(verdicts: dict[int, str]) -> SchemaCheck:
    """Few nodes ever check a link that brings a registry, so its modules load here."""
    from raftkafka.services.registry.schema_check import SourceSchemas

    return SourceSchemas(verdicts)


def _guard(given: Given, security: Security) -> Guard | None:
    if security.authorizer is None:
        return None
    # Imported only when authorization is enabled.
    from raftkafka.handlers.authorization.changes import ChangeRights

    return ChangeRights(authorizer=security.authorizer, settings=given.settings)


def _controller_queue(given: Given, consensus: RaftConsensus, tracing: Tracing | None) -> ControllerQueue:
    kind: Callable[..., ControllerQueue] = ControllerQueue
    more = {}
    if tracing is not None:
        # Loaded only where requests are traced.
        from raftkafka.handlers.requests.tracing import TracedControllerQueue

        kind, more = TracedControllerQueue, {"tracer": tracing.tracer}
    return kind(
        consensus=consensus,
        store=given.store,
        probe=given.probe,
        timeout_s=given.timeout_s,
        now_ms=given.clock.now_ms,
        **more,
    )
