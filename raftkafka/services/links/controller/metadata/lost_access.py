"""Predicts who loses access to this cluster's own resources when a link adds the ACLs of its source. Pure.

A link never holds back a denial: beside the copied ALLOW entries, that would give more access than the source does. So the
operator is told before the link exists. The prediction errs towards a warning, because it does not compare hosts.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Final

from raftkafka.metadata.image import Image
from raftkafka.model.rights import CLUSTER_NAME, EVERYBODY, AclBinding, AclOperation, AclPermission, AclResourceType
from raftkafka.model.slices import sliced
from raftkafka.model.topics import INTERNAL_TOPICS
from raftkafka.security.acls import Rights, restricts
from raftkafka.settings.values import AuthorizerSettings

NAMES_SHOWN: Final = 10
_STRANGERS: Final = "all users without an ACL lose the access that allow.everyone.if.no.acl.found gives them"


def lost_access(
    image: Image, added: Sequence[AclBinding], *, followed: Collection[str], settings: AuthorizerSettings
) -> list[str]:
    """A sentence for each loss on the cluster, or on topics that neither are mirrored nor `followed`. May pause."""
    if not (added and settings.class_name):
        return []
    ours, theirs = Rights(image.acls), Rights(added)

    def losses(resource_type: int, name: str) -> Iterator[str]:
        return _losses(ours.covering(resource_type, name), theirs.covering(resource_type, name), settings)

    topics: dict[str, list[str]] = {}
    for topic in sliced(image.topics.values()):
        if not (topic.is_mirrored or topic.name in followed or topic.name in INTERNAL_TOPICS):
            for loss in dict.fromkeys(losses(AclResourceType.TOPIC, topic.name)):
                topics.setdefault(loss, []).append(topic.name)
    found = [f"on this cluster, {each}" for each in dict.fromkeys(losses(AclResourceType.CLUSTER, CLUSTER_NAME))]
    found += [f"on {_listed(names)}, {loss}" for loss, names in sliced(topics.items())]
    return [f"{each}; --no-acls prevents that" for each in sliced(found)]


def _losses(ours: Sequence[AclBinding], added: Sequence[AclBinding], settings: AuthorizerSettings) -> Iterator[str]:
    """Both lists have the ACLs that cover one resource."""
    if added and not ours and settings.allow_without_acls:
        yield _STRANGERS
    for denial in sliced(added):
        if denial.permission_type != AclPermission.DENY:
            continue
        if ours:
            users = [_narrower(denial, grant) for grant in sliced(ours) if restricts(denial, grant)]
        else:
            users = [denial.principal] if settings.allow_without_acls else []
        operation = AclOperation(denial.operation).name
        for user in sliced(users):
            if user not in settings.super_users:
                yield f"the source's ACLs deny {operation} to {user[:100]!r}"


def _narrower(denial: AclBinding, grant: AclBinding) -> str:
    return grant.principal if denial.principal == EVERYBODY else denial.principal


def _listed(names: list[str]) -> str:
    shown = ", ".join([repr(each) for each in sorted(names)[:NAMES_SHOWN]])
    more = f" and {len(names) - NAMES_SHOWN} more" if len(names) > NAMES_SHOWN else ""
    return f"the local topic{'s' if len(names) > 1 else ''} {shown}{more}"
