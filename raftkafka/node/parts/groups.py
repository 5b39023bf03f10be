"""The coordinator of consumer groups."""

from __future__ import annotations

from collections.abc import Callable
from uuid import UUID

from raftkafka.coordinators.common.internal_topic import InternalTopic
from raftkafka.coordinators.groups.coordinator import GroupCoordinator
from raftkafka.coordinators.groups.offsets_topic import offsets_topic
from raftkafka.node.parts.given import Given
from raftkafka.node.parts.raft import Raft, voters_left


def build_groups(given: Given, *, raft: Raft, has_lease: Callable[[], bool]) -> GroupCoordinator:
    settings = given.settings.groups
    topic = InternalTopic(
        store=given.store,
        channel=raft.channel,
        topic=lambda: offsets_topic(settings, replication_factor=settings.replication_factor(voters_left(given, raft))),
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
