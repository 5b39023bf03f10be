"""Group administration: list, describe, delete, and change committed offsets.

The implementation is imported on first use: most `rk` commands need only topics.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from random import Random
from typing import TYPE_CHECKING

from raftkafka.client.connection.router import Router
from raftkafka.client.types import OffsetAndMetadata, TopicPartition

if TYPE_CHECKING:
    from raftkafka.client.admin.group_descriptions import GroupDescription
    from raftkafka.client.admin.groups import Groups
    from raftkafka.client.admin.offset_resets import OffsetReset
    from raftkafka.model.api.groups import ListedGroup
    from raftkafka.model.errors import ApiError


class GroupAdministration:
    """The part of `Admin` that concerns groups."""

    _router: Router
    _random: Random
    _timeout_s: float

    @property
    def _groups(self) -> Groups:
        from raftkafka.client.admin.groups import Groups

        return Groups(router=self._router, random=self._random, timeout_s=self._timeout_s)

    async def list_groups(
        self,
        *,
        states: Iterable[str] = (),
        types: Iterable[str] = (),
        allow_offline: bool = False,
        on_offline: Callable[[ApiError], object] | None = None,
    ) -> list[ListedGroup]:
        """Collect the groups from all brokers, sorted by name and optionally filtered by state and by type
        (`classic`, `consumer`, `share`). `allow_offline` omits the groups whose partition of `__consumer_offsets` has no leader.
        So does `on_offline`, which is then called with the error.

        Raises:
            ApiError: a broker did not respond or such a partition has no leader, so the list would be incomplete.
        """
        on_offline = on_offline or ((lambda _: None) if allow_offline else None)
        return await self._groups.list_groups(states=states, types=types, on_offline=on_offline)

    async def list_consumer_groups(self, *, states: Iterable[str] = (), types: Iterable[str] = ()) -> list[ListedGroup]:
        """As `list_groups`, without share groups."""
        return [each for each in await self.list_groups(states=states, types=types) if each.group_type != "share"]

    async def describe_groups(
        self, group_ids: Iterable[str], *, include_history: bool = False, omit_forbidden: bool = False
    ) -> list[GroupDescription]:
        """As `describe_consumer_groups`, for groups of every type."""
        from raftkafka.client.admin.coordinators import describe_each

        groups = self._groups
        return await describe_each(
            lambda group_id: groups.describe_any(group_id, include_history), group_ids, omit_forbidden=omit_forbidden
        )

    async def describe_consumer_groups(
        self, group_ids: Iterable[str], *, include_history: bool = False, omit_forbidden: bool = False
    ) -> list[GroupDescription]:
        """Return state, members and assignments; an unknown group is Dead. `include_history` adds recent events.

        Raises:
            ApiError: TOPIC_AUTHORIZATION_FAILED if a group of type `consumer` reads a topic that the user may not
                describe. With `omit_forbidden`, the result lacks such a group instead.
        """
        from raftkafka.client.admin.coordinators import describe_each

        groups = self._groups
        return await describe_each(
            lambda group_id: groups.describe(group_id, include_history), group_ids, omit_forbidden=omit_forbidden
        )

    async def delete_groups(self, group_ids: Iterable[str]) -> None:
        """Delete groups of any type, and their offsets.

        Raises:
            ApiError: NON_EMPTY_GROUP or GROUP_ID_NOT_FOUND for the first refused group; the others may be deleted.
                POLICY_VIOLATION for `GROUP.redrive` while the share group `GROUP` needs it.
        """
        await self._groups.delete_groups(group_ids)

    async def delete_consumer_groups(self, group_ids: Iterable[str]) -> None:
        """The same as `delete_groups`."""
        await self.delete_groups(group_ids)

    async def remove_members_from_consumer_group(self, group_id: str, members: Iterable[str] | None) -> list[str]:
        """Remove members, named by member id or instance id, or all for None. Return their member ids.

        Their partitions go to other members at once. A member that is still running joins again.

        Raises:
            ApiError: GROUP_ID_NOT_FOUND or UNKNOWN_MEMBER_ID; no member is removed then.
        """
        return await self._groups.remove_members_from_consumer_group(group_id, members)

    async def list_consumer_group_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition] | None = None, *, include_negative: bool = False
    ) -> dict[TopicPartition, OffsetAndMetadata]:
        """Return the committed offsets of these partitions, or of all.

        Partitions without a commit are omitted, and so are those with a negative one. With `include_negative`, they have -1.
        """
        return await self._groups.list_consumer_group_offsets(group_id, partitions, include_negative=include_negative)

    async def alter_consumer_group_offsets(
        self, group_id: str, offsets: Mapping[TopicPartition, int | OffsetAndMetadata]
    ) -> None:
        """Commit offsets for a group that has no members. An unknown group is created.

        A negative offset leaves the position to the consumers' `auto.offset.reset`.

        Raises:
            ApiError: NON_EMPTY_GROUP, UNKNOWN_TOPIC_OR_PARTITION, ...
        """
        await self._groups.alter_consumer_group_offsets(group_id, offsets)

    async def delete_consumer_group_offsets(self, group_id: str, partitions: Iterable[TopicPartition]) -> None:
        """Delete the group's committed offsets for these partitions.

        Raises:
            ApiError: GROUP_SUBSCRIBED_TO_TOPIC, GROUP_ID_NOT_FOUND, UNKNOWN_TOPIC_OR_PARTITION, ...
        """
        await self._groups.delete_consumer_group_offsets(group_id, partitions)

    async def reset_consumer_group_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition], reset: OffsetReset, *, dry_run: bool = False
    ) -> dict[TopicPartition, int]:
        """Reset the committed offsets of these partitions and return the new ones. `dry_run` only computes them.

        Raises:
            ApiError: the group has members (NON_EMPTY_GROUP), a partition has no offset to shift from
                (INVALID_REQUEST), or a partition is unavailable.
        """
        return await self._groups.reset_consumer_group_offsets(group_id, partitions, reset, dry_run=dry_run)
