"""All rows. Their order keeps the refilling of contents between them rare."""

from __future__ import annotations

from typing import Final

from benchmarks.stalls.rows import (
    admin,
    groups,
    http,
    jobs,
    nodes,
    records,
    replication,
    topics,
    transactions,
    upkeep,
    zookeeper,
)

_ROWS: Final = [
    row
    for module in (records, admin, groups, transactions, zookeeper, nodes, http, jobs, topics, replication, upkeep)
    for row in module.ROWS
]
ROWS: Final = sorted(_ROWS, key=lambda row: "wide" in row.needs)
