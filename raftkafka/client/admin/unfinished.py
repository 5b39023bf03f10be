"""Collects the unfinished records of a share group for display."""

from __future__ import annotations

from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.group_lag import GroupReport
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.share_state import DescribedSharePartition, RecordState, UnfinishedRecords

Unfinished = dict[TopicPartition, DescribedSharePartition]

_PARTITIONS_PER_STEP: Final = 2
"""With a limit. Each may have thousands of ranges, and a node's console decodes them on the node's event loop."""


async def unfinished_of(admin: Admin, report: GroupReport, *, rows_max: int | None = None) -> tuple[Unfinished, bool]:
    """The partitions with a lag, and whether those are all. Stops once it has `rows_max` ranges and partitions.

    A partition without a leader has no known lag, so it does not delay the others. Raises ApiError.
    """
    group_id, wanted = report.group.group_id, [each.partition for each in report.partitions if each.lag]
    if rows_max is None:
        return (await admin.describe_share_partitions(group_id, wanted) if wanted else {}), True
    found: Unfinished = {}
    for at in range(0, len(wanted), _PARTITIONS_PER_STEP):
        if rows_max <= 0:
            return found, False
        some = await admin.describe_share_partitions(group_id, wanted[at : at + _PARTITIONS_PER_STEP])
        rows_max -= sum([1 + len(each.unfinished) for each in some.values()])
        found |= some
    return found, True


def state_of(records: UnfinishedRecords) -> str:
    """`acquired`, `available`, `backoff` (available once that ends) or `archiving` (waits for its dead letter)."""
    if records.state == RecordState.AVAILABLE and records.due_in_ms:
        return "backoff"
    return RecordState(records.state).name.lower()
