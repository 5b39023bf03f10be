"""Consumer groups: FindCoordinator (10), JoinGroup (11), Heartbeat (12), LeaveGroup (13), SyncGroup (14), DescribeGroups (15), ListGroups (16),
DeleteGroups (42)."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final

from raftkafka.model.api.group_members import (
    Heartbeat,
    HeartbeatResponse,
    JoinGroup,
    JoinGroupMember,
    JoinGroupProtocol,
    JoinGroupResponse,
    LeaveGroup,
    LeaveGroupResponse,
    LeavingMember,
    LeftMember,
    SyncGroup,
    SyncGroupAssignment,
    SyncGroupResponse,
)
from raftkafka.model.api.groups import (
    Coordinator,
    DeletedGroup,
    DeleteGroups,
    DeleteGroupsResponse,
    DescribedGroup,
    DescribedMember,
    DescribeGroups,
    DescribeGroupsResponse,
    FindCoordinator,
    FindCoordinatorResponse,
    ListedGroup,
    ListGroups,
    ListGroupsResponse,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclResourceType
from raftkafka.wire.kafka.api import Api, TopicNames, without_rows
from raftkafka.wire.kafka.layout import BOOL, BYTES, ERROR, INT8, INT32, OUTCOME, STRING, Field, Structure, With, array

NOT_ASKED: Final = -(1 << 31)
"""The value of authorized operations if the client did not request them."""

_THROTTLE: Final = Field("throttle_time_ms", INT32, since=1, default=0)


def _find(asked: dict[str, Any], names: TopicNames, version: int) -> FindCoordinator:
    keys = asked["coordinator_keys"] if version >= 4 else (asked["key"],)
    return FindCoordinator(key_type=asked["key_type"], coordinator_keys=keys)


def _found(asked: dict[str, Any], response: FindCoordinatorResponse, names: TopicNames, version: int) -> dict[str, Any]:
    found = [With(each, port=-1) if each.error_code is not ErrorCode.NONE else each for each in response.coordinators]
    every = {"throttle_time_ms": response.throttle_time_ms, "coordinators": tuple(found)}
    if version >= 4:
        return every
    one = response.coordinators[0]
    if one.error_code is not ErrorCode.NONE:
        return {**every, "error_code": one.error_code, "error_message": one.error_message}
    return {
        **every,
        "error_code": one.error_code,
        "error_message": one.error_message,
        "node_id": one.node_id,
        "host": one.host,
        "port": one.port,
    }


_COORDINATOR: Final = Structure(
    Coordinator, Field("key", STRING), Field("node_id", INT32), Field("host", STRING), Field("port", INT32), *OUTCOME
)
FIND_COORDINATOR: Final = Api(
    low=0,
    high=5,
    flexible=3,
    request=Structure(
        dict,
        Field("key", STRING, until=3),
        Field("key_type", INT8, since=1, default=0),
        Field("coordinator_keys", array(STRING), since=4),
    ),
    response=Structure(
        dict,
        _THROTTLE,
        Field("error_code", ERROR, until=3),
        Field("error_message", STRING, since=1, until=3, nullable=1),
        Field("node_id", INT32, until=3, default=-1),
        Field("host", STRING, until=3, default=""),
        Field("port", INT32, until=3, default=-1),
        Field("coordinators", array(_COORDINATOR.kind), since=4, default=()),
    ),
    asks=_find,
    answers=_found,
    # Applies to transactional ids. After other errors librdkafka retries until it times out.
    errors=((ErrorCode.UNSUPPORTED_VERSION, ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 3),),
)

_PROTOCOL: Final = Structure(JoinGroupProtocol, Field("name", STRING), Field("metadata", BYTES))
_JOINED: Final = Structure(
    JoinGroupMember,
    Field("member_id", STRING),
    Field("group_instance_id", STRING, since=5, nullable=5),
    Field("metadata", BYTES),
)


def _join(asked: JoinGroup, names: TopicNames, version: int) -> JoinGroup:
    """Version 0 uses the session timeout as the rebalance timeout."""
    return asked if version else replace(asked, rebalance_timeout_ms=asked.session_timeout_ms)


def _joined(asked: JoinGroup, response: JoinGroupResponse, names: TopicNames, version: int) -> JoinGroupResponse:
    if version < 7 and response.protocol_name is None:
        return replace(response, protocol_name="")
    return response


JOIN_GROUP: Final = Api(
    low=0,
    high=9,
    flexible=6,
    request=Structure(
        JoinGroup,
        Field("group_id", STRING),
        Field("session_timeout_ms", INT32),
        Field("rebalance_timeout_ms", INT32, since=1, default=-1),
        Field("member_id", STRING),
        Field("group_instance_id", STRING, since=5, nullable=5),
        Field("protocol_type", STRING),
        Field("protocols", array(_PROTOCOL.kind)),
        Field("reason", STRING, since=8, nullable=8),
    ),
    response=Structure(
        JoinGroupResponse,
        Field("throttle_time_ms", INT32, since=2),
        Field("error_code", ERROR),
        Field("generation_id", INT32),
        Field("protocol_type", STRING, since=7, nullable=7),
        Field("protocol_name", STRING, nullable=7),
        Field("leader", STRING),
        Field("skip_assignment", BOOL, since=9),
        Field("member_id", STRING),
        Field("members", array(_JOINED.kind)),
    ),
    asks=_join,
    answers=_joined,
)

_ASSIGNMENT: Final = Structure(SyncGroupAssignment, Field("member_id", STRING), Field("assignment", BYTES))
SYNC_GROUP: Final = Api(
    low=0,
    high=5,
    flexible=4,
    request=Structure(
        SyncGroup,
        Field("group_id", STRING),
        Field("generation_id", INT32),
        Field("member_id", STRING),
        Field("group_instance_id", STRING, since=3, nullable=3),
        Field("protocol_type", STRING, since=5, nullable=5),
        Field("protocol_name", STRING, since=5, nullable=5),
        Field("assignments", array(_ASSIGNMENT.kind)),
    ),
    response=Structure(
        SyncGroupResponse,
        _THROTTLE,
        Field("error_code", ERROR),
        Field("protocol_type", STRING, since=5, nullable=5),
        Field("protocol_name", STRING, since=5, nullable=5),
        Field("assignment", BYTES),
    ),
)

HEARTBEAT: Final = Api(
    low=0,
    high=4,
    flexible=4,
    request=Structure(
        Heartbeat,
        Field("group_id", STRING),
        Field("generation_id", INT32),
        Field("member_id", STRING),
        Field("group_instance_id", STRING, since=3, nullable=3),
    ),
    response=Structure(HeartbeatResponse, _THROTTLE, Field("error_code", ERROR)),
)

_LEAVING: Final = Structure(
    LeavingMember,
    Field("member_id", STRING),
    Field("group_instance_id", STRING, nullable=0),
    Field("reason", STRING, since=5, nullable=5),
)
_LEFT: Final = Structure(
    LeftMember, Field("member_id", STRING), Field("group_instance_id", STRING, nullable=0), Field("error_code", ERROR)
)


def _leave(asked: dict[str, Any], names: TopicNames, version: int) -> LeaveGroup:
    members = asked["members"] if version >= 3 else (LeavingMember(member_id=asked["member_id"]),)
    return LeaveGroup(group_id=asked["group_id"], members=members)


def _left(asked: Any, response: LeaveGroupResponse, names: TopicNames, version: int) -> LeaveGroupResponse:
    """Up to version 2, the error of the only member is the top-level error."""
    if version < 3 and response.error_code is ErrorCode.NONE and response.members:
        return replace(response, error_code=response.members[0].error_code)
    return response


LEAVE_GROUP: Final = Api(
    low=0,
    high=5,
    flexible=4,
    request=Structure(
        dict,
        Field("group_id", STRING),
        Field("member_id", STRING, until=2),
        Field("members", array(_LEAVING.kind), since=3),
    ),
    response=Structure(
        LeaveGroupResponse, _THROTTLE, Field("error_code", ERROR), Field("members", array(_LEFT.kind), since=3)
    ),
    asks=_leave,
    answers=_left,
)

_DESCRIBED_MEMBER: Final = Structure(
    DescribedMember,
    Field("member_id", STRING),
    Field("group_instance_id", STRING, since=4, nullable=4),
    Field("client_id", STRING),
    Field("client_host", STRING),
    Field("member_metadata", BYTES),
    Field("member_assignment", BYTES),
)
_DESCRIBED: Final = Structure(
    DescribedGroup,
    Field("error_code", ERROR),
    Field("error_message", STRING, since=6, nullable=6),
    Field("group_id", STRING),
    Field("group_state", STRING),
    Field("protocol_type", STRING),
    Field("protocol_data", STRING),
    Field("members", array(_DESCRIBED_MEMBER.kind)),
    Field("authorized_operations", INT32, since=3, default=NOT_ASKED),
)


def _described(asked: dict[str, Any], response: DescribeGroupsResponse, names: TopicNames, version: int) -> Any:
    """From version 6 on a group that does not exist is an error."""

    def told(group: DescribedGroup) -> Any:
        if version >= 6 and group.error_code is ErrorCode.NONE and group.group_state == "Dead":
            message = f"Group {group.group_id} not found."
            return replace(group, error_code=ErrorCode.GROUP_ID_NOT_FOUND, error_message=message)
        allowed = asked["include_authorized_operations"] and group.error_code is ErrorCode.NONE
        if not allowed:
            return group
        return With(group, authorized_operations=names.allowed(AclResourceType.GROUP, group.group_id))

    return With(response, groups=tuple([told(group) for group in response.groups]))


DESCRIBE_GROUPS: Final = Api(
    low=0,
    high=6,
    flexible=5,
    request=Structure(
        dict,
        Field("groups", array(STRING)),
        Field("include_authorized_operations", BOOL, since=3, default=False),
    ),
    response=Structure(DescribeGroupsResponse, _THROTTLE, Field("groups", array(_DESCRIBED.kind))),
    asks=lambda asked, names, version: DescribeGroups(groups=asked["groups"]),
    answers=_described,
    refuse=without_rows,
)

_LISTED: Final = Structure(
    ListedGroup,
    Field("group_id", STRING),
    Field("protocol_type", STRING),
    Field("group_state", STRING, since=4),
    Field("group_type", STRING, since=5),
)
LIST_GROUPS: Final = Api(
    low=0,
    high=5,
    flexible=3,
    request=Structure(
        ListGroups,
        Field("states_filter", array(STRING), since=4, default=()),
        Field("types_filter", array(STRING), since=5, default=()),
    ),
    response=Structure(ListGroupsResponse, _THROTTLE, Field("error_code", ERROR), Field("groups", array(_LISTED.kind))),
)

_DELETED: Final = Structure(DeletedGroup, Field("group_id", STRING), Field("error_code", ERROR))
DELETE_GROUPS: Final = Api(
    low=0,
    high=2,
    flexible=2,
    request=Structure(DeleteGroups, Field("groups_names", array(STRING))),
    response=Structure(DeleteGroupsResponse, Field("throttle_time_ms", INT32), Field("results", array(_DELETED.kind))),
)
