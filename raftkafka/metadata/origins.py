"""Where the ACLs and quotas of this cluster came from, as it tells a link that follows it. Pure.

See docs/design/links.md.

The image has the *origin* of each right that a link has copied, until anything changes or removes that right. The
record of an inherited right outlasts the link, and the revocation of the right. An origin is a cluster id and the time
of that cluster's founding, because a site may be rebuilt with its old id.

A link names its cluster in DescribeAcls and DescribeClientQuotas. The lists in the answer travel in tagged fields
numbered from 10,000. Kafka skips them, they need no further ACL, and they come from the same image as the rights
themselves.

The origins have these limits:

- A link that was deleted below feature level 11 has left no memory.
- A link forgets an inherited right once it follows that cluster again and the two agree. The rights of at most 100
  former sources are kept.
- If a cluster takes over some topics and then removes the prefixed or cluster-wide ACLs of the others, a link back
  removes those at the old site too. The check says so.
- A promotion by force counts all rights of the link as copies, because one that was set by hand at the standby may be
  older than a lost revocation.
- A quota that is changed at both ends of a two-way link within one round may end up exchanged. Both links then report
  it.
"""

from __future__ import annotations

from collections.abc import Iterator

from raftkafka.metadata.image import Image
from raftkafka.metadata.links import NOTHING_COPIED, CopiedRights, Right, cluster_of, origin_of
from raftkafka.metadata.znodes.kafka_znodes import CLUSTER_ID
from raftkafka.model.api.links import LinkState
from raftkafka.model.api.quotas import QuotaSubject
from raftkafka.model.rights import AclBinding, AclResourceType, PatternType
from raftkafka.model.slices import sliced


def founded_ms(image: Image) -> int:
    node = image.znodes.get(CLUSTER_ID)
    return 0 if node is None else node.ctime_ms


def own_origin(image: Image) -> str:
    return origin_of(image.cluster_id, founded_ms(image))


def copies_of(image: Image, follower: str) -> Iterator[Right]:
    """The rights that are here as that origin had them, and that no client has changed since."""
    names = follower, cluster_of(follower)
    return (each for each, origin in sliced(image.origins.items()) if origin in names)


def inherited_acls(image: Image, cluster_id: str) -> Iterator[AclBinding]:
    """The ACLs of that cluster that a promotion has made this cluster's, including those that were removed since."""
    for rights in inheritances(image, cluster_id):
        # One that has an origin but is not here was about to be added.
        yield from [each for each in sliced(rights.acls) if each in image.acls or each not in image.origins]
    for name, link in image.links.items():
        if link.source_cluster_id == cluster_id and link.state is not LinkState.PROMOTED:
            acls = image.copied_rights.get(name, NOTHING_COPIED).acls
            yield from [each for each in sliced(acls) if is_handed_over(image, name, each)]


def inherited_quotas(image: Image, cluster_id: str) -> Iterator[QuotaSubject]:
    """As `inherited_acls`."""
    for rights in inheritances(image, cluster_id):
        yield from sliced(rights.quotas)


def inheritances(image: Image, cluster_id: str) -> Iterator[CopiedRights]:
    """From the links to that cluster that were promoted, whether or not they are deleted."""
    if cluster_id in image.inherited_rights:
        yield image.inherited_rights[cluster_id]
    for name, link in image.links.items():
        if link.source_cluster_id == cluster_id and link.state is LinkState.PROMOTED:
            yield image.copied_rights.get(name, NOTHING_COPIED)


def is_handed_over(image: Image, link: str, acl: AclBinding, *, by_any_link: bool = False) -> bool:
    """The ACLs that name a promoted topic are this cluster's. Its writers may then be locked out at the source."""
    if (acl.resource_type, acl.pattern_type) != (AclResourceType.TOPIC, PatternType.LITERAL):
        return False
    topic = image.topic_by_name(acl.resource_name)
    mirror = None if topic is None else topic.mirror
    is_promoted = mirror is not None and mirror.is_promoted and (by_any_link or mirror.link == link)
    return is_promoted or acl.resource_name in image.copied_rights.get(link, NOTHING_COPIED).topics
