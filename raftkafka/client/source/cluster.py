"""Reads another cluster: its logs and groups, and here its configs, ACLs and quotas.

Layer 3. Invariant: no request changes the cluster. The client joins no group, commits nothing and creates no topic.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import partial
from typing import Final

from raftkafka.client.source.brokers import checked, chunks
from raftkafka.client.source.groups import Groups
from raftkafka.client.source.logs import Logs
from raftkafka.model.api.configs import ConfigSource
from raftkafka.model.api.quotas import DescribedQuota, QuotaEntityPart, QuotaValue
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType, PatternType
from raftkafka.model.slices import sliced
from raftkafka.ports.source import SourceConfig
from raftkafka.wire.kafka import client as wire

_OWN: Final = (ConfigSource.DYNAMIC_TOPIC_CONFIG, ConfigSource.DYNAMIC_GROUP_CONFIG)


class OtherCluster(Logs, Groups):
    """Implements `ports.source.Source`."""

    async def configs(
        self, resource_type: int, names: Collection[str]
    ) -> dict[str, dict[str, SourceConfig] | ApiError]:
        found: dict[str, dict[str, SourceConfig] | ApiError] = {}
        for some in chunks(names):
            resources = [{"resource_type": resource_type, "resource_name": each} for each in some]
            response = await self._ask_any(wire.DESCRIBE_CONFIGS, resources=resources)
            found |= dict.fromkeys(some, ApiError(ErrorCode.UNKNOWN_SERVER_ERROR, "the broker omits its configs"))
            found |= await self._options.run(partial(_configs, response))
        return {name: found[name] for name in names}

    async def acls(self) -> list[AclBinding]:
        response = await self._ask_any(
            wire.DESCRIBE_ACLS,
            resource_type=AclResourceType.ANY,
            pattern_type=PatternType.ANY,
            operation=AclOperation.ANY,
            permission_type=AclPermission.ANY,
        )
        return await self._options.run(partial(_acls, checked(response, "cannot read the ACLs")))

    async def quotas(self) -> list[DescribedQuota]:
        response = checked(await self._ask_any(wire.DESCRIBE_CLIENT_QUOTAS), "cannot read the quotas")
        return await self._options.run(
            lambda: [
                DescribedQuota(
                    entity=tuple([QuotaEntityPart(**part) for part in each["entity"]]),
                    values=tuple([QuotaValue(**value) for value in each["values"]]),
                )
                for each in sliced(response["entries"] or ())
            ]
        )

    async def scram_users(self) -> list[str]:
        # Null also means all users, but Kafka never answers if it has to refuse that.
        response = checked(await self._ask_any(wire.DESCRIBE_SCRAM_USERS, users=[]), "cannot list the SCRAM users")
        return [each["user"] for each in response["results"] if not each["error_code"]]


def _configs(response: wire.Message) -> dict[str, dict[str, SourceConfig] | ApiError]:
    """Resources that share their decoded configs also share the result."""
    found: dict[str, dict[str, SourceConfig] | ApiError] = {}
    by_identity: dict[int, dict[str, SourceConfig]] = {}
    for each in sliced(response["resources"]):
        name, rows = each["resource_name"], each["configs"]
        if id(rows) not in by_identity:
            by_identity[id(rows)] = {
                one["name"]: SourceConfig(one["value"], one["source"] in _OWN)
                for one in rows
                if one["value"] is not None
            }
        code = each["error_code"]
        found[name] = ApiError(code, f"cannot read the configs of {name!r}") if code else by_identity[id(rows)]
    return found


def _acls(response: wire.Message) -> list[AclBinding]:
    return [
        AclBinding(
            resource_type=resource["resource_type"],
            resource_name=resource["resource_name"],
            pattern_type=resource["pattern_type"],
            **each,
        )
        for resource in sliced(response["resources"])
        for each in sliced(resource["acls"])
    ]
