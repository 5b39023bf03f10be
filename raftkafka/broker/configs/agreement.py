"""Compares the settings that must be the same on all nodes, because the node that happens to do the work applies its own.

It asks with DescribeConfigs. Invariants: a result names settings and nodes, and
never a value. A node that does not answer, and a setting that its release lacks, count as no difference.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping
from typing import Final

from raftkafka.broker.configs.view import ConfigView
from raftkafka.broker.inquiry import NoResponse, ask_node
from raftkafka.metadata.image import Image
from raftkafka.model.api.configs import DescribeConfigs, DescribeConfigsResource, DescribedConfig, ResourceType
from raftkafka.model.api.problems import NodeProblem
from raftkafka.model.ids import BrokerEpoch, NodeId
from raftkafka.model.risks import Action
from raftkafka.ports.peer import Peers
from raftkafka.settings.dynamic import DYNAMIC
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.values import Settings

_OF_STORE: Final = ("url", "region", "account", "encryption", "kms.key.id", "delete.delay.ms")
"""Credentials, files, the cache and the way to the endpoint may differ. The claim notices a node with another store."""
_LOWER_BOUNDS: Final = [name for name in BY_NAME if name.startswith("group.") and ".min." in name]
COMPARED: Final = tuple(
    sorted(
        {
            "super.users",
            "allow.everyone.if.no.acl.found",
            *[name for name in BY_NAME if name.startswith("backup.")],
            *[f"object.store.{name}" for name in _OF_STORE],
            *_LOWER_BOUNDS,
            *[name.replace(".min.", ".max.") for name in _LOWER_BOUNDS],
        }
        - DYNAMIC
    )
)
"""None of them changes while a node runs."""

Values = Mapping[str, frozenset[str]]
"""Each value as the set of its items, because the order of `super.users` has no meaning."""


class Agreement:
    """One node's comparison. It asks each other node once after that node's start."""

    def __init__(self, settings: Settings, peers: Peers, *, timeout_s: float) -> None:
        self._settings = settings
        self._peers = peers
        self._timeout_s = timeout_s
        self._own: Values | None = None
        self._known: dict[NodeId, tuple[BrokerEpoch, Values]] = {}

    async def problems(self, image: Image, controller_id: NodeId | None) -> list[NodeProblem]:
        """A row for each running node that differs from the controller."""
        own_id = self._settings.node_id
        epochs = {each: image.brokers[each].epoch for each in sorted(image.active() - {own_id})}
        self._known = {node: known for node, known in self._known.items() if known[0] == epochs.get(node)}
        await asyncio.gather(*[self._ask(node, epoch) for node, epoch in epochs.items() if node not in self._known])
        if not self._known:
            return []
        if self._own is None:
            self._own = values_of(ConfigView(settings=self._settings, image=image).of_broker())
        by_node = {node: values for node, (_, values) in self._known.items()}
        return differences({**by_node, own_id: self._own}, controller_id)

    async def _ask(self, node_id: NodeId, epoch: BrokerEpoch) -> None:
        resource = DescribeConfigsResource(
            resource_type=ResourceType.BROKER, resource_name=str(node_id), configuration_keys=COMPARED
        )
        request = DescribeConfigs(resources=(resource,))
        answer = await ask_node(self._peers, node_id, request, timeout_s=self._timeout_s, purpose="compare settings")
        if isinstance(answer, NoResponse):
            return
        if values := values_of(config for each in answer.resources for config in each.configs):
            self._known[node_id] = epoch, values


def values_of(configs: Iterable[DescribedConfig]) -> Values:
    """The compared settings among a node's configs."""
    return {each.name: frozenset((each.value or "").split(",")) for each in configs if each.name in COMPARED}


def differences(by_node: Mapping[NodeId, Values], controller_id: NodeId | None) -> list[NodeProblem]:
    """The nodes that differ from the controller, or from the first node if the controller's values are unknown."""
    model_id = controller_id if controller_id is not None and controller_id in by_node else min(by_node)
    model = by_node[model_id]
    rows = []
    for node_id, values in sorted(by_node.items()):
        names = [name for name in sorted(values.keys() & model.keys()) if values[name] != model[name]]
        if names:
            rows.append(
                NodeProblem(
                    node_id=node_id,
                    task="settings",
                    symptom="error",
                    subjects=(),
                    count=1,
                    cause=f"node {model_id} has other values of {', '.join(names)}",
                    age_ms=0,
                    action=Action.ALIGN_SETTINGS.value,
                )
            )
    return rows
