"""Warns of the configs with which a tiered topic uploads nothing until its disk fills up.

Pure. A copy lag of -1 stands for the local retention. Without one, a segment is due only when it is deleted. Kafka
accepts these configs, so they are not refused.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

LAG: Final = "remote.copy.lag.ms"
LIMITS: Final = ("local.retention.ms", "local.retention.bytes", "remote.copy.lag.bytes")
"""Each of these makes segments due, unless it is negative."""


def upload_remarks(configs: Mapping[str, str | None]) -> list[str]:
    """The warning, if these valid configs of a topic or of a broker deserve it. One that is left out counts as unset."""
    for prefix in ("", "log."):
        lag, *limits = [configs.get(prefix + name) for name in (LAG, *LIMITS)]
        if _is_negative(lag) and all(each is None or _is_negative(each) for each in limits):
            remark = (
                f"{prefix}{LAG}=-1 delays each upload until the local retention is over: without local.retention.ms or "
                "local.retention.bytes, a tiered topic uploads nothing until the disk fills up"
            )
            return [remark]
    return []


def _is_negative(value: str | None) -> bool:
    return value is not None and value.strip().startswith("-")
