"""Collects for display what a share group has lost, and how long its records wait."""

from __future__ import annotations

from typing import NamedTuple

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.group_lag import GroupReport
from raftkafka.client.admin.unfinished import Unfinished
from raftkafka.client.types import TopicPartition


class Account(NamedTuple):
    """See `DescribedSharePartition`. A time is None if there is no such record."""

    given_up: int
    expired: int
    last_loss_ms: int | None
    waiting_ms: int | None


Accounts = dict[TopicPartition, Account]


async def accounts_of(admin: Admin, report: GroupReport, unfinished: Unfinished) -> Accounts:
    """Of the partitions in `unfinished` and of those without a lag, if they have anything to tell. Raises ApiError."""
    idle = [each.partition for each in report.partitions if each.lag == 0]
    found = unfinished | (await admin.describe_share_partitions(report.group.group_id, idle) if idle else {})
    return {
        place: Account(each.given_up, each.expired, each.last_loss_ms or None, each.waiting_ms or None)
        for place, each in sorted(found.items())
        if each.given_up or each.expired or each.waiting_ms
    }
