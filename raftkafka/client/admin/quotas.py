"""Interprets responses to client quota requests."""

from __future__ import annotations

from raftkafka.client.admin.refusals import check
from raftkafka.model.api.quotas import AlterClientQuotasResponse, DescribeClientQuotasResponse, DescribedQuota
from raftkafka.model.errors import ErrorCode


def first_error(response: AlterClientQuotasResponse) -> ErrorCode:
    """A node that cannot reach the controller returns the same error for every entity."""
    return response.entries[0].error_code if response.entries else ErrorCode.NONE


def check_altered(response: AlterClientQuotasResponse) -> None:
    """Raises ApiError for the first entity that was refused."""
    for each in response.entries:
        check(each.error_code, each.error_message)


def described(response: DescribeClientQuotasResponse) -> list[DescribedQuota]:
    check(response.error_code, response.error_message)
    return list(response.entries)
