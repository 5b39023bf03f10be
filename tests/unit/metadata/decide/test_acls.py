"""CreateAcls refuses ACLs that can never match. Those that an earlier release stored remain ordinary entries."""

from __future__ import annotations

import pytest

from raftkafka.metadata.commands import AddAcl
from raftkafka.metadata.decide.acls import decide_create_acls, decide_delete_acls, describe_acls
from raftkafka.model.api.acls import CreateAcls, DeleteAcls, DescribeAcls
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclBinding, AclFilter, AclOperation, AclResourceType, PatternType

CLUSTER = {"resource_type": AclResourceType.CLUSTER, "resource_name": "kafka-cluster"}
IDLE = [
    ({"host": "localhost"}, "host names are not resolved"),
    ({"host": "10.0.0.1:9092"}, "not an IP address"),
    ({"host": "10.0.0.1 "}, "not an IP address"),
    ({"host": "010.0.0.1"}, "not an IP address"),
    ({"host": "10.0.0.1,10.0.0.2"}, "not an IP address"),
    ({"host": "[::1]"}, "not an IP address"),
    ({"host": "10.0.*"}, "a network such as"),
    ({"host": "10.0.0.0/33"}, "Invalid CIDR notation"),
    ({"host": "10.0.0.0/255.0.0.0"}, "Invalid CIDR notation"),
    ({"host": "/10.0.0.1"}, "Invalid CIDR notation"),
    ({"host": "::ffff:10.0.0.0/104"}, "in IPv4 notation"),
    ({"host": "0.0.0.0"}, "* for every address"),
    ({"host": "ff02::1"}, "No client has the address"),
    ({"host": "fe80::1%eth0"}, "write fe80::1 "),
    ({"host": "::1%1"}, "write ::1 "),
    ({"principal": "user:alice"}, "write User:alice"),
    ({"principal": "Group:staff"}, "one ACL for each user"),
    ({"resource_name": "orders-*"}, "PREFIXED"),
    ({"resource_name": "*", "pattern_type": PatternType.PREFIXED}, "the LITERAL name *"),
    ({"resource_name": "a,b"}, "one topic or prefix"),
    ({"resource_name": "a" * 250}, "249"),
]


def acl(**fields):
    usual = {"resource_type": AclResourceType.TOPIC, "resource_name": "orders", "operation": AclOperation.READ}
    return AclBinding(**{"principal": "User:alice", **usual, **fields})


@pytest.mark.parametrize(
    ("fields", "remedy"),
    [*IDLE, ({**CLUSTER, "resource_name": "*"}, "kafka-cluster"), ({"principal": "alice"}, "principalType:")],
)
def test_an_acl_that_can_never_match_is_refused(cluster, fields, remedy):
    decision = decide_create_acls(cluster.image, CreateAcls(creations=(acl(**fields), acl())))
    refused, created = decision.respond(cluster.image).results
    assert (refused.error_code, created.error_code) == (ErrorCode.INVALID_REQUEST, ErrorCode.NONE)
    assert remedy in refused.error_message
    assert decision.commands == (AddAcl(acl=acl()),)


@pytest.mark.parametrize(
    "fields",
    [
        *[{"host": each} for each in ("10.0.0.1", "::1", "0:0:0:0:0:0:0:1", "fe80::1%2", "0.0.0.0/0", "fd00::/8")],
        *[{"principal": each} for each in ("User:*", "User:CN=a b,O=c", "User:urn:x")],
        *[{**CLUSTER, "operation": each} for each in (AclOperation.ALL, AclOperation.READ)],
        {**CLUSTER, "pattern_type": PatternType.PREFIXED},
        {"resource_name": "*"},
        {"resource_name": ".", "pattern_type": PatternType.PREFIXED},
        {"resource_type": AclResourceType.GROUP, "resource_name": "any text*"},
        {"resource_type": AclResourceType.USER, "resource_name": "User:bob"},
    ],
)
def test_what_tools_send_is_accepted(cluster, fields):
    decision = decide_create_acls(cluster.image, CreateAcls(creations=(acl(**fields),)))
    assert decision.commands == (AddAcl(acl=acl(**fields)),)


def test_stored_acls_are_applied_listed_and_deleted_by_their_spelling(cluster):
    stored = [acl(**fields) for fields, _ in [*IDLE, ({"host": "::1"}, ""), ({"host": "0:0:0:0:0:0:0:1"}, "")]]
    cluster.apply(*[AddAcl(acl=each) for each in stored])
    for each in stored:
        wanted = AclFilter(resource_name=each.resource_name, principal=each.principal, host=each.host)
        assert describe_acls(cluster.image, DescribeAcls(filter=wanted)).acls == (each,)
        cluster.apply(*decide_delete_acls(cluster.image, DeleteAcls(filters=(wanted,))).commands)
    assert not cluster.image.acls
