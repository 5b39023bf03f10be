"""The configs of a group, which need not exist."""

from __future__ import annotations

from typing import Annotated, Final

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.console.api.config_values import ConfigValue, config_values
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Says
from raftkafka.console.api.topic_changes import AlterConfigs, alter_configs, check_shown
from raftkafka.metadata.group_configs import GROUP_CONFIGS
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.frozen import frozen


@frozen
class GroupConfigs:
    configs: Annotated[tuple[ConfigValue, ...], Says("empty without the permission DESCRIBE_CONFIGS on the group")]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/groups/{group}/configs", "The configs of a group")
async def get_group_configs(call: Call[NoQuery, None]) -> GroupConfigs:
    found = await call.context.broker.configs(call.path["group"], tuple(GROUP_CONFIGS), kind=ResourceType.GROUP)
    return GroupConfigs(configs=config_values(found or ()))


@ROUTES.add("PATCH", "/groups/{group}/configs", "Set configs of a group, or go back to their defaults")
async def alter_group_configs(call: Call[NoQuery, AlterConfigs]) -> None:
    group = ConfigResource(ResourceType.GROUP, call.path["group"])
    await check_shown(call, group)
    await alter_configs(call, group)
