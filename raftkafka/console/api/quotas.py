"""The client quotas.

The broker checks the caller's permission, as for DescribeClientQuotas.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.listing import ListQuery, Total
from raftkafka.console.api.routes import Call, Routes
from raftkafka.console.api.schema import Range, Says
from raftkafka.model.api.quotas import DescribedQuota
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced

ALL_ROWS: Final = 100_000
"""A cluster has fewer users, ACLs or quotas than this, so these lists are whole unless the caller asks for a page."""
AnyLimit = Annotated[int, Range(1, ALL_ROWS)]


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
    total: Total
    quotas: tuple[Quota, ...]


@frozen
class QuotasQuery(ListQuery):
    sort: Literal[
        "user",
        "client-id",
        "ip",
        "producer_byte_rate",
        "consumer_byte_rate",
        "request_percentage",
        "controller_mutation_rate",
        "connection_creation_rate",
    ] = "user"
    limit: AnyLimit = ALL_ROWS


ROUTES: Final = Routes()


@ROUTES.add("GET", "/quotas", "List the client quotas")
async def list_quotas(call: Call[QuotasQuery, None]) -> Quotas:
    """Needs DESCRIBE_CONFIGS on the cluster."""
    admin, query = await call.context.admin(), call.query
    described = await admin.describe_client_quotas()

    def key(quota: Quota) -> str | float | None:
        names = {each.type: each.name or "" for each in quota.entity}
        return names.get(query.sort, quota.limits.get(query.sort))

    def listed() -> Quotas:
        quotas = (told_quota(each) for each in sliced(described))
        found = query.ordered([it for it in quotas if query.matches("", *[each.name for each in it.entity])], key)
        return Quotas(total=len(found), quotas=tuple(query.page(found)))

    return await in_slices(listed)


def told_quota(described: DescribedQuota) -> Quota:
    return Quota(
        entity=tuple([QuotaEntity(type=each.entity_type, name=each.entity_name) for each in described.entity]),
        limits={each.key: each.value for each in described.values},
    )
