"""Strategies for the commands of links, over so few names and epochs that they often fit an image."""

from __future__ import annotations

from hypothesis import strategies as st

from raftkafka.metadata.commands import (
    CreateMirroredTopic,
    CreateTopic,
    NoteCopiedRights,
    RemoveLink,
    SetLink,
    SetMirror,
    SkipProducerIds,
)
from raftkafka.metadata.links import PRODUCER_ID_RANGE, Link, Mirror
from raftkafka.model.api.links import LinkSettings, LinkState, MirrorState
from raftkafka.model.api.quotas import QuotaEntityPart
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType, PatternType

ACLS = tuple(
    AclBinding(
        resource_type=AclResourceType.TOPIC,
        resource_name=name,
        pattern_type=PatternType.LITERAL,
        principal="User:a",
        host="*",
        operation=AclOperation.READ,
        permission_type=AclPermission.ALLOW,
    )
    for name in "ab"
)
SUBJECTS = (
    (QuotaEntityPart(entity_type="user", entity_name="a"),),
    (QuotaEntityPart(entity_type="client-id", entity_name=None), QuotaEntityPart(entity_type="user", entity_name="")),
)


def _some(elements):
    return st.lists(elements, max_size=2).map(tuple)


_names = st.sampled_from(["east", "west", ""])
_text = st.text(st.characters(exclude_categories=["Cs"]), max_size=8)
_epochs = st.integers(0, 2)
_topic_ids = st.integers(0, 4).map(lambda each: bytes([each]) * 16)
_producer_ids = st.sampled_from([-1, 0, 3, PRODUCER_ID_RANGE, (1 << 63) - 1])
_links = st.builds(
    Link,
    name=_names,
    settings=st.builds(
        LinkSettings,
        bootstrap_servers=_text,
        topics=_some(_text),
        excluded_groups=_some(_text),
        copies_acls=st.booleans(),
        throttled_rate=st.sampled_from([0, 1 << 40]),
    ),
    sealed_access=st.binary(max_size=4),
    security_protocol=_text,
    source_cluster_id=_text,
    state=st.sampled_from(LinkState),
    epoch=_epochs,
)
_mirrors = st.builds(
    Mirror,
    link=_names,
    source_topic_id=_topic_ids,
    state=st.sampled_from(MirrorState),
    epoch=_epochs,
    reason=_text,
    end_offsets=_some(st.sampled_from([-1, 0, 1 << 40])),
    foreign_ids_below=_producer_ids,
    taken_over_ms=st.sampled_from([0, 1 << 41]),
)
_topics = st.builds(
    CreateTopic,
    name=st.sampled_from(["a", "b", "c", "x/y"]),
    topic_id=_topic_ids,
    partitions=st.sampled_from([((1, 2),), ((2,), (3,)), ((9,),), ()]),
    configs=st.sampled_from([{}, {"retention.ms": "7"}]),
)

link_commands = st.one_of(
    st.builds(SetLink, link=_links),
    st.builds(RemoveLink, name=_names),
    st.builds(CreateMirroredTopic, topic=_topics, mirror=_mirrors),
    st.builds(SetMirror, topic_id=_topic_ids, mirror=_mirrors, leader_epochs=_some(st.integers(0, 1))),
    st.builds(
        NoteCopiedRights,
        link=_names,
        are_copied=st.booleans(),
        acls=_some(st.sampled_from(ACLS)),
        quotas=_some(st.sampled_from(SUBJECTS)),
    ),
    st.builds(SkipProducerIds, below=_producer_ids),
)
