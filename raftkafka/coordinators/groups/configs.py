"""The settings of one consumer group or share group."""

from __future__ import annotations

from collections.abc import Mapping

from raftkafka.metadata.group_configs import GROUPS_MAX, overridden
from raftkafka.metadata.image import Image
from raftkafka.model.ids import GroupId
from raftkafka.settings.values import ConsumerGroupSettings, ShareGroupSettings


class _OfOneKind[Settings: (ConsumerGroupSettings, ShareGroupSettings)]:
    def __init__(self, settings: Settings) -> None:
        self._settings: Settings = settings
        self._plain: Settings = overridden(settings, {})
        self._known: dict[GroupId, tuple[Mapping[str, str], Settings]] = {}

    def of(self, image: Image, group_id: GroupId) -> Settings:
        own = image.group_configs.get(group_id)
        if own is None:
            return self._plain
        known = self._known.get(group_id)
        # Images share the configs of a group until these change.
        if known is None or known[0] is not own:
            if len(self._known) > GROUPS_MAX:
                del self._known[next(iter(self._known))]
            known = self._known[group_id] = (own, overridden(self._settings, own))
        return known[1]


class GroupConfigs:
    """The settings of groups. `of` and `share_of` return the broker's settings, overridden by the configs of a group.

    Every heartbeat and every share fetch calls one of them. They never pause and never raise.
    """

    def __init__(self, consumer: ConsumerGroupSettings, share: ShareGroupSettings) -> None:
        self.of = _OfOneKind(consumer).of
        self.share_of = _OfOneKind(share).of
