"""The coordinator of consumer groups. Layer 5."""

from __future__ import annotations

from collections.abc import Callable
from uuid import UUID

from raftkafka.broker.coordinators.internal_topic import InternalTopic
from raftkafka.broker.groups.coordinator import GroupCoordinator
from raftkafka.broker.groups.offsets_topic import offsets_topic
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.node.parts.given import Given


def build_groups(given: Given, *, channel: ControllerChannel, has_lease: Callable[[], bool]) -> GroupCoordinator:
    settings = given.settings.groups
    topic = InternalTopic(
        store=given.store,
        channel=channel,
        topic=offsets_topic(settings, replication_factor=settings.replication_factor(len(given.settings.voters))),
        timeout_s=given.timeout_s,
    )
    return GroupCoordinator(
        store=given.store,
        topic=topic,
        settings=settings,
        clock=given.clock,
        has_lease=has_lease,
        new_uuid=lambda: str(UUID(bytes=given.new_id())),
    )
