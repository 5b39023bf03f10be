"""Decisions and answers about access control lists: CreateAcls, DeleteAcls, DescribeAcls (KIP-140, KIP-290).

Pure. Each ACL of a request is decided independently. Messages are Kafka's where tools show them.
"""

from __future__ import annotations

from typing import Final

from raftkafka.metadata.commands import AddAcl, RemoveAcl
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.idle_acls import why_idle
from raftkafka.metadata.image import Image
from raftkafka.metadata.links import cluster_of
from raftkafka.metadata.origins import copies_of, founded_ms, inheritances, inherited_acls
from raftkafka.metadata.rights import ACLS_MAX, why_not_acl
from raftkafka.metadata.user_names import has_password, why_misleading_principal
from raftkafka.model.acl_table import AclTable
from raftkafka.model.api import acls as api
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import (
    USER_PREFIX,
    AclBinding,
    AclFilter,
    AclOperation,
    AclPermission,
    AclResourceType,
    PatternType,
)
from raftkafka.model.slices import sliced

CREATIONS_MAX: Final = 10_000
"""Maximum number of ACL creations per request."""


def decide_create_acls(image: Image, request: api.CreateAcls) -> Decision:
    results: list[api.AclCreation] = []
    created: dict[AclBinding, None] = {}
    for acl in sliced(request.creations):
        wrong = why_not_acl(acl) or why_idle(acl)
        if wrong is None and acl not in image.acls and not has_password(image, acl.principal.removeprefix(USER_PREFIX)):
            wrong = why_misleading_principal(acl.principal)
        if len(request.creations) > CREATIONS_MAX:
            wrong = f"One request may create at most {CREATIONS_MAX} ACLs."
        if wrong is not None:
            results.append(api.AclCreation(error_code=ErrorCode.INVALID_REQUEST, error_message=wrong))
        elif acl not in image.acls and acl not in created and len(image.acls) + len(created) >= ACLS_MAX:
            text = f"There are {ACLS_MAX} ACLs already."
            results.append(api.AclCreation(error_code=ErrorCode.POLICY_VIOLATION, error_message=text))
        else:
            results.append(api.AclCreation())
            if acl not in image.acls:
                created[acl] = None
    return Decision(
        commands=tuple([AddAcl(acl=acl) for acl in sliced(created)]),
        respond=lambda _: api.CreateAclsResponse(results=tuple(results)),
    )


def decide_delete_acls(image: Image, request: api.DeleteAcls) -> Decision:
    results: list[api.AclDeletion] = []
    wrongs = {wanted: why_not_filter(wanted) for wanted in sliced(request.filters)}
    found = AclTable.of(image.acls).matching([wanted for wanted, wrong in wrongs.items() if wrong is None])
    for wanted in sliced(request.filters):
        wrong = wrongs[wanted]
        if wrong is not None:
            results.append(api.AclDeletion(error_code=ErrorCode.INVALID_REQUEST, error_message=wrong))
            continue
        results.append(api.AclDeletion(matching_acls=found[wanted]))
    deleted = {acl: None for acls in found.values() for acl in sliced(acls)}
    return Decision(
        commands=tuple([RemoveAcl(acl=acl) for acl in sliced(deleted)]),
        respond=lambda _: api.DeleteAclsResponse(filter_results=tuple(results)),
    )


def describe_acls(image: Image, request: api.DescribeAcls) -> api.DescribeAclsResponse:
    wrong = why_not_filter(request.filter)
    if wrong is not None:
        return api.DescribeAclsResponse(error_code=ErrorCode.INVALID_REQUEST, error_message=wrong)
    acls = AclTable.of(image.acls).matching([request.filter])[request.filter]
    if not request.follower:
        return api.DescribeAclsResponse(acls=acls)
    copies = [each for each in copies_of(image, request.follower) if isinstance(each, AclBinding)]
    return api.DescribeAclsResponse(
        acls=acls,
        copies=tuple(copies),
        inherited=tuple(inherited_acls(image, cluster_of(request.follower))),
        founded_ms=founded_ms(image),
        has_taken_over=bool(list(inheritances(image, cluster_of(request.follower)))),
    )


def why_not_filter(wanted: AclFilter) -> str | None:
    """Reject unknown enum values, which could match ACLs that the caller did not intend."""
    for name, value, known in (
        ("resourceType", wanted.resource_type, AclResourceType),
        ("patternType", wanted.pattern_type, PatternType),
        ("operation", wanted.operation, AclOperation),
        ("permissionType", wanted.permission_type, AclPermission),
    ):
        if value not in tuple(known)[1:]:
            return f"The filter has the unknown {name} {value}"
    return None
