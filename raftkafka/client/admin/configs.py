"""Builds config requests and interprets their responses."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from raftkafka.client.admin.refusals import check
from raftkafka.client.connection.router import Router
from raftkafka.model.api import Request, Response
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigsResource,
    DescribeConfigs,
    DescribeConfigsResource,
    DescribeConfigsResponse,
    DescribedConfig,
    IncrementalAlterConfigs,
    IncrementalAlterConfigsResponse,
    ResourceType,
)
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.ids import NodeId
from raftkafka.settings.tls import store_config


class ConfigResource(NamedTuple):
    """A topic, a group, or a broker or its loggers by id. An empty broker name means the cluster-wide default."""

    type: ResourceType
    name: str

    def __str__(self) -> str:
        if self.type is ResourceType.BROKER:
            return f"broker {self.name}" if self.name else "the default of all brokers"
        if self.type is ResourceType.BROKER_LOGGER:
            return f"the loggers of broker {self.name}"
        return f"{'group' if self.type is ResourceType.GROUP else 'topic'} {self.name}"

    @property
    def node_id(self) -> NodeId | None:
        """The only broker that knows these configs; None if every broker does."""
        of_broker = self.type in (ResourceType.BROKER, ResourceType.BROKER_LOGGER)
        return NodeId(int(self.name)) if of_broker and self.name.isdecimal() else None


Described = dict[ConfigResource, tuple[DescribedConfig, ...]]


def alter_request(
    changes: Mapping[ConfigResource, Sequence[AlterableConfig]], *, validate_only: bool, timeout_ms: int
) -> IncrementalAlterConfigs:
    return IncrementalAlterConfigs(
        resources=tuple(
            AlterConfigsResource(resource_type=resource.type, resource_name=resource.name, configs=tuple(configs))
            for resource, configs in changes.items()
        ),
        validate_only=validate_only,
        timeout_ms=timeout_ms,
    )


def first_error(response: IncrementalAlterConfigsResponse) -> ErrorCode:
    """A node that cannot reach the controller returns the same error for every resource."""
    return response.resources[0].error_code if response.resources else ErrorCode.NONE


def check_altered(response: IncrementalAlterConfigsResponse) -> None:
    """Raises ApiError for the first resource that was refused."""
    for each in response.resources:
        check(each.error_code, each.error_message or each.resource_name)


def describe_request(resources: Iterable[ConfigResource], *, include_synonyms: bool) -> DescribeConfigs:
    return DescribeConfigs(
        resources=tuple(
            DescribeConfigsResource(resource_type=resource.type, resource_name=resource.name) for resource in resources
        ),
        include_synonyms=include_synonyms,
    )


def described(response: DescribeConfigsResponse) -> Described:
    """Raises ApiError for the first resource that cannot be described."""
    found: Described = {}
    for each in response.resources:
        check(each.error_code, each.error_message or each.resource_name)
        found[ConfigResource(ResourceType(each.resource_type), each.resource_name)] = each.configs
    return found


async def describe_broker(
    router: Router, resource: ConfigResource, *, include_synonyms: bool, timeout_s: float
) -> Described:
    """Ask a broker for its own configs. Raises ApiError if it is unreachable."""
    answer = await _ask_broker(
        router, resource, describe_request([resource], include_synonyms=include_synonyms), timeout_s
    )
    return described(answer)


async def describe_at(router: Router, node_id: int, resource: ConfigResource, *, timeout_s: float) -> Described:
    """Ask one broker what it knows of a topic's or a group's configs. Raises ApiError."""
    broker, request = (
        ConfigResource(ResourceType.BROKER, str(node_id)),
        describe_request([resource], include_synonyms=False),
    )
    return described(await _ask_broker(router, broker, request, timeout_s))


def is_for_one_broker(resource: ConfigResource, changes: Sequence[AlterableConfig]) -> bool:
    """Whether only the named broker can make these changes: log levels, and reloading its keystores."""
    return resource.node_id is not None and (
        resource.type is ResourceType.BROKER_LOGGER or any(store_config(each.name) for each in changes)
    )


async def alter_on_broker(
    router: Router,
    resource: ConfigResource,
    changes: Sequence[AlterableConfig],
    *,
    validate_only: bool,
    timeout_s: float,
) -> None:
    """Send the changes to the broker that the resource names. Raises ApiError."""
    request = alter_request({resource: changes}, validate_only=validate_only, timeout_ms=round(timeout_s * 1000))
    try:
        async with asyncio.timeout(timeout_s):
            answer = await _ask_broker(router, resource, request, timeout_s)
    except TimeoutError as error:
        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, "no answer in time") from error
    check_altered(answer)


async def _ask_broker[Reply: Response](
    router: Router, resource: ConfigResource, request: Request[Reply], timeout_s: float
) -> Reply:
    node_id = resource.node_id
    assert node_id is not None
    # The broker list is unknown until the first metadata response.
    await router.updated()
    if router.address(node_id) is None:
        raise ApiError(
            ErrorCode.BROKER_NOT_AVAILABLE, f"broker {node_id} is unavailable, and no other broker knows its configs"
        )
    try:
        channel = await router.channel(node_id)
        return await channel.request(request, timeout_s=timeout_s)
    except ApiError:
        raise
    except RaftKafkaError as error:
        raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"broker {node_id} does not answer: {error}") from error
