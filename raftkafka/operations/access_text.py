"""Names ACLs and the entities of quotas in output. Pure."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from raftkafka.model.topics import SUBJECT_PREFIX

if TYPE_CHECKING:
    from raftkafka.model.api.quotas import QuotaEntityPart
    from raftkafka.model.rights import AclBinding


def subject_of(kind: int, name: str | None) -> str | None:
    """The subject that a resource stands for, if any. The empty one is the prefix of all."""
    from raftkafka.model.rights import AclResourceType

    if kind != AclResourceType.TOPIC or name is None or not name.startswith(SUBJECT_PREFIX):
        return None
    return name.removeprefix(SUBJECT_PREFIX)


def sentence(acl: AclBinding) -> str:
    from raftkafka.model.rights import ANYWHERE, AclOperation, AclPermission

    verb = "may" if acl.permission_type == AclPermission.ALLOW else "may not"
    what = AclOperation(acl.operation).name.lower().replace("_", "-")
    where = "" if acl.host == ANYWHERE else f", from {acl.host}"
    return f"{acl.principal} {verb} {what} {resource_text(acl)}{where}"


def resource_text(acl: AclBinding) -> str:
    from raftkafka.model.rights import AclResourceType, PatternType

    kind = AclResourceType(acl.resource_type).name.lower().replace("_", "-")
    name = f"{acl.resource_name}*" if acl.pattern_type == PatternType.PREFIXED else acl.resource_name
    if (subject := subject_of(acl.resource_type, name)) is not None:
        kind, name = "subject", subject
    return f"{kind} {name}"


def entity_text(parts: Iterable[QuotaEntityPart]) -> str:
    return ", ".join(
        f"{part.entity_type} {part.entity_name}" if part.entity_name else f"the default {part.entity_type}"
        for part in parts
    )
