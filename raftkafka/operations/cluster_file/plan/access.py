"""Plans the changes of ACLs and quotas. Pure."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace

from raftkafka.metadata.idle_acls import why_idle
from raftkafka.metadata.quotas import ENTITIES_MAX
from raftkafka.metadata.rights import ACLS_MAX
from raftkafka.metadata.user_names import why_misleading_principal
from raftkafka.model.api.quotas import IP, QuotaAlteration, QuotaOperation, QuotaSubject
from raftkafka.model.rights import ANY_NAME, EVERYBODY, AclBinding, AclPermission, AclResourceType, PatternType
from raftkafka.operations.access_text import entity_text, sentence
from raftkafka.operations.acl_removal import left_without_acls
from raftkafka.operations.cluster_file.contents import Quota
from raftkafka.operations.cluster_file.plan.changes import Change, Guard, Plan, Step, details_of, differing
from raftkafka.operations.cluster_file.writing import number_text


def plan_acls(
    plan: Plan, wanted: Mapping[AclBinding, int], existing: Mapping[AclBinding, int] | None, *, is_open: bool
) -> None:
    """`is_open` is `allow.everyone.if.no.acl.found`."""
    if existing is None:
        if wanted:
            plan.refuse(min(wanted.values()), "the cluster would not enforce ACLs: set authorizer.class.name first")
        return
    added = [acl for acl in wanted if acl not in existing]
    # Denials go before rights. Rights on the cluster follow them at once, because the next request may need them.
    for acl in sorted(added, key=lambda it: (_allows(it), it.resource_type != AclResourceType.CLUSTER)):
        if why := why_idle(acl) or why_misleading_principal(acl.principal):
            plan.refuse(wanted[acl], why)
        plan.notes += [f"line {wanted[acl]}: the * in {name!r} is no wildcard" for name in _with_ordinary_stars(acl)]
        plan.changes.append(Change(step=Step.ADD_ACLS, row=acl, text=f"+ acl {sentence(acl)}", line=wanted[acl]))
    plan.check_limit(len(existing) + len(added), ACLS_MAX, "ACLs")
    unlisted = plan.unlisted("acls", existing, wanted)
    opening = left_without_acls(unlisted, {*existing, *wanted}.difference(unlisted)) if is_open else set()
    for acl in sorted(unlisted, key=sentence):
        step, needs = Step.REMOVE_RIGHTS, {Guard.DELETION: "the file does not list it"}
        if not _allows(acl):
            step, needs = Step.REMOVE_DENIALS, {Guard.REMOVED_DENIAL: "a user may gain access"}
        elif acl in opening:
            needs[Guard.REMOVED_DENIAL] = "allow.everyone.if.no.acl.found opens a resource without ACLs to all users"
        plan.add_deletion(Change(step=step, row=acl, text=f"- acl {sentence(acl)}", needs=needs))


def _allows(acl: AclBinding) -> bool:
    return acl.permission_type == AclPermission.ALLOW


def _with_ordinary_stars(acl: AclBinding) -> list[str]:
    """These names are valid, but an ACL with one of them probably never matches."""
    is_every_resource = acl.resource_name == ANY_NAME and acl.pattern_type == PatternType.LITERAL
    names = ("" if is_every_resource else acl.resource_name, "" if acl.principal == EVERYBODY else acl.principal)
    return [each for each in names if "*" in each]


def plan_quotas(plan: Plan, wanted: Mapping[QuotaSubject, Quota], existing: Mapping[QuotaSubject, Quota]) -> None:
    for subject, quota in wanted.items():
        before = existing[subject].values if subject in existing else {}
        after = plan.resulting(before, quota.values)
        if differing(before, after):
            unlisted = ", ".join(sorted(before.keys() - after.keys()))
            needs = {Guard.DELETION: f"the file does not list {unlisted}"} if unlisted else {}
            plan.changes.append(replace(_quota_change(subject, before, after), line=quota.line, needs=needs))
    for subject in plan.unlisted("quotas", existing, wanted):
        needs = {Guard.DELETION: "the file does not list it"}
        plan.add_deletion(replace(_quota_change(subject, existing[subject].values, {}), needs=needs))
    clients = [each for each in {*wanted, *existing} if each[0].entity_type != IP]
    plan.check_limit(len(clients), ENTITIES_MAX, "quotas")


def _quota_change(subject: QuotaSubject, before: Mapping[str, float], after: Mapping[str, float]) -> Change:
    operations = [
        QuotaOperation(key=key, value=after.get(key, 0.0), remove=key not in after) for key in differing(before, after)
    ]
    old, new = [{key: number_text(value) for key, value in each.items()} for each in (before, after)]
    sign = "~" if before and after else "+" if after else "-"
    return Change(
        step=Step.QUOTAS,
        row=QuotaAlteration(entity=subject, operations=tuple(operations)),
        text=f"{sign} quota of {entity_text(subject)}",
        details=tuple(details_of(old, new)),
    )
