"""Applies `--attempts` and `--backoff-ms` to a worker's group.

Invariant: an option that is given becomes the group's config, in a new group as in an old one, or the worker does not
start. An option that is left out changes nothing.
"""

from __future__ import annotations

from collections.abc import Mapping

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.job_topics import own_configs
from raftkafka.client.share.rules import BACKOFF, LIMIT
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.operations.terminal.output import say


def configs_of(attempts: int | None, backoff_ms: int | None) -> dict[str, str]:
    return {name: str(value) for name, value in ((LIMIT, attempts), (BACKOFF, backoff_ms)) if value is not None}


async def apply(admin: Admin, group: str, wanted: Mapping[str, str]) -> None:
    """A group that has these values needs no change, and so no ALTER_CONFIGS. Raises ApiError."""
    if not wanted:
        return
    try:
        own = await own_configs(admin, ConfigResource(ResourceType.GROUP, group))
    except ApiError as error:
        if error.code is not ErrorCode.GROUP_AUTHORIZATION_FAILED:
            raise
        own = {}
    if not (changed := {name: value for name, value in wanted.items() if own.get(name) != value}):
        return
    pairs = " ".join(f"{name}={value}" for name, value in changed.items())
    changes = [AlterableConfig(name=name, value=value) for name, value in changed.items()]
    try:
        await admin.alter_configs({ConfigResource(ResourceType.GROUP, group): changes})
    except ApiError as error:
        why = error.message or error.code.name
        raise ApiError(error.code, f"cannot set {pairs} for the group {group}: {why}") from None
    say(f"the group {group} now has {pairs}")
