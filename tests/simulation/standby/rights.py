"""The ACLs and quotas of a run, and their true values at each site. Each has a name that no other one contains."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from random import Random
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.client import Admin
from raftkafka.metadata.decide.quotas import entity_of
from raftkafka.metadata.image import Image
from raftkafka.model.api.quotas import IP, QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.model.rights import AclBinding, AclFilter, AclOperation, AclPermission, AclResourceType, PatternType
from tests.simulation.standby.history import Change, Value
from tests.simulation.standby.sites import Site, Sites

_RATES: Final = {"user": "producer_byte_rate", "client-id": "consumer_byte_rate", IP: "connection_creation_rate"}


class Acl(NamedTuple):
    name: str
    binding: AclBinding

    def value_in(self, image: Image) -> Value:
        return 1 if self.binding in image.acls else None

    def some_value(self, random: Random) -> float:
        return 1

    async def set(self, admin: Admin, value: Value) -> None:
        await (admin.create_acls([self.binding]) if value else admin.delete_acls([AclFilter(**asdict(self.binding))]))


class Quota(NamedTuple):
    name: str
    entity: QuotaEntityPart

    def value_in(self, image: Image) -> Value:
        if self.entity.entity_type == IP:
            return image.ip_rates.get(self.name)
        return image.client_quotas.get(entity_of((self.entity,)), {}).get(_RATES[self.entity.entity_type])

    def some_value(self, random: Random) -> float:
        return random.randint(1_000, 9_999)

    async def set(self, admin: Admin, value: Value) -> None:
        rate = QuotaOperation(key=_RATES[self.entity.entity_type], value=value or 0, remove=value is None)
        await admin.alter_client_quotas([QuotaAlteration(entity=(self.entity,), operations=(rate,))])


Right = Acl | Quota


def quota_of(entity_type: str, name: str) -> Quota:
    return Quota(name, QuotaEntityPart(entity_type=entity_type, entity_name=name))


def some_right(random: Random, number: int, topic: str) -> Right:
    """`number` has two digits."""
    if random.random() < 0.3:
        entity_type = random.choice(list(_RATES))
        return quota_of(entity_type, f"192.0.2.{number}" if entity_type == IP else f"limited{number}")
    resource_type, resource_name, pattern_type = random.choice(
        [
            (AclResourceType.TOPIC, topic, PatternType.LITERAL),
            (AclResourceType.TOPIC, topic[:3], PatternType.PREFIXED),
            (AclResourceType.GROUP, "readers", PatternType.LITERAL),
            (AclResourceType.CLUSTER, "kafka-cluster", PatternType.LITERAL),
        ]
    )
    allows = random.random() < 0.7
    name = f"{'allowed' if allows else 'denied'}{number}"
    binding = AclBinding(
        resource_type=resource_type,
        resource_name=resource_name,
        pattern_type=pattern_type,
        principal=f"User:{name}",
        operation=AclOperation.DESCRIBE,
        permission_type=AclPermission.ALLOW if allows else AclPermission.DENY,
    )
    return Acl(name, binding)


def value_at(site: Site, right: Right) -> Value:
    return right.value_in(site.world.newest_image)


@contextlib.contextmanager
def noting_changes(sites: Sites, rights: Sequence[Right]) -> Iterator[None]:
    """Add each change to the history as soon as any node of a site has published it."""
    publish = MetadataStore._publish
    images = {site: site.world.newest_image for site in (sites.east, sites.west)}

    def publishing(store: MetadataStore, *changes: Any) -> None:
        for site, before in images.items():
            if (image := site.world.newest_image) is not before:
                images[site] = image
                for right in rights:
                    if (value := right.value_in(image)) != right.value_in(before):
                        sites.history.changes.append(Change(sites.now, site.name, right.name, value))
                        site.world.tell(f"== {site.name} has {right.name}: {value}")
        publish(store, *changes)

    with patch.object(MetadataStore, "_publish", publishing):
        yield
