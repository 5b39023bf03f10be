"""Warns if a change of `rk config` leaves a tiered topic without uploads."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from raftkafka.operations.terminal.output import say

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.admin.configs import ConfigResource
    from raftkafka.model.api.configs import AlterableConfig


async def warn_of_late_uploads(admin: Admin, resource: ConfigResource, changes: Sequence[AlterableConfig]) -> None:
    """Judge the resource's configs after these changes, which a dry run has not applied."""
    from raftkafka.metadata.late_uploads import LAG, LIMITS, upload_remarks
    from raftkafka.model.api.configs import AlterOperation
    from raftkafka.model.errors import ApiError
    from raftkafka.model.tiers import TIERED_CONFIG

    if not any(each.name.removeprefix("log.") in (TIERED_CONFIG, LAG, *LIMITS) for each in changes):
        return
    configs: dict[str, str | None] = {}
    with suppress(ApiError):  # The change has succeeded, and is then judged alone.
        configs = {each.name: each.value for each in (await admin.describe_configs([resource]))[resource]}
    configs |= {each.name: None if each.operation == AlterOperation.DELETE else each.value for each in changes}
    for remark in upload_remarks(configs):
        say(remark)
