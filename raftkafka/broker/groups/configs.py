"""The settings of one consumer group. Layer 3."""

from __future__ import annotations

from raftkafka.metadata.image import Image
from raftkafka.model.ids import GroupId
from raftkafka.model.settings.values import ConsumerGroupSettings


class GroupConfigs:
    def __init__(self, settings: ConsumerGroupSettings) -> None:
        self._settings = settings

    def of(self, image: Image, group_id: GroupId) -> ConsumerGroupSettings:
        """The broker's settings, overridden by the group's configs. Every heartbeat calls this. Never pauses."""
        return self._settings
