"""Checks the connection limits that a change of broker configs would put in force. Pure."""

from __future__ import annotations

from collections.abc import Mapping

from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced
from raftkafka.settings.dynamic import overlaid
from raftkafka.settings.validate import why_no_address
from raftkafka.settings.values import Settings

_Stored = Mapping[NodeId, Mapping[str, str]]


def why_not_limited(image: Image, settings: Settings, node_id: NodeId, configs: Mapping[str, str]) -> str | None:
    """Why a broker (or ALL_BROKERS) may not get these valid configs. The controller's `settings` stand for each file."""
    before = image.broker_configs
    after = {**before, node_id: configs}
    for each in sliced(list(after) if node_id == ALL_BROKERS else [node_id]):
        # A conflict that a changed file or a restore has caused must not block the change of other keys.
        if (why := _conflict(settings, after, each)) and not _conflict(settings, before, each):
            return why
    return None


def _conflict(settings: Settings, stored: _Stored, node_id: NodeId) -> str | None:
    in_force = {**stored.get(ALL_BROKERS, {}), **stored.get(node_id, {})}
    limits = {name: value for name, value in in_force.items() if name.startswith("max.connections.per.ip")}
    return why_no_address(overlaid(settings, limits))
