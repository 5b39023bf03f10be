"""Reads another cluster: its logs and groups, and here its configs, ACLs and quotas.

Invariant: no request changes the cluster. The client joins no group, commits nothing and creates no topic.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import partial
from operator import itemgetter
from typing import Final

from raftkafka.adapters.source.brokers import checked, chunks
from raftkafka.adapters.source.groups import Groups
from raftkafka.adapters.source.logs import Logs
from raftkafka.adapters.source.sizes import Sizes
from raftkafka.model.api.configs import ConfigSource
from raftkafka.model.api.quotas import DescribedQuota, QuotaEntityPart, QuotaSubject, QuotaValue, subject_of
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclBinding, AclOperation, AclPermission, AclResourceType, PatternType
from raftkafka.model.slices import sliced
from raftkafka.model.source_rights import SourceAcls, SourceQuotas
from raftkafka.ports.source import SourceConfig
from raftkafka.wire.kafka import client as wire

_OWN: Final = (ConfigSource.DYNAMIC_TOPIC_CONFIG, ConfigSource.DYNAMIC_GROUP_CONFIG)


class OtherCluster(Logs, Groups, Sizes):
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

    async def acls(self, follower: str, *, node_id: int | None = None) -> SourceAcls:
        ask = self._ask_any if node_id is None else partial(self._ask, self._address_of(node_id))
        response = await ask(
            wire.DESCRIBE_ACLS,
            resource_type=AclResourceType.ANY,
            pattern_type=PatternType.ANY,
            operation=AclOperation.ANY,
            permission_type=AclPermission.ANY,
            follower=follower,
        )
        return await self._options.run(partial(_acls, checked(response, "cannot read the ACLs")))

    async def quotas(self, follower: str, *, node_id: int | None = None) -> SourceQuotas:
        ask = self._ask_any if node_id is None else partial(self._ask, self._address_of(node_id))
        response = await ask(wire.DESCRIBE_CLIENT_QUOTAS, follower=follower)
        return await self._options.run(partial(_quotas, checked(response, "cannot read the quotas")))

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


def _acls(response: wire.Message) -> SourceAcls:
    acls = [
        AclBinding(
            resource_type=resource["resource_type"],
            resource_name=resource["resource_name"],
            pattern_type=resource["pattern_type"],
            **each,
        )
        for resource in sliced(response["resources"])
        for each in sliced(resource["acls"])
    ]
    return SourceAcls(
        has_taken_over=response["has_taken_over"],
        founded_ms=response["founded_ms"],
        acls=dict.fromkeys(sliced(acls)),
        copies={AclBinding(**each): None for each in sliced(response["copies"])},
        inherited={AclBinding(**each): None for each in sliced(response["inherited"])},
    )


def _quotas(response: wire.Message) -> SourceQuotas:
    def subject(parts: list[wire.Message]) -> QuotaSubject:
        return subject_of([QuotaEntityPart(**each) for each in parts])

    return SourceQuotas(
        founded_ms=response["founded_ms"],
        quotas={
            DescribedQuota(
                entity=subject(each["entity"]),
                values=tuple([QuotaValue(**one) for one in sorted(each["values"], key=itemgetter("key"))]),
            ): None
            for each in sliced(response["entries"] or ())
        },
        copies={subject(each): None for each in sliced(response["copies"])},
        inherited={subject(each): None for each in sliced(response["inherited"])},
    )
