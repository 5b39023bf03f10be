"""Finds out whether new ACLs would keep the operator from finishing this run, or from starting the next. Pure.

Only the brokers know the operator's address, and the name in a certificate or token. So every address, and if necessary
every user, that the ACLs tell apart is judged.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from raftkafka.model.api.configs import ResourceType
from raftkafka.model.rights import (
    ANYWHERE,
    CLUSTER_NAME,
    EVERYBODY,
    USER_PREFIX,
    AclBinding,
    AclOperation,
    AclResourceType,
)
from raftkafka.operations.cluster_file.contents import Contents, word_of
from raftkafka.operations.cluster_file.plan.changes import ACL_STEPS, Change, Delay, Guard, Plan, Step
from raftkafka.security.acls import STRANGER, Caller, Rights

_O: Final = AclOperation
_TOPIC: Final = AclResourceType.TOPIC
_GROUP: Final = AclResourceType.GROUP
_CLUSTER: Final = AclResourceType.CLUSTER


class Right(NamedTuple):
    operation: AclOperation
    resource_type: AclResourceType
    name: str = CLUSTER_NAME

    def __str__(self) -> str:
        return f"{word_of(self.operation)} on {word_of(self.resource_type)} {self.name}"


class Loss(NamedTuple):
    caller: Caller
    right: Right

    def __str__(self) -> str:
        who = "a user that no ACL names" if self.caller.principal == STRANGER.principal else self.caller.principal
        where = "" if self.caller.host == STRANGER.host else f" at {self.caller.host}"
        return f"{who}{where} loses {self.right}, and may be you"


def check_own_rights(
    plan: Plan,
    wanted: Contents,
    acls: set[AclBinding],
    user: str | None,
    rights_of: Callable[[Iterable[AclBinding]], Rights],
) -> None:
    """Guard and delay the changes that lock `user` out. `acls` are the current ones."""
    added = {each.row for each in plan.changes if each.step is Step.ADD_ACLS}
    removed = {each.row for each in plan.changes if each.step in ACL_STEPS} - added
    before, between, after = rights_of(acls), rights_of(acls | added), rights_of((acls | added) - removed)
    callers, used = _callers_like(user, acls | added, before), _rights_for(wanted, plan.changes)
    if added and (loss := _first_loss(callers, used, before, between)):
        if removed:
            plan.refuse(0, f"{loss}, before the old ACLs are removed: apply this file as a super user")
        _delay(plan, added, loss, Step.ADD_ACLS)
    elif removed and (loss := _first_loss(callers, used, before, after)):
        _delay(plan, removed, loss, Step.REMOVE_RIGHTS)
    # DeleteTopics has no dry run, so the brokers cannot check this right in advance.
    for change in plan.changes if user is not None and callers else ():
        if change.step is Step.DELETE_TOPICS:
            right = Right(_O.DELETE, _TOPIC, change.row)
            if not any(_may(before, each, right) for each in callers):
                plan.refuse(0, f"topic {change.row} is not in the file, and your user may not delete it")


def _delay(plan: Plan, acls: set[AclBinding], loss: Loss, step: Step) -> None:
    """Change these ACLs last, and in one request: the operator may be unable to send another."""

    def is_cause(change: Change) -> tuple[bool, bool]:
        acl = change.row
        return acl.resource_type == loss.right.resource_type, acl.principal in (loss.caller.principal, EVERYBODY)

    late = [each for each in plan.in_order() if each.step in ACL_STEPS and each.row in acls]
    cause = max(late, key=is_cause)
    plan.changes = [each for each in plan.changes if each.step not in ACL_STEPS or each.row not in acls]
    for change in late:
        needs = {**change.needs, Guard.LOCKOUT: str(loss)} if change is cause else change.needs
        plan.changes.append(replace(change, step=step, delay=Delay.OWN_RIGHTS, needs=needs))


def _rights_for(wanted: Contents, changes: Iterable[Change]) -> list[Right]:
    """The rights that these changes and the next run use."""
    rights = [Right(each, _CLUSTER) for each in (_O.ALTER, _O.DESCRIBE, _O.DESCRIBE_CONFIGS)]
    rights += [Right(each, _TOPIC, name) for name in wanted.topics or () for each in (_O.DESCRIBE, _O.DESCRIBE_CONFIGS)]
    rights += [Right(_O.DESCRIBE_CONFIGS, _GROUP, name) for name in wanted.groups or ()]
    for change in changes:
        if change.step is Step.QUOTAS:
            rights.append(Right(_O.ALTER_CONFIGS, _CLUSTER))
        elif change.step is Step.CONFIGS:
            resource = change.row[0]
            kind = _TOPIC if resource.type is ResourceType.TOPIC else _GROUP
            rights.append(Right(_O.ALTER_CONFIGS, kind, resource.name))
        elif change.step in (Step.CREATE_TOPICS, Step.GROW_TOPICS):
            rights.append(Right(_O.CREATE if change.step is Step.CREATE_TOPICS else _O.ALTER, _TOPIC, change.row.name))
        elif change.step is Step.DELETE_TOPICS:
            rights.append(Right(_O.DELETE, _TOPIC, change.row))
    return rights


def _callers_like(user: str | None, acls: Collection[AclBinding], rights: Rights) -> list[Caller]:
    """The callers that the operator may be. Under the current `rights`, the operator can describe the cluster."""
    named = {acl.principal for acl in acls if acl.resource_type == _CLUSTER} - {EVERYBODY}
    if user is not None:
        principals = {USER_PREFIX + user}
    elif _may(rights, STRANGER, Right(_O.DESCRIBE, _CLUSTER)):
        principals = {STRANGER.principal, *[acl.principal for acl in acls]} - {EVERYBODY}
    else:
        principals = {STRANGER.principal, *named}
    callers = [Caller(principal=each, host=host) for each in sorted(principals) for host in _hosts(each, acls)]
    return [each for each in callers if _may(rights, each, Right(_O.DESCRIBE, _CLUSTER))]


def _hosts(principal: str, acls: Iterable[AclBinding]) -> Iterator[str]:
    yield STRANGER.host
    hosts = {acl.host for acl in acls if acl.host != ANYWHERE and acl.principal in (principal, EVERYBODY)}
    yield from sorted({each.partition("/")[0] for each in hosts})


def _may(rights: Rights, caller: Caller, right: Right) -> bool:
    if right.operation in (_O.CREATE, _O.DELETE) and rights.allows(caller, right.operation, _CLUSTER, CLUSTER_NAME):
        return True
    return rights.allows(caller, *right)


def _first_loss(callers: Iterable[Caller], used: Sequence[Right], before: Rights, after: Rights) -> Loss | None:
    """Only a caller that may change ACLs can be the operator."""
    for caller in callers:
        if _may(before, caller, Right(_O.ALTER, _CLUSTER)):
            for right in used:
                if not _may(after, caller, right) and _may(before, caller, right):
                    return Loss(caller, right)
    return None
