"""Rules for configs: those of a topic or a group need a right to it, and all others a right to the cluster.

A takeover of the object store can delete records, as a restore can, so its config also needs ALTER on the cluster.
"""

from __future__ import annotations

from collections import Counter
from typing import Any, Final

from raftkafka.broker.responses.partial_refusals import Proceed, refuse_rows
from raftkafka.broker.responses.pending import Outcome
from raftkafka.handlers.authorization.rules import SENTENCES, Access
from raftkafka.model.api import Request
from raftkafka.model.api import configs as api
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType
from raftkafka.model.slices import sliced_rows
from raftkafka.model.takeover import change_of_order

_CLIENT_METRICS: Final = 16
_NAMED: Final[dict[int, AclResourceType]] = {
    api.ResourceType.TOPIC: AclResourceType.TOPIC,
    api.ResourceType.GROUP: AclResourceType.GROUP,
}
_KNOWN: Final = frozenset({*_NAMED, api.ResourceType.BROKER, api.ResourceType.BROKER_LOGGER, _CLIENT_METRICS})


def _why_not(access: Access, operation: AclOperation, row: Any) -> ErrorCode:
    kind = _NAMED.get(row.resource_type)
    if kind is None:
        return access.why_not(operation, AclResourceType.CLUSTER, CLUSTER_NAME)
    return access.why_not(operation, kind, row.resource_name)


def _why_not_altered(access: Access, row: api.AlterConfigsResource) -> ErrorCode:
    code = _why_not(access, AclOperation.ALTER_CONFIGS, row)
    if code is ErrorCode.NONE and change_of_order(row) is not None:
        return access.why_not(AclOperation.ALTER, AclResourceType.CLUSTER, CLUSTER_NAME)
    return code


def _refusal(request: Request, row: Any, code: ErrorCode, fault: str | None = None) -> Any:
    """Kafka reports the `fault` of a row before it checks the right."""
    if row.resource_type not in _KNOWN:
        fault = f"There is no resource type {row.resource_type}."
    return request.refused_row(row, code if fault is None else ErrorCode.INVALID_REQUEST, fault or SENTENCES[code])


def check_describe(access: Access, request: api.DescribeConfigs, proceed: Proceed) -> Outcome:
    return refuse_rows(
        request,
        proceed,
        lambda row: _why_not(access, AclOperation.DESCRIBE_CONFIGS, row),
        lambda row, code: _refusal(request, row, code),
    )


def check_alter(access: Access, request: api.AlterConfigs | api.IncrementalAlterConfigs, proceed: Proceed) -> Outcome:
    named = Counter((each.resource_type, each.resource_name) for each in sliced_rows(request.resources))

    def fault(row: api.AlterConfigsResource) -> str | None:
        if named[row.resource_type, row.resource_name] > 1:
            return "Each resource must appear at most once."
        if len({each.name for each in sliced_rows(row.configs)}) < len(row.configs):
            return "Each config must appear at most once."
        if any(each.value is None and each.operation != api.AlterOperation.DELETE for each in sliced_rows(row.configs)):
            return "Only a config that is deleted may have no value."
        if row.resource_type == api.ResourceType.BROKER_LOGGER and isinstance(request, api.AlterConfigs):
            return "Only IncrementalAlterConfigs changes log levels."
        return None

    return refuse_rows(
        request,
        proceed,
        lambda row: _why_not_altered(access, row),
        lambda row, code: _refusal(request, row, code, fault(row)),
    )
