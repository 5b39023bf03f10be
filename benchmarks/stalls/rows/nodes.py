"""The APIs between nodes that need no second process. The benchmark logs in with the cluster secret."""

from __future__ import annotations

from typing import Any

from benchmarks.stalls.contents import reassign
from benchmarks.stalls.kafka_forms import plain
from benchmarks.stalls.links import breadth, checked
from benchmarks.stalls.row import ask, nothing
from benchmarks.stalls.rows.topics import alter
from benchmarks.stalls.scene import USER, Scene
from raftkafka.model.api.broker_lifecycle import BrokerRegistration, HeldLogs, ListenerEndpoint
from raftkafka.model.api.configs import IncrementalAlterConfigs
from raftkafka.model.api.envelope import Envelope, EnvelopeResponse
from raftkafka.model.api.producers import AllocateProducerIds
from raftkafka.model.api.reassignments import ListPartitionReassignments
from raftkafka.model.context import RequestContext
from raftkafka.wire.native.envelope import enclose_request, enclosed_response

ABSENT = 3
"""A broker that registers and stays fenced, because it sends no heartbeat."""


def registration(scene: Scene) -> BrokerRegistration:
    held = [HeldLogs(topic_id=scene.topic_ids[name], partitions=tuple(range(n))) for name, n in scene.topics.items()]
    return BrokerRegistration(
        broker_id=ABSENT,
        cluster_id="",
        incarnation_id=b"the only process",
        listeners=(ListenerEndpoint(name="PLAINTEXT", host="127.0.0.1", port=scene.second.port),),
        held=tuple(held),
    )


async def _stuck_reassignments(scene: Scene) -> ListPartitionReassignments:
    await (await scene.as_node(ABSENT)).ask(registration(scene))
    await scene.operator.ask(reassign(scene, (1, ABSENT)))
    return ListPartitionReassignments()


async def _cancel(scene: Scene, responses: object) -> Any:
    return await scene.operator.ask(reassign(scene, None))


async def _allocations(scene: Scene) -> list[AllocateProducerIds]:
    return [AllocateProducerIds(broker_id=1, broker_epoch=await scene.node.order("broker_epoch"))] * scene.crowd


def _envelope(scene: Scene) -> Envelope:
    caller = RequestContext(listener="USERS", client_address="127.0.0.1", client_host="127.0.0.1", principal=USER)
    return enclose_request(caller, alter(scene, IncrementalAlterConfigs))


def _all_altered(scene: Scene, responses: list[Any]) -> bool:
    enclosed = enclosed_response(IncrementalAlterConfigs(resources=()), EnvelopeResponse(**responses[0]))
    return breadth(checked(plain(enclosed))) == scene.size


ROWS = [
    *ask(BrokerRegistration, registration, as_node=ABSENT, items=nothing),
    *ask(ListPartitionReassignments, _stuck_reassignments, check=_cancel),
    *ask(AllocateProducerIds, _allocations, as_node=1, items=lambda s: s.crowd),
    *ask(Envelope, _envelope, as_node=1, items=nothing, check=_all_altered),
]
