"""A check names the users whom the source's ACLs lock out of this cluster's own resources, and no others."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import Mirror
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType
from raftkafka.services.links.controller.metadata.lost_access import lost_access
from raftkafka.settings.values import AuthorizerSettings

CLOSED = AuthorizerSettings(class_name="StandardAuthorizer", super_users=("User:root",))
OPEN = replace(CLOSED, allow_without_acls=True)
TOPICS = [
    Topic(name=name, topic_id=name.encode().ljust(16)[:16], configs={}, partitions=(), mirror=mirror)
    for name, mirror in [("local", None), ("taken", None), ("copy", Mirror(link="l")), ("__consumer_offsets", None)]
]
ANN_WRITES = "on the local topic 'local', the source's ACLs deny WRITE to 'User:ann'"


def acl(text):
    permission, user, operation, name = text.split()
    return AclBinding(
        resource_type=AclResourceType.CLUSTER if name == "kafka-cluster" else AclResourceType.TOPIC,
        resource_name=name,
        principal=f"User:{user}",
        operation=AclOperation[operation],
        permission_type=AclPermission[permission],
    )


def losses(ours, theirs, settings):
    image = replace(Image.empty(), topics={each.topic_id: each for each in TOPICS}, acls=frozenset(map(acl, ours)))
    found = lost_access(image, [acl(theirs)], followed={"taken"}, settings=settings)
    return [each.removesuffix("; --no-acls prevents that") for each in found]


@pytest.mark.parametrize(
    ("ours", "theirs", "expected"),
    [
        ("ALLOW ann WRITE *", "DENY ann WRITE *", [ANN_WRITES]),
        ("ALLOW ann ALL local", "DENY * WRITE *", [ANN_WRITES]),
        ("ALLOW * WRITE local", "DENY ann WRITE local", [ANN_WRITES]),
        ("ALLOW ann READ local", "DENY ann ALL *", [ANN_WRITES.replace("WRITE", "ALL")]),
        ("ALLOW ann READ local", "DENY ann DESCRIBE *", [ANN_WRITES.replace("WRITE", "DESCRIBE")]),
        (
            "ALLOW ann ALTER kafka-cluster",
            "DENY * ALTER kafka-cluster",
            ["on this cluster, the source's ACLs deny ALTER to 'User:ann'"],
        ),
        ("ALLOW ann READ *", "DENY ann WRITE *", []),
        ("ALLOW bob WRITE *", "DENY ann WRITE *", []),
        ("ALLOW ann WRITE *", "ALLOW ann WRITE local", []),
        ("ALLOW ann WRITE *", "DENY ann WRITE other", []),
        ("DENY ann WRITE local", "DENY ann WRITE *", []),
        ("ALLOW root WRITE *", "DENY * WRITE *", []),
    ],
)
@pytest.mark.parametrize("settings", [CLOSED, OPEN])
def test_a_denial_is_named_if_it_restricts_an_entry_here(ours, theirs, expected, settings):
    assert losses([ours], theirs, settings) == expected


def test_the_first_entry_of_a_resource_closes_it_only_where_it_was_open():
    [loss] = losses([], "ALLOW bob READ *", OPEN)
    assert loss.startswith("on the local topic 'local', all users without an ACL lose")
    assert losses([], "DENY ann WRITE *", OPEN) == [loss, ANN_WRITES]
    assert losses([], "DENY ann WRITE *", CLOSED) == []


def test_without_an_authorizer_no_access_is_lost():
    assert losses(["ALLOW ann WRITE *"], "DENY ann WRITE *", AuthorizerSettings()) == []
