"""The members and the total lag of each group, for `rk group list`.

Invariant: a figure that is hidden or late is unknown. It fails nothing, and hides no other group's figures.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.group_lag import GroupReport, report
from raftkafka.client.admin.many import ask_each
from raftkafka.model.errors import ApiError


async def totals_of(admin: Admin, names: Sequence[str], timeout_s: float) -> dict[str, dict[str, int | None]]:
    """The fields `members` and `lag` of each group."""
    found: dict[str, dict[str, int | None]] = {name: {"members": None, "lag": None} for name in names}

    async def look_at(name: str) -> None:
        with suppress(ApiError):
            (group,) = await admin.describe_groups([name])
            found[name]["members"] = len(group.members)
            found[name]["lag"] = _total_lag((await report(admin, [group]))[0])

    with suppress(TimeoutError):
        await asyncio.wait_for(ask_each(look_at, names), timeout_s)
    return found


def _total_lag(group: GroupReport) -> int | None:
    """The sum over the partitions with an offset. None if there are none, or if the lag of one is unknown."""
    lags = [each.lag for each in group.partitions if each.current_offset is not None]
    return None if not lags or None in lags else sum(filter(None, lags))
