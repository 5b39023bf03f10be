"""Connects only to nodes with current metadata.

A node answers from its own copy of the metadata, even if it is cut off from the controller. An export from such a node
would be incomplete, and a comparison with it would miss a shorter retention.
"""

from __future__ import annotations

from dataclasses import field
from typing import Final

from raftkafka.client.admin.configs import ConfigResource, describe_request
from raftkafka.client.connection.connection import Connection, RequestTimedOutError
from raftkafka.client.connection.pool import Channel, Connect
from raftkafka.client.types import NotReachableError
from raftkafka.model.api.cluster import DescribeQuorum
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen

_CATCH_UP: Final = describe_request([ConfigResource(ResourceType.TOPIC, ".")], include_synonyms=False)
"""No topic has this name. Before a node says so, it applies what the controller has committed."""


@frozen
class Operator:
    """The user that runs the command. `user` is None if only the brokers know the name, as with a certificate."""

    user: str | None = None
    has_cluster_secret: bool = False
    hosts: set[str] = field(default_factory=set)
    """The addresses from which the command has connected so far."""


async def connect_if_current(connect: Connect, operator: Operator, timeout_s: float, host: str, port: int) -> Channel:
    """Raises NotReachableError if the node cannot reach the controller, so that the client tries another one."""
    channel = await connect(host, port)
    if isinstance(channel, Connection) and channel.local_host:
        operator.hosts.add(channel.local_host)
    try:
        # A node without a controller waits for one. Give up early enough to report that.
        code = await _quorum_error(channel, timeout_s / 2)
        if code is ErrorCode.NONE:
            await channel.request(_CATCH_UP, timeout_s=timeout_s)
        elif code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:  # the first call reports the missing right
            raise NotReachableError("the node has no contact with a controller, so its metadata may be outdated")
    except BaseException:
        channel.abort()
        raise
    return channel


async def _quorum_error(channel: Channel, timeout_s: float) -> ErrorCode:
    try:
        response = await channel.request(DescribeQuorum(), timeout_s=timeout_s)
    except ApiError as error:
        return error.code
    except RequestTimedOutError:
        return ErrorCode.REQUEST_TIMED_OUT
    # A node that cannot ask the controller responds with its own view, which lacks the progress of other nodes.
    is_from_leader = any(each.node_id == response.leader_id and each.log_end_index >= 0 for each in response.voters)
    return response.error_code or (ErrorCode.NONE if is_from_leader else ErrorCode.NOT_CONTROLLER)
