"""The ACLs and quotas that name a user. They outlive its password, and apply to the next user of that name."""

from __future__ import annotations

from collections.abc import Awaitable
from typing import TYPE_CHECKING

from raftkafka.model.api.quotas import USER, DescribedQuota, QuotaFilter, QuotaMatch
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import ANY_NAME, USER_PREFIX, AclBinding, AclFilter

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin


@frozen
class UserAccess:
    """A field is None if the caller may not describe it."""

    acls: list[AclBinding] | None
    quotas: list[DescribedQuota] | None


async def access_of(admin: Admin, user: str) -> UserAccess:
    """Raises ApiError."""
    own = QuotaFilter(entity_type=USER, match_type=QuotaMatch.EXACT, match=user)
    acls = await _if_allowed(admin.describe_acls(AclFilter(principal=USER_PREFIX + user)))
    # The ACLs of `User:*` belong to every user, even if an earlier release has stored a user of that name.
    return UserAccess(
        acls=[] if user == ANY_NAME else acls, quotas=await _if_allowed(admin.describe_client_quotas([own]))
    )


async def _if_allowed[Row](asked: Awaitable[list[Row]]) -> list[Row] | None:
    try:
        return await asked
    except ApiError as error:
        if error.code is ErrorCode.SECURITY_DISABLED:
            return []
        if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            raise
        return None
