"""Which ACLs follow a source, and which stay."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.commands import AddAcl, SetLink
from raftkafka.metadata.decide.copied_rights import follow_acls
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.links import Link, Mirror
from raftkafka.model.api.links import LinkSettings, MirrorState
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType

OWN, SHARED, THEIRS = [
    AclBinding(
        resource_type=AclResourceType.TOPIC, resource_name="t", principal=f"User:{name}", operation=AclOperation.WRITE
    )
    for name in ("own", "shared", "theirs")
]


@pytest.fixture
def image():
    settings = LinkSettings(bootstrap_servers="")
    links = [
        Link(name=each, settings=settings, sealed_access=b"", security_protocol="", source_cluster_id="")
        for each in "ab"
    ]
    return apply_all(
        Image.empty(), 1, [*[SetLink(link=each) for each in links], AddAcl(acl=OWN), AddAcl(acl=SHARED)]
    ).image


def followed(image, link, *theirs):
    return apply_all(image, 2, list(follow_acls(image, link, theirs, []))).image


def test_what_the_source_revokes_goes_even_if_it_was_here_before(image):
    image = followed(image, "a", SHARED, THEIRS)
    assert set(image.acls) == {OWN, SHARED, THEIRS}
    assert set(followed(image, "a").acls) == {OWN}


def test_an_acl_stays_while_another_source_has_it(image):
    image = followed(followed(followed(image, "a", THEIRS), "b", THEIRS), "a")
    assert THEIRS in image.acls
    assert THEIRS not in followed(image, "b").acls


def test_locking_writers_out_at_the_source_leaves_a_promoted_topic_alone(image):
    mirror = Mirror(link="a", state=MirrorState.PROMOTED)
    topic = Topic(name="t", topic_id=b"t" * 16, configs={}, partitions=(), mirror=mirror)
    image = replace(followed(image, "a", THEIRS), topics={topic.topic_id: topic}, topic_ids={"t": topic.topic_id})
    denial = replace(THEIRS, permission_type=AclPermission.DENY)
    assert set(followed(image, "a", denial).acls) == {OWN, SHARED, THEIRS}
