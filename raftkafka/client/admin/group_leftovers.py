"""Finds what stays when a group is deleted, and then applies to a new group of the same name."""

from __future__ import annotations

from collections.abc import Awaitable, Mapping
from typing import TYPE_CHECKING, NamedTuple

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.job_topics import own_configs
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclBinding, AclFilter, AclOperation, AclPermission, AclResourceType, PatternType

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin


class Leftovers(NamedTuple):
    """The group's own configs, and the ACLs that name exactly this group. Each is None if the user may not see it."""

    configs: Mapping[str, str] | None
    acls: list[AclBinding] | None


async def leftovers_of(admin: Admin, group_id: str) -> Leftovers:
    """Raises ApiError."""
    configs = await _if_allowed(own_configs(admin, ConfigResource(ResourceType.GROUP, group_id)))
    return Leftovers(configs, await _if_allowed(_acls(admin, group_id)))


def acl_text(acl: AclBinding) -> str:
    """For example `ALLOW User:ann READ`."""
    return f"{AclPermission(acl.permission_type).name} {acl.principal} {AclOperation(acl.operation).name}"


async def _acls(admin: Admin, group_id: str) -> list[AclBinding]:
    wanted = AclFilter(resource_type=AclResourceType.GROUP, resource_name=group_id, pattern_type=PatternType.LITERAL)
    try:
        return await admin.describe_acls(wanted)
    except ApiError as error:
        if error.code is not ErrorCode.SECURITY_DISABLED:
            raise
        return []


async def _if_allowed[T](asked: Awaitable[T]) -> T | None:
    try:
        return await asked
    except ApiError as error:
        if error.code not in (ErrorCode.GROUP_AUTHORIZATION_FAILED, ErrorCode.CLUSTER_AUTHORIZATION_FAILED):
            raise
        return None
