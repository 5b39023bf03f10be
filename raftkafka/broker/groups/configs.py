"""The settings of one consumer group. Layer 3."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from raftkafka.metadata.group_configs import GROUP_CONFIGS, GROUPS_MAX, value_in_force
from raftkafka.metadata.image import Image
from raftkafka.model.ids import GroupId
from raftkafka.model.settings.values import ConsumerGroupSettings, ShareGroupSettings


class GroupConfigs:
    """In the settings that it returns, a heartbeat interval is always shorter than the session timeout."""

    def __init__(self, settings: ConsumerGroupSettings, share: ShareGroupSettings = ShareGroupSettings()) -> None:  # noqa: B008
        self._share = share
        self._settings = settings
        self._plain = self._overridden({})
        self._known: dict[GroupId, tuple[Mapping[str, str], ConsumerGroupSettings]] = {}

    def of(self, image: Image, group_id: GroupId) -> ConsumerGroupSettings:
        """The broker's settings, overridden by the group's configs. Every heartbeat calls this. Never pauses."""
        own = image.group_configs.get(group_id)
        if own is None:
            return self._plain
        known = self._known.get(group_id)
        # Images share the configs of a group until these change.
        if known is None or known[0] is not own:
            if len(self._known) > GROUPS_MAX:
                del self._known[next(iter(self._known))]
            known = self._known[group_id] = (own, self._overridden(own))
        return known[1]

    def share_of(self, image: Image, group_id: GroupId) -> ShareGroupSettings:
        """As `of`, for a share group. Every fetch calls this several times."""
        own = image.group_configs.get(group_id)
        if own is None:
            return self._share
        names = {"errors.deadletterqueue.topic.name": "dead_letter_topic"}
        names["errors.deadletterqueue.copy.record.enable"] = "copies_records"
        fields: dict[str, Any] = {
            names.get(name) or name.removeprefix("share.").replace(".", "_"): GROUP_CONFIGS[name].parse(value)
            for name, value in own.items()
        }
        return replace(self._share, **{name: value for name, value in fields.items() if hasattr(self._share, name)})

    def _overridden(self, own: Mapping[str, str]) -> ConsumerGroupSettings:
        fields: dict[str, Any] = {
            config.field: value_in_force(name, own[name], self._settings)
            for name, config in GROUP_CONFIGS.items()
            if config.field and name in own
        }
        settings = replace(self._settings, **fields)
        if (settings.heartbeat_interval_ms or 0) >= settings.session_timeout_ms:
            return replace(settings, heartbeat_interval_ms=None)
        return settings
