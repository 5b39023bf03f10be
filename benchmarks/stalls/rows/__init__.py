"""All rows. Their order keeps the refilling of contents between them rare."""

from __future__ import annotations

from typing import Final

from benchmarks.stalls.rows import admin, groups, records, topics, transactions

_ROWS: Final = [*records.ROWS, *admin.ROWS, *groups.ROWS, *transactions.ROWS, *topics.ROWS]
ROWS: Final = sorted(_ROWS, key=lambda row: "wide" in row.needs)
