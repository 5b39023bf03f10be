"""All rows. Their order keeps the refilling of contents between them rare."""

from __future__ import annotations

from typing import Final

from benchmarks.stalls.rows import (
    admin,
    backups,
    console,
    consumer_groups,
    groups,
    http,
    jobs,
    mirrors,
    nodes,
    queues,
    records,
    replication,
    schedules,
    schemas,
    share_calls,
    share_crowd,
    share_groups,
    share_records,
    tier_logs,
    tiers,
    topics,
    transactions,
    upkeep,
    zookeeper,
)

_APIS: Final = (
    records,
    admin,
    groups,
    consumer_groups,
    share_calls,
    share_crowd,
    share_groups,
    share_records,
    schedules,
    transactions,
    zookeeper,
    nodes,
    http,
    console,
    queues,
    schemas,
)
_ROWS: Final = [row for module in (*_APIS, jobs, tier_logs, tiers, topics, replication, upkeep) for row in module.ROWS]
ROWS: Final = sorted(_ROWS, key=lambda row: "wide" in row.needs) + mirrors.ROWS + backups.ROWS
"""The rows of links are the last on their node, because they leave a link running."""
