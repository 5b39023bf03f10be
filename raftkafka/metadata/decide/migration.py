"""The migration of a cluster whose feature level is below the lowest that this release serves.

Pure. Invariant: one decision registers all nodes and raises the level. Until then the metadata changes only
if the leader has a new address, so the earlier release can still start on every disk. See docs/design/raft.md.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Final

from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.commands import Command, RegisterBroker, SetFeatureLevel, level_of
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.decide.brokers import decide_register, why_not_register
from raftkafka.metadata.image import Broker, Image
from raftkafka.model.api.broker_lifecycle import BrokerRegistration, BrokerRegistrationResponse
from raftkafka.model.api.features import UpdateFeaturesResponse
from raftkafka.model.features import LOWEST_SERVED, SUPPORTED
from raftkafka.model.ids import NodeId, RaftIndex

_GIVEN_UP: Final = b"given.up.broker."
"""The incarnation id of the registration that stands in for a missing node."""


def missing_nodes(image: Image, present: Collection[NodeId]) -> list[NodeId]:
    """The registered nodes that the migration waits for."""
    return [each for each in image.members() if each not in present]


def why_not_migrate(image: Image, request: BrokerRegistration) -> BrokerRegistrationResponse | None:
    """The refusal of a registration that the migration could not commit. May pause."""
    stopped = _as_stopped(image)
    return why_not_register(stopped, _at_any_level(request), stopped.brokers.get(request.broker_id), alive=False)


def decide_migration(
    image: Image, present: Mapping[NodeId, BrokerRegistration], *, given_up: Collection[NodeId] = ()
) -> Decision[UpdateFeaturesResponse]:
    """Register the `present` nodes and raise the level, if no other nodes are missing than those `given_up`. May pause."""
    missing = missing_nodes(image, present)
    unchanged = Decision(respond=_level_of)
    if not image.awaits_migration or not set(missing) <= set(given_up):
        return unchanged
    # First, so that the other registrations hand no leadership to a node that is gone.
    commands: list[Command] = [_stand_in(image.brokers[each]) for each in missing]
    index = RaftIndex(max((each.epoch for each in image.brokers.values()), default=0) + 1)
    working = apply_all(image, index, tuple(commands)).image
    # The last replicas to leave an ISR stay eligible, so the nodes with the best logs come last.
    returning = sorted(present.keys() & image.members().keys())
    for node_id in sorted(returning, key=lambda each: _what_is_kept(image.brokers[each], present[each])):
        if why_not_migrate(working, present[node_id]) is not None:
            return unchanged
        registration = _registration(working, present[node_id])
        working = apply_all(working, index, registration).image
        commands += registration
    raising = SetFeatureLevel(level=LOWEST_SERVED, replaces=image.feature_level)
    return Decision(commands=(*commands, raising), respond=_level_of)


def is_at_its_address(image: Image, request: BrokerRegistration) -> bool:
    """Whether other nodes find this one where the metadata says."""
    known = image.brokers.get(request.broker_id)
    return known is not None and known.listeners[0] == request.listeners[0]


def decide_new_address(image: Image, leader: BrokerRegistration) -> Decision[UpdateFeaturesResponse]:
    """Register a leader that has moved ahead of the other nodes, which cannot reach it otherwise. May pause."""
    return Decision(commands=_registration(image, leader) if image.awaits_migration else (), respond=_level_of)


def _what_is_kept(known: Broker, request: BrokerRegistration) -> tuple[bool, bool]:
    has_records = known.has_kept_records(request.previous_broker_epoch, request.logs_synced)
    return known.has_kept_directories(request.directories), has_records


def _registration(image: Image, request: BrokerRegistration) -> tuple[Command, ...]:
    decided = decide_register(_as_stopped(image), _at_any_level(request), alive=False).commands
    return tuple([each for each in decided if level_of(each) <= image.feature_level])


def _level_of(image: Image) -> UpdateFeaturesResponse:
    return UpdateFeaturesResponse(level=image.feature_level)


def _at_any_level(request: BrokerRegistration) -> BrokerRegistration:
    """The registration is applied before the level rises, so it must include the old one."""
    return replace(request, feature_level_min=SUPPORTED.lowest)


def _as_stopped(image: Image) -> Image:
    """The old registrations hold no addresses. Nodes that were killed together are not fenced, but they do not run."""
    return replace(image, brokers={node_id: replace(each, fenced=True) for node_id, each in image.brokers.items()})


def _stand_in(broker: Broker) -> RegisterBroker:
    """A fenced registration that allows the level. It keeps the node's logs eligible, as if it had stopped cleanly."""
    return RegisterBroker(
        node_id=broker.node_id,
        incarnation_id=_GIVEN_UP,
        listeners=broker.listeners,
        rack=broker.rack,
        replaces=broker.epoch,
        previous_broker_epoch=broker.epoch,
        directories=broker.directories,
        features=SUPPORTED,
    )
