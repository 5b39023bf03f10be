"""The client quotas.

The broker checks the caller's permission, as for DescribeClientQuotas.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Says
from raftkafka.model.api.quotas import DescribedQuota
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced


@frozen
class QuotaEntity:
    type: Annotated[str, Says("user, client-id or ip")]
    name: Annotated[str | None, Says("null stands for the default of the type")]


@frozen
class Quota:
    entity: Annotated[tuple[QuotaEntity, ...], Says("a user, a client id, both, or an IP address")]
    limits: Annotated[Mapping[str, float], Says("by Kafka's names, such as producer_byte_rate")]


@frozen
class Quotas:
    quotas: tuple[Quota, ...]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/quotas", "List the client quotas")
async def list_quotas(call: Call[NoQuery, None]) -> Quotas:
    admin = await call.context.admin()
    described = await admin.describe_client_quotas()
    return Quotas(quotas=await in_slices(lambda: tuple([_quota(each) for each in sliced(described)])))


def _quota(described: DescribedQuota) -> Quota:
    return Quota(
        entity=tuple([QuotaEntity(type=each.entity_type, name=each.entity_name) for each in described.entity]),
        limits={each.key: each.value for each in described.values},
    )
