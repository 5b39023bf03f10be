"""Decides how the ACLs and quotas of this cluster follow those of a link's source.

Layer 1, pure. A right is noted as the link's before it is added and until it is removed, so a failover between two
entries leaves none behind. `refusals` receives the reasons why single ones cannot be set.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from raftkafka.metadata.commands import AddAcl, Command, NoteCopiedRights, RemoveAcl
from raftkafka.metadata.decide.quotas import decide_alter_quotas, entity_of
from raftkafka.metadata.image import Image
from raftkafka.metadata.ip_rates import EVERY_ADDRESS, KEY
from raftkafka.metadata.links import NOTHING_COPIED
from raftkafka.metadata.rights import ACLS_MAX, why_not_acl
from raftkafka.model.api.quotas import (
    IP,
    AlterClientQuotas,
    AlterClientQuotasResponse,
    DescribedQuota,
    QuotaAlteration,
    QuotaOperation,
    QuotaSubject,
)
from raftkafka.model.errors import ApiError
from raftkafka.model.rights import AclBinding, AclPermission, AclResourceType, PatternType
from raftkafka.model.slices import sliced

NOTED_PER_COMMAND: Final = 50
"""With the longest names, these fit in a Raft entry."""


def follow_acls(image: Image, link: str, theirs: Sequence[AclBinding], refusals: list[str]) -> Iterator[Command]:
    """Every ACL of the source is the link's, even if it was here before: a standby must lose a revoked right. Denials are
    added first and removed last.
    """
    copied, wanted = image.copied_rights.get(link, NOTHING_COPIED).acls, dict[AclBinding, None]()
    for acl in sliced(theirs):
        if _is_promoted(image, acl):
            continue
        if (why := why_not_acl(acl)) is None:
            wanted[acl] = None
        else:
            refusals.append(f"an ACL of {acl.principal[:100]!r} on {acl.resource_name[:100]!r} is left out: {why}")
    new = [each for each in sliced(wanted) if each not in image.acls]
    if len(image.acls) + len(new) > ACLS_MAX:
        refusals.append(f"no new ACLs follow, because this cluster takes at most {ACLS_MAX}")
        new = []
    gone = [each for each in sliced(copied) if each not in wanted]
    yield from _noted(
        link,
        "acls",
        [each for each in sliced(wanted) if each not in copied and (new or each in image.acls)],
        are_copied=True,
    )
    for permission in (AclPermission.DENY, AclPermission.ALLOW):
        yield from [AddAcl(acl=each) for each in sliced(new) if each.permission_type == permission]
    others = [each.acls for name, each in image.copied_rights.items() if name != link]
    dropped = [
        each for each in sliced(gone) if not _is_promoted(image, each) and not any(each in one for one in others)
    ]
    for permission in (AclPermission.ALLOW, AclPermission.DENY):
        yield from [
            RemoveAcl(acl=each) for each in sliced(dropped) if each.permission_type == permission and each in image.acls
        ]
    yield from _noted(link, "acls", gone, are_copied=False)


def _is_promoted(image: Image, acl: AclBinding) -> bool:
    """The ACLs that name a promoted topic are this cluster's. Its writers may then be locked out at the source."""
    is_literal = (acl.resource_type, acl.pattern_type) == (AclResourceType.TOPIC, PatternType.LITERAL)
    topic = image.topic_by_name(acl.resource_name) if is_literal else None
    return topic is not None and topic.mirror is not None and topic.mirror.is_promoted


def follow_quotas(image: Image, link: str, theirs: Sequence[DescribedQuota], refusals: list[str]) -> Iterator[Command]:
    """The source's quotas of an entity replace those that it has here."""
    copied = image.copied_rights.get(link, NOTHING_COPIED).quotas
    wanted = {
        tuple(sorted(each.entity, key=lambda part: part.entity_type)): {one.key: one.value for one in each.values}
        for each in sliced(theirs)
    }
    gone = [each for each in sliced(copied) if each not in wanted]
    commands: list[Command] = []
    new: list[QuotaSubject] = []
    for subject, values in sliced([*wanted.items(), *[(each, {}) for each in gone]]):
        before = _quotas_of(image, subject)
        changes = [QuotaOperation(key=key, value=value) for key, value in values.items() if before.get(key) != value]
        changes += [QuotaOperation(key=key, remove=True) for key in before if key not in values]
        count = len(commands)
        for change in changes:  # one by one, so that a quota that this cluster lacks does not hold back the others
            commands += _altered(image, subject, change, refusals)
        if subject not in copied and (before or len(commands) > count):
            new.append(subject)
    yield from _noted(link, "quotas", new, are_copied=True)
    yield from commands
    yield from _noted(link, "quotas", gone, are_copied=False)


def _quotas_of(image: Image, subject: QuotaSubject) -> Mapping[str, float]:
    if len(subject) == 1 and subject[0].entity_type == IP:
        rate = image.ip_rates.get(subject[0].entity_name or EVERY_ADDRESS)
        return {} if rate is None else {KEY: rate}
    try:
        return image.client_quotas.get(entity_of(subject), {})
    except ApiError:
        return {}


def _altered(image: Image, subject: QuotaSubject, change: QuotaOperation, refusals: list[str]) -> tuple[Command, ...]:
    entry = QuotaAlteration(entity=subject, operations=(change,))
    decision = decide_alter_quotas(image, AlterClientQuotas(entries=(entry,)))
    response = decision.respond(image)
    assert isinstance(response, AlterClientQuotasResponse)
    if response.entries[0].error_code:
        names = [f"{each.entity_type} {(each.entity_name or '<default>')[:100]!r}" for each in subject]
        refusals.append(f"a quota of {' and '.join(names)} is left out: {response.entries[0].error_message}")
    return decision.commands


def _noted(link: str, kind: str, rights: Sequence[Any], *, are_copied: bool) -> Iterator[Command]:
    for at in range(0, len(rights), NOTED_PER_COMMAND):
        yield NoteCopiedRights(link=link, are_copied=are_copied, **{kind: tuple(rights[at : at + NOTED_PER_COMMAND])})
