"""A cluster with ACLs and quotas, some of which follow the sources of its links."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.metadata import snapshot
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.commands import (
    AddAcl,
    AlterClientQuotas,
    InitializeCluster,
    NoteTime,
    RemoveAcl,
    RemoveLink,
    SetLink,
)
from raftkafka.metadata.decide.acls import describe_acls
from raftkafka.metadata.decide.link_rights import Differences, follow_acls, follow_quotas
from raftkafka.metadata.decide.quotas import describe_quotas
from raftkafka.metadata.image import Image, QuotaEntity, Topic
from raftkafka.metadata.links import Link, Mirror
from raftkafka.metadata.origins import own_origin
from raftkafka.model.api.acls import DescribeAcls
from raftkafka.model.api.links import LinkSettings, LinkState, MirrorState
from raftkafka.model.api.quotas import DescribeClientQuotas, subject_of
from raftkafka.model.features import SUPPORTED
from raftkafka.model.rights import AclBinding, AclFilter, AclOperation, AclPermission, AclResourceType
from raftkafka.model.source_rights import SourceAcls, SourceQuotas

OWN, SHARED, THEIRS = [
    AclBinding(
        resource_type=AclResourceType.TOPIC, resource_name="t", principal=f"User:{name}", operation=AclOperation.WRITE
    )
    for name in ("own", "shared", "theirs")
]
DENIAL = replace(THEIRS, permission_type=AclPermission.DENY)
RATE = "producer_byte_rate"


class Site:
    """A link has the name of its source."""

    def __init__(self, name, *acls, founded_ms=1):
        self.name, self.image = name, Image.empty()
        self.apply(NoteTime(time_ms=founded_ms), InitializeCluster(cluster_id=name, feature_level=SUPPORTED.highest))
        self.grant(*acls)

    @property
    def acls(self):
        return set(self.image.acls)

    @property
    def quota(self):
        return self.image.client_quotas.get(QuotaEntity("ann", None), {}).get(RATE)

    def apply(self, *commands):
        self.image = apply_all(self.image, 1, commands).image
        stored = snapshot.decode(snapshot.encode(self.image))
        for name in ("copied_rights", "inherited_rights", "origins"):
            assert getattr(stored, name) == getattr(self.image, name)

    def grant(self, *acls):
        self.apply(*[AddAcl(acl=each) for each in acls])

    def revoke(self, *acls):
        self.apply(*[RemoveAcl(acl=each) for each in acls])

    def limit(self, rate):
        self.apply(AlterClientQuotas(user="ann", client_id=None, quotas={RATE: rate}))

    def link_to(self, source):
        if source.name not in self.image.links:
            details = {"settings": LinkSettings(bootstrap_servers=""), "sealed_access": b"", "security_protocol": ""}
            self.apply(SetLink(link=Link(name=source.name, source_cluster_id=source.name, **details)))

    def plan(self, source, selects=lambda _: True):
        self.link_to(source)
        acls = describe_acls(source.image, DescribeAcls(filter=AclFilter(), follower=own_origin(self.image)))
        quotas = describe_quotas(source.image, DescribeClientQuotas(follower=own_origin(self.image)))
        entries = [replace(each, entity=subject_of(each.entity)) for each in quotas.entries]

        def told(answer):
            return {
                "cluster_id": source.name,
                "founded_ms": answer.founded_ms,
                **{n: dict.fromkeys(getattr(answer, n)) for n in ("copies", "inherited")},
            }

        self.told, self.told_quotas = Differences(), Differences()
        their_acls = SourceAcls(acls=dict.fromkeys(acls.acls), has_taken_over=acls.has_taken_over, **told(acls))
        their_quotas = SourceQuotas(quotas=dict.fromkeys(entries), **told(quotas))
        return [
            *follow_acls(self.image, source.name, their_acls, selects, self.told),
            *follow_quotas(self.image, source.name, their_quotas, self.told_quotas),
        ]

    def follow(self, source, selects=lambda _: True):
        self.apply(*self.plan(source, selects))
        assert not self.plan(source, selects), "one round is enough"

    def take_over(self, source, *, deletes_link=True):
        link = self.image.links[source.name]
        self.apply(SetLink(link=replace(link, state=LinkState.PROMOTED, epoch=link.epoch + 1)))
        if deletes_link:
            self.apply(RemoveLink(name=source.name))

    def promote_topic(self, source, name="t"):
        mirror = Mirror(link=source.name, state=MirrorState.PROMOTED)
        topic = Topic(name=name, topic_id=b"t" * 16, configs={}, partitions=(), mirror=mirror)
        self.image = replace(self.image, topics={topic.topic_id: topic}, topic_ids={name: topic.topic_id})
