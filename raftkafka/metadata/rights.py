"""Validates and applies ACLs and SCRAM credentials. Pure."""

from __future__ import annotations

from typing import Final

from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.commands import AddAcl, RemoveAcl, SetScramCredential
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import RaftIndex
from raftkafka.model.rights import (
    CLUSTER_NAME,
    AclBinding,
    AclOperation,
    AclPermission,
    AclResourceType,
    CredentialKey,
    PatternType,
    ScramMechanism,
)

ACLS_MAX: Final = 50_000
CREDENTIALS_MAX: Final = 10_000
NAME_CHARS_MAX: Final = 1_000
"""Maximum length of a name in an ACL. Distinguished names in certificates are long."""
_RESOURCE_TYPES: Final = tuple(AclResourceType)[2:]
_OPERATIONS: Final = tuple(AclOperation)[2:]


def why_not_acl(acl: AclBinding) -> str | None:
    """Why the ACL is invalid, or None."""
    if acl.resource_type not in _RESOURCE_TYPES:
        return f"Invalid resourceType {acl.resource_type}"
    if acl.pattern_type not in (PatternType.LITERAL, PatternType.PREFIXED):
        return f"Invalid patternType {acl.pattern_type}"
    if acl.operation not in _OPERATIONS:
        return f"Invalid operation {acl.operation}"
    if acl.permission_type not in (AclPermission.ALLOW, AclPermission.DENY):
        return f"Invalid permissionType {acl.permission_type}"
    if not acl.resource_name:
        return "Resource name should not be empty"
    if acl.resource_type == AclResourceType.CLUSTER and acl.resource_name != CLUSTER_NAME:
        return f"The only valid name for the CLUSTER resource is {CLUSTER_NAME}"
    kind, _, name = acl.principal.partition(":")
    if not (kind and name):
        return f"expected a string in format principalType:principalName but got {acl.principal}"
    if not acl.host:
        return "Host should not be empty"
    if max(map(len, (acl.resource_name, acl.principal, acl.host))) > NAME_CHARS_MAX:
        return f"A name in an ACL has at most {NAME_CHARS_MAX} characters"
    return None


def add_acl(draft: Draft, _: RaftIndex, command: AddAcl) -> ErrorCode:
    if why_not_acl(command.acl) is not None:
        return ErrorCode.INVALID_REQUEST
    if command.acl in draft.acls:
        return ErrorCode.NONE
    if len(draft.acls) >= ACLS_MAX:
        return ErrorCode.POLICY_VIOLATION
    draft.change_acl(command.acl, there=True)
    return ErrorCode.NONE


def remove_acl(draft: Draft, _: RaftIndex, command: RemoveAcl) -> ErrorCode:
    if command.acl not in draft.acls:
        return ErrorCode.RESOURCE_NOT_FOUND
    draft.change_acl(command.acl, there=False)
    return ErrorCode.NONE


def set_credential(draft: Draft, _: RaftIndex, command: SetScramCredential) -> ErrorCode:
    key = CredentialKey(command.user, command.mechanism)
    if not command.user or command.mechanism not in tuple(ScramMechanism):
        return ErrorCode.UNACCEPTABLE_CREDENTIAL
    if command.credential is None and key not in draft.credentials:
        return ErrorCode.RESOURCE_NOT_FOUND
    if key not in draft.credentials and len(draft.credentials) >= CREDENTIALS_MAX:
        return ErrorCode.POLICY_VIOLATION
    draft.set_credential(key, command.credential)
    return ErrorCode.NONE
