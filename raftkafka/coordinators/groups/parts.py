"""What the drivers of one shard share."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.coordinators.common.timers import Timers
from raftkafka.coordinators.groups.catalog import TopicCatalog
from raftkafka.coordinators.groups.configs import GroupConfigs
from raftkafka.coordinators.groups.journal import Journal
from raftkafka.coordinators.groups.pace import HeartbeatPace
from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.coordinators.rules.groups.effects import GroupLimits, Now
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.records import GroupLogRecord
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.coordinators.rules.groups.table import GroupTable
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import GroupId
from raftkafka.model.slices import sliced_sparsely
from raftkafka.ports.clock import Clock
from raftkafka.settings.values import ConsumerGroupSettings, GroupSettings, ShareGroupSettings

SCAN_GAP_S: Final = 0.0001
"""For each member of a group, the least time between two searches for expired sessions. Otherwise members that expire
one after another would each cost a search.
"""

GROUPS_MAX: Final = 100_000
"""Maximum groups per partition. Requests for further groups get a retriable error."""


@frozen
class NodeParts:
    """What all shards of a node share."""

    settings: GroupSettings
    clock: Clock
    new_uuid: Callable[[], str]
    catalog: TopicCatalog
    configs: GroupConfigs
    pace: HeartbeatPace


class ShardParts:
    """What the drivers of a shard share. `rebalances` counts the generations and targets since the shard was loaded."""

    def __init__(
        self, node: NodeParts, log: CoordinatorLog[GroupLogRecord], time_is_up: Callable[[GroupId], None]
    ) -> None:
        settings = node.settings
        self.node = node
        self.log = log
        self.limits = GroupLimits(
            min_session_timeout_ms=settings.min_session_timeout_ms,
            max_session_timeout_ms=settings.max_session_timeout_ms,
            initial_rebalance_delay_ms=settings.initial_rebalance_delay_ms,
            max_size=settings.max_size,
        )
        self.groups = GroupTable(self.limits)
        self.commit_timeout_s = settings.offsets_commit_timeout_ms / 1000
        self.journal = Journal(log, timeout_s=self.commit_timeout_s)
        self.loop_time = asyncio.get_running_loop().time
        self.rebalances = 0
        self.share_groups: dict[GroupId, None] = {}
        """It may also have groups that are deleted."""
        self.closed = False
        self._timers: Timers[GroupId] = Timers(time_is_up)
        self._consumers: dict[GroupId, int] = {}

    def now(self) -> Now:
        return Now(loop_s=self.loop_time(), wall_ms=self.node.clock.now_ms())

    def settings_of(self, group_id: GroupId) -> ConsumerGroupSettings:
        return self.node.configs.of(self.node.catalog.image, group_id)

    def share_settings_of(self, group_id: GroupId) -> ShareGroupSettings:
        return self.node.configs.share_of(self.node.catalog.image, group_id)

    def topic_names(self, names: tuple[str, ...] | None) -> frozenset[str] | None:
        """A member's subscription, which must fit in a record. May pause. Raises ApiError."""
        if names is None:
            return None
        sizes = [len(each.encode()) for each in sliced_sparsely(names)]
        if max(sizes, default=0) > STRING_MAX_BYTES:
            raise ApiError(
                ErrorCode.INVALID_REQUEST, f"A subscribed topic name has more than {STRING_MAX_BYTES} bytes."
            )
        if sum(sizes) + len(sizes) > (limit := self.log.batch_max_bytes):
            raise ApiError(ErrorCode.INVALID_REQUEST, f"The subscribed topic names take more than {limit} bytes.")
        return frozenset(sliced_sparsely(names))

    def check_open(self) -> None:
        """Raises ApiError if the shard has closed during a pause."""
        if self.closed:
            raise ApiError(ErrorCode.NOT_COORDINATOR, "this broker no longer coordinates the group")

    def group(self, group_id: GroupId) -> Group:
        """The group, which is created if necessary. Raises ApiError."""
        if self.groups.get(group_id) is None and len(self.groups) >= GROUPS_MAX:
            raise ApiError(ErrorCode.COORDINATOR_NOT_AVAILABLE, "this coordinator has too many groups")
        return self.groups.made(group_id)

    def changed(self, group: Group) -> None:
        """Follows each step of a membership, before any pause: queues its records and sets its timer."""
        if self.closed:
            return
        membership, consumers = group.membership, 0
        if not isinstance(membership, ClassicMembership):
            if isinstance(membership, ShareMembership):
                self.share_groups[group.group_id] = None
            consumers = len(membership.by_id if isinstance(membership, ShareMembership) else membership.members)
            if records := membership.take_records():
                group.written = self.journal.write(records)
        self.node.pace.members += consumers - self._consumers.pop(group.group_id, 0)
        if consumers:
            self._consumers[group.group_id] = consumers
        self.rebalances += membership.take_rebalances()
        self._timers.set(group.group_id, membership.due_s)

    def close(self) -> None:
        self.closed = True
        self._timers.stop()
        self.journal.close()
        self.node.pace.members -= sum(self._consumers.values())
        self._consumers.clear()
