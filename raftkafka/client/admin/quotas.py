"""Interprets responses to client quota requests."""

from __future__ import annotations

from raftkafka.client.admin.refusals import check
from raftkafka.model.api.quotas import DescribeClientQuotasResponse, DescribedQuota


def described(response: DescribeClientQuotasResponse) -> list[DescribedQuota]:
    check(response.error_code, response.error_message)
    return list(response.entries)
