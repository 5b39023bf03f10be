"""Decides how the ACLs and quotas of this cluster follow those of a link's source (docs/design/links.md).

Pure. A right is noted as the link's before it is added and until it is removed, so a failover between two
entries leaves none behind. Invariant (L11): a link never brings back an ACL that allows and was removed here.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

from raftkafka.metadata.commands import AddAcl, Command, ForgetInherited, NoteCopiedRights, NoteOrigin, RemoveAcl
from raftkafka.metadata.decide.links import topics_of
from raftkafka.metadata.decide.quotas import decide_alter_quotas, entity_of
from raftkafka.metadata.image import Image
from raftkafka.metadata.ip_rates import EVERY_ADDRESS, KEY
from raftkafka.metadata.links import NOTHING_COPIED, Right, address_subject, client_subject
from raftkafka.metadata.origins import inheritances, is_handed_over
from raftkafka.metadata.rights import ACLS_MAX, why_not_acl
from raftkafka.model.api import quotas as api
from raftkafka.model.api.links import LinkState
from raftkafka.model.errors import ApiError
from raftkafka.model.rights import AclBinding, AclPermission
from raftkafka.model.slices import sliced
from raftkafka.model.source_rights import SourceAcls, SourceQuotas

NOTED_PER_COMMAND: Final = 50
"""With the longest names, these fit in a Raft entry."""

_Theirs = SourceAcls | SourceQuotas


@dataclass
class Differences[R: (AclBinding, api.QuotaSubject)]:
    """Receives what an operator should know about a plan."""

    refused: list[tuple[R, str]] = field(default_factory=list)
    """This cluster does not take them."""
    withheld: list[R] = field(default_factory=list)
    """They were removed or changed here, and the source still has them as they were."""
    removed: list[R] = field(default_factory=list)
    extra: list[R] = field(default_factory=list)
    """They stay here, although the source lacks them."""


def follow_acls(
    image: Image, link: str, theirs: SourceAcls, selects: Callable[[AclBinding], bool], told: Differences[AclBinding]
) -> Iterator[Command]:
    """An ACL of the source is the link's, even if it was here before: a standby must lose a revoked right. Denials are
    added first and removed last.
    """

    # If the source has taken over, what this cluster has inherited from it before is out of date.
    is_superseded = theirs.has_taken_over or bool(theirs.inherited)
    is_ours = partial(is_handed_over, image, link, by_any_link=not is_superseded)

    def follows(acl: AclBinding) -> bool:
        return selects(acl) and not is_ours(acl)

    noted = image.copied_rights.get(link, NOTHING_COPIED).acls
    former = image.inherited_rights.get(theirs.cluster_id, NOTHING_COPIED).acls
    inherited = [each.acls for each in inheritances(image, theirs.cluster_id)]
    wanted, new = dict[AclBinding, None](), list[AclBinding]()
    for acl in filter(follows, sliced(theirs.acls)):
        if (why := why_not_acl(acl)) is not None:
            told.refused.append((acl, why))
            continue
        wanted[acl] = None
        was_here = acl in noted or (not is_superseded and any(acl in each for each in inherited))
        if acl not in image.acls:
            is_withheld = acl in theirs.copies or (was_here and _is_revoked(image, acl))
            (told.withheld if is_withheld else new).append(acl)
    if len(image.acls) + len(new) > ACLS_MAX:
        told.refused += [(each, f"this cluster takes at most {ACLS_MAX} ACLs") for each in sliced(new)]
        for each in sliced(new):
            del wanted[each]
        new = []
    gone = [each for each in sliced(noted) if each not in wanted and not is_ours(each)]
    revoked = [each for each in sliced(theirs.inherited) if each not in wanted and follows(each)]
    others, promoted = _of_other_links(image, link)
    dropped = dict.fromkeys(gone + revoked)
    for acl in sliced(image.acls):
        if acl not in wanted and not any(acl in each for each in others):
            if acl in dropped and (acl in theirs.inherited or not any(acl in each for each in promoted)):
                told.removed.append(acl)
            elif follows(acl) or (acl in theirs.inherited and acl not in theirs.acls):
                told.extra.append(acl)
    held = new + [each for each in sliced(wanted) if each in image.acls]
    copied = _originals([each for each in sliced(held) if _lacks_origin(image, each, theirs)], theirs)
    yield from _commands(partial(NoteOrigin, link=link, founded_ms=theirs.founded_ms), "acls", list(copied))
    yield from _noted(link, "acls", _unnoted(wanted, [noted, copied], theirs), are_copied=True)
    for permission in (AclPermission.DENY, AclPermission.ALLOW):
        yield from [AddAcl(acl=each) for each in sliced(new) if each.permission_type == permission]
    for permission in (AclPermission.ALLOW, AclPermission.DENY):
        yield from [RemoveAcl(acl=each) for each in sliced(told.removed) if each.permission_type == permission]
    yield from _noted(link, "acls", gone, are_copied=False)
    stays = dict.fromkeys(sliced(told.extra))
    settled = [each for each in sliced(former) if follows(each) and each not in stays]
    yield from _commands(partial(ForgetInherited, cluster_id=theirs.cluster_id), "acls", settled)
    if image.inherited_rights.get(theirs.cluster_id) == NOTHING_COPIED:
        yield ForgetInherited(cluster_id=theirs.cluster_id)


def _of_other_links(image: Image, link: str) -> tuple[list[Container[AclBinding]], list[Container[AclBinding]]]:
    """The ACLs that other links still follow, and those that the topics of promoted links may need."""
    followed, promoted = list[Container[AclBinding]](), list[Container[AclBinding]]()
    for name, other in image.links.items():
        acls = image.copied_rights.get(name, NOTHING_COPIED).acls
        if other.state is not LinkState.PROMOTED:
            followed += [acls] * (name != link and other.settings.copies_acls)
        elif acls and topics_of(image, name):
            promoted.append(acls)
    return followed, promoted


def _is_revoked(image: Image, absent: AclBinding) -> bool:
    """Its origin is noted before an ACL is added, and goes with it. A denial is always brought back."""
    return absent.permission_type == AclPermission.ALLOW and absent not in image.origins


def follow_quotas(
    image: Image, link: str, theirs: SourceQuotas, told: Differences[api.QuotaSubject]
) -> Iterator[Command]:
    """The source's quotas of an entity replace those that it has here, unless the source has copied them from here."""
    noted = image.copied_rights.get(link, NOTHING_COPIED).quotas
    wanted = {each.entity: {one.key: one.value for one in each.values} for each in sliced(theirs.quotas)}
    gone = [each for each in sliced(noted) if each not in wanted]
    dropped = dict.fromkeys([*gone, *[each for each in sliced(theirs.inherited) if each not in wanted]])
    commands: list[Command] = []
    held, copied = list[api.QuotaSubject](), list[api.QuotaSubject]()
    for subject, values in sliced([*wanted.items(), *[(each, {}) for each in dropped]]):
        before, count = _quotas_of(image, subject), len(commands)
        if is_withheld := bool(values) and subject in theirs.copies and before != values:
            told.withheld.append(subject)
        else:
            changes = [
                api.QuotaOperation(key=key, value=value) for key, value in values.items() if before.get(key) != value
            ]
            changes += [api.QuotaOperation(key=key, remove=True) for key in before if key not in values]
            for change in changes:  # one by one, so that a quota that this cluster lacks does not hold back the others
                commands += _altered(image, subject, change, told)
        if not values:
            told.removed += [subject] * bool(before)
        elif before or len(commands) > count or subject in theirs.copies:
            held.append(subject)
            copied += [subject] * (len(commands) > count or (_lacks_origin(image, subject, theirs) and not is_withheld))
    here = [*[client_subject(*each) for each in sliced(image.client_quotas)], *map(address_subject, image.ip_rates)]
    running = [name for name, each in image.links.items() if each.state is not LinkState.PROMOTED]
    others: list[Collection[api.QuotaSubject]] = [wanted, dropped]
    others += [image.copied_rights.get(name, NOTHING_COPIED).quotas for name in running]
    told.extra += [each for each in sliced(here) if not any(each in one for one in others)]
    yield from _noted(link, "quotas", _unnoted(held, [noted], theirs), are_copied=True)
    yield from commands
    # Afterwards, because any change of a quota ends its origin.
    yield from _commands(
        partial(NoteOrigin, link=link, founded_ms=theirs.founded_ms), "quotas", list(_originals(copied, theirs))
    )
    yield from _noted(link, "quotas", gone, are_copied=False)
    former = image.inherited_rights.get(theirs.cluster_id, NOTHING_COPIED).quotas
    settled = [each for each in sliced(former) if each in wanted or each in dropped or not _quotas_of(image, each)]
    yield from _commands(partial(ForgetInherited, cluster_id=theirs.cluster_id), "quotas", settled)


def count_as_copies(image: Image, link: str) -> Iterator[Command]:
    """For a promotion by force. A right that was set here before must not undo a later revocation at the source."""
    noted = image.copied_rights.get(link, NOTHING_COPIED)
    acls = [each for each in sliced(noted.acls) if each in image.acls and each not in image.origins]
    quotas = [each for each in sliced(noted.quotas) if _quotas_of(image, each) and each not in image.origins]
    yield from _commands(partial(NoteOrigin, link=link), "acls", acls)
    yield from _commands(partial(NoteOrigin, link=link), "quotas", quotas)


def _quotas_of(image: Image, subject: api.QuotaSubject) -> Mapping[str, float]:
    if len(subject) == 1 and subject[0].entity_type == api.IP:
        rate = image.ip_rates.get(subject[0].entity_name or EVERY_ADDRESS)
        return {} if rate is None else {KEY: rate}
    try:
        return image.client_quotas.get(entity_of(subject), {})
    except ApiError:
        return {}


def _altered(
    image: Image, subject: api.QuotaSubject, change: api.QuotaOperation, told: Differences[api.QuotaSubject]
) -> tuple[Command, ...]:
    entry = api.QuotaAlteration(entity=subject, operations=(change,))
    decision = decide_alter_quotas(image, api.AlterClientQuotas(entries=(entry,)), is_copy=True)
    response = decision.respond(image)
    if response.entries[0].error_code:
        told.refused.append((subject, response.entries[0].error_message or ""))
    return decision.commands


def _unnoted(rights: Collection[Right], noted: Sequence[Container[Any]], theirs: _Theirs) -> list[Right]:
    """What the source has copied from here stays this cluster's own, until the source has inherited it."""
    unnoted = [each for each in sliced(rights) if not any(each in one for one in noted)]
    return [each for each in sliced(unnoted) if each not in theirs.copies or each in theirs.inherited]


def _lacks_origin(image: Image, right: Right, theirs: _Theirs) -> bool:
    """Or it was noted before the source told when it was founded."""
    return right not in image.origins or bool(theirs.founded_ms and image.origins[right] == theirs.cluster_id)


def _originals(rights: Sequence[Right], theirs: _Theirs) -> dict[Right, None]:
    """Those whose origin can be noted as the source."""
    return {each: None for each in sliced(rights) if each not in theirs.copies or each in theirs.inherited}


def _noted(link: str, kind: str, rights: Sequence[Right], *, are_copied: bool) -> Iterator[Command]:
    return _commands(partial(NoteCopiedRights, link=link, are_copied=are_copied), kind, rights)


def _commands(make: Callable[..., Command], kind: str, rights: Sequence[Right]) -> Iterator[Command]:
    for at in range(0, len(rights), NOTED_PER_COMMAND):
        yield make(**{kind: tuple(rights[at : at + NOTED_PER_COMMAND])})
