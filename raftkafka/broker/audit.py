"""The audit log: refusals, and changes of rights, as JSON lines of the logger `raftkafka.audit`. Layer 3."""

from __future__ import annotations

import json
import logging
from datetime import UTC, datetime
from typing import Final

from raftkafka.model.context import RequestContext
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType, PatternType

AUDIT_LOG: Final = logging.getLogger("raftkafka.audit")

REPEATED_AFTER_S: Final = 60.0
"""A denied client may retry in a tight loop, so identical refusals are logged only once per interval."""
REMEMBERED_MAX: Final = 10_000


def audit(event: str, context: RequestContext, **fields: object) -> None:
    """Write one audit line, with the time in UTC."""
    line = {
        "time": datetime.now(UTC).isoformat(timespec="milliseconds"),
        "event": event,
        "principal": f"node {context.node_id}" if context.is_node else f"User:{context.principal}",
        "host": context.client_host,
        "listener": context.listener,
        **fields,
    }
    AUDIT_LOG.info("%s", json.dumps(line, ensure_ascii=True))


def described(acl: AclBinding) -> dict[str, str]:
    """An ACL in readable form."""
    return {
        "permission": AclPermission(acl.permission_type).name,
        "principal": acl.principal,
        "operation": AclOperation(acl.operation).name,
        "resource_type": AclResourceType(acl.resource_type).name,
        "resource_name": acl.resource_name,
        "pattern_type": PatternType(acl.pattern_type).name,
        "host": acl.host,
    }


class Refusals:
    """Logs each refusal once per `REPEATED_AFTER_S`, with the number of suppressed repeats."""

    def __init__(self) -> None:
        self._seen: dict[tuple[str, ...], tuple[float, int]] = {}

    def note(self, context: RequestContext, now: float, **fields: str) -> None:
        key = (context.principal, context.client_host, *fields.values())
        written_at, left_out = self._seen.get(key, (float("-inf"), 0))
        if now - written_at < REPEATED_AFTER_S:
            self._seen[key] = written_at, left_out + 1
            return
        if len(self._seen) >= REMEMBERED_MAX:
            self._seen.clear()
        self._seen[key] = now, 0
        audit("refused", context, **fields, **({"repeated": left_out} if left_out else {}))
