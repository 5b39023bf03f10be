"""Users and their rights: DescribeAcls (29), CreateAcls (30), DeleteAcls (31), DescribeUserScramCredentials (50), AlterUserScramCredentials (51)."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api import acls as acl_api
from raftkafka.model.api import scram
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclBinding, AclFilter, PatternType
from raftkafka.model.slices import sliced
from raftkafka.wire.kafka.api import Api, TopicNames
from raftkafka.wire.kafka.layout import (
    BOOL,
    BYTES,
    ERROR,
    INT8,
    INT32,
    INT64,
    OUTCOME,
    OWN_TAG,
    STRING,
    THROTTLE,
    Field,
    Structure,
    With,
    rows,
)

_PATTERN: Final = Field("pattern_type", INT8, since=1, default=PatternType.LITERAL)
_FILTER: Final = (
    Field("resource_type", INT8),
    Field("resource_name", STRING, nullable=0),
    _PATTERN,
    Field("principal", STRING, nullable=0),
    Field("host", STRING, nullable=0),
    Field("operation", INT8),
    Field("permission_type", INT8),
)
_ENTRY: Final = (
    Field("principal", STRING),
    Field("host", STRING),
    Field("operation", INT8),
    Field("permission_type", INT8),
)
_ACL: Final = (Field("resource_type", INT8), Field("resource_name", STRING), _PATTERN, *_ENTRY)


def _described(asked: Any, response: acl_api.DescribeAclsResponse, names: TopicNames, version: int) -> Any:
    """Group the ACLs by resource pattern."""
    found: dict[tuple[int, str, int], list[AclBinding]] = {}
    for acl in sliced(response.acls):
        found.setdefault((acl.resource_type, acl.resource_name, acl.pattern_type), []).append(acl)
    resources = [
        {"resource_type": kind, "resource_name": name, "pattern_type": pattern, "acls": tuple(acls)}
        for (kind, name, pattern), acls in sliced(found.items())
    ]
    return With(response, resources=tuple(resources))


DESCRIBE_ACLS: Final = Api(
    low=0,
    high=3,
    flexible=2,
    request=Structure(dict, *_FILTER, Field("follower", STRING, since=2, tag=OWN_TAG, default="")),
    response=Structure(
        acl_api.DescribeAclsResponse,
        THROTTLE,
        *OUTCOME,
        rows(
            "resources",
            dict,
            Field("resource_type", INT8),
            Field("resource_name", STRING),
            _PATTERN,
            rows("acls", AclBinding, *_ENTRY),
            default=(),
        ),
        rows("copies", AclBinding, *_ACL, since=2, tag=OWN_TAG, default=()),
        rows("inherited", AclBinding, *_ACL, since=2, tag=OWN_TAG + 1, default=()),
        Field("founded_ms", INT64, since=2, tag=OWN_TAG + 2, default=0),
        Field("has_taken_over", BOOL, since=2, tag=OWN_TAG + 3, default=False),
    ),
    asks=lambda asked, names, version: acl_api.DescribeAcls(follower=asked.pop("follower"), filter=AclFilter(**asked)),
    answers=_described,
)

CREATE_ACLS: Final = Api(
    low=0,
    high=3,
    flexible=2,
    request=Structure(acl_api.CreateAcls, rows("creations", AclBinding, *_ACL)),
    response=Structure(acl_api.CreateAclsResponse, THROTTLE, rows("results", acl_api.AclCreation, *OUTCOME)),
)

DELETE_ACLS: Final = Api(
    low=0,
    high=3,
    flexible=2,
    request=Structure(acl_api.DeleteAcls, rows("filters", AclFilter, *_FILTER)),
    response=Structure(
        acl_api.DeleteAclsResponse,
        THROTTLE,
        rows(
            "filter_results",
            acl_api.AclDeletion,
            *OUTCOME,
            rows(
                "matching_acls",
                AclBinding,
                Field("error_code", ERROR, default=ErrorCode.NONE),
                Field("error_message", STRING, nullable=0),
                *_ACL,
            ),
        ),
    ),
)


def _users(asked: dict[str, Any], names: TopicNames, version: int) -> scram.DescribeUserScramCredentials:
    return scram.DescribeUserScramCredentials(users=asked["users"] and tuple([each["name"] for each in asked["users"]]))


DESCRIBE_USER_SCRAM_CREDENTIALS: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(dict, rows("users", dict, Field("name", STRING), nullable=0)),
    response=Structure(
        scram.DescribeUserScramCredentialsResponse,
        THROTTLE,
        *OUTCOME,
        rows(
            "results",
            scram.DescribedUser,
            Field("user", STRING),
            *OUTCOME,
            rows("credential_infos", scram.ScramCredentialInfo, Field("mechanism", INT8), Field("iterations", INT32)),
            default=(),
        ),
    ),
    asks=_users,
)


ALTER_USER_SCRAM_CREDENTIALS: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(
        scram.AlterUserScramCredentials,
        rows("deletions", scram.ScramDeletion, Field("name", STRING), Field("mechanism", INT8)),
        rows(
            "upsertions",
            scram.ScramUpsertion,
            Field("name", STRING),
            Field("mechanism", INT8),
            Field("iterations", INT32),
            Field("salt", BYTES),
            Field("salted_password", BYTES),
        ),
    ),
    response=Structure(
        scram.AlterUserScramCredentialsResponse,
        THROTTLE,
        rows("results", scram.AlteredUser, Field("user", STRING), *OUTCOME),
    ),
)
