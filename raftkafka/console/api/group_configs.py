"""The configs of a group, which need not exist. Layer 4."""

from __future__ import annotations

from http import HTTPStatus
from typing import Annotated, Final

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.console.api.config_values import ConfigValue, config_values
from raftkafka.console.api.routes import Call, NoQuery, Route
from raftkafka.console.api.schema import Says
from raftkafka.console.api.topic_changes import AlterConfigs, alter_configs
from raftkafka.metadata.group_configs import GROUP_CONFIGS
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.frozen import frozen


@frozen
class GroupConfigs:
    configs: Annotated[tuple[ConfigValue, ...], Says("empty without the right DESCRIBE_CONFIGS on the group")]


async def get_group_configs(call: Call[NoQuery, None]) -> GroupConfigs:
    found = await call.context.broker.configs(call.path["group"], tuple(GROUP_CONFIGS), kind=ResourceType.GROUP)
    return GroupConfigs(configs=config_values(found or ()))


async def alter_group_configs(call: Call[NoQuery, AlterConfigs]) -> None:
    await alter_configs(call, ConfigResource(ResourceType.GROUP, call.path["group"]))


ROUTES: Final = (
    Route(
        method="GET",
        path="/groups/{group}/configs",
        summary="The configs of a group",
        handler=get_group_configs,
        answer=GroupConfigs,
    ),
    Route(
        method="PATCH",
        path="/groups/{group}/configs",
        summary="Set configs of a group, or go back to their defaults",
        handler=alter_group_configs,
        body=AlterConfigs,
        status=HTTPStatus.NO_CONTENT,
    ),
)
