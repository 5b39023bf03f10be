"""Changes the source while the link runs: topics, partitions, log starts, configs, ACLs and quotas."""

from __future__ import annotations

import asyncio
import contextlib
from random import Random
from typing import Final

from raftkafka.client import ConfigResource, TopicPartition
from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ResourceType
from raftkafka.model.api.elections import ElectionType
from raftkafka.model.api.partitions import NewPartitions
from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.rights import AclBinding, AclFilter, AclOperation, AclResourceType
from tests.simulation.links.faults import SiteFaults
from tests.simulation.links.history import Place
from tests.simulation.links.sites import EVENTS, FRAIL, LATE, LEDGER, SCRATCH, Sites, admin_of, insist, places_of
from tests.simulation.links.writers import Idempotent

E = ErrorCode
CONFIG: Final = "max.message.bytes"
USERS: Final = ("ann", "bob")
_COMPACTED: Final = {"cleanup.policy": "compact"}


class SourceOperator:
    def __init__(self, sites: Sites, faults: SiteFaults, random: Random) -> None:
        self._sites = sites
        self._faults = faults
        self._random = random
        self.admin = admin_of(sites.source, random)

    async def set_up(self) -> None:
        plot = self._sites.plot
        await self.admin.start()
        configs = _COMPACTED if plot.compacts_transactions else {}
        if plot.outlasts_compaction:
            configs = configs | {"delete.retention.ms": "200", "segment.ms": "100"}
            self._sites.history.without_markers.add(LEDGER)
        await self._create(LEDGER, self._random.choice([1, 2]), configs)
        await self._create(EVENTS, 1, {})
        if plot.doomed == SCRATCH:
            await self._create(SCRATCH, 1, {})
        elif plot.doomed == FRAIL:
            await self._create(FRAIL, 1, {"min.insync.replicas": "1"}, replicas=2)

    async def _create(self, name: str, partitions: int, configs: dict[str, str], replicas: int = -1) -> None:
        sites = self._sites
        if "cleanup.policy" in configs:
            sites.history.compacted.add(name)
        await insist(
            lambda: self.admin.create_topic(
                name, num_partitions=partitions, replication_factor=replicas, configs=configs
            ),
            E.TOPIC_ALREADY_EXISTS,
        )
        if name != SCRATCH or name not in sites.history.rewritten:
            sites.open_topics.append(name)

    async def disturb(self, until: float) -> None:
        """Each change is finished before the next begins, and before this returns."""
        sites, random = self._sites, self._random
        once = [self._add_topic, self._add_partition]
        while sites.now < until:
            change = random.choice([*once, *once, self.delete_records, self.change_settings, self.change_settings])
            if change in once:
                once.remove(change)
            await change()
            await asyncio.sleep(min(random.expovariate(2), max(0.0, until - sites.now)))

    async def _add_topic(self) -> None:
        await self._create(LATE, 1, _COMPACTED)
        self._sites.did("topics added")

    async def _add_partition(self) -> None:
        grown = NewPartitions(name=EVENTS, count=2)
        await insist(lambda: self.admin.create_partitions([grown]), E.INVALID_PARTITIONS)
        self._sites.did("partitions added")

    async def delete_records(self) -> None:
        """In a topic with transactions, this may remove the beginning of one."""
        sites, random = self._sites, self._random
        place = random.choice(places_of(sites.source, *({EVENTS, LEDGER} - sites.history.compacted)))
        await self.delete_below(place, random.choice([end := sites.source_end(place), random.randint(0, end)]))

    async def delete_below(self, place: Place, offset: int) -> None:
        sites = self._sites
        sites.history.deleted_below[place] = max(offset, sites.history.deleted_below.get(place, 0))
        sites.did("deletions of records", f"{place} below {offset}")
        with contextlib.suppress(RaftKafkaError):
            await self.admin.delete_records({TopicPartition(*place): offset})

    async def change_settings(self) -> None:
        """Set or remove a config, a quota or an ACL."""
        admin, random = self.admin, self._random
        user, removes = random.choice(USERS), random.random() < 0.35
        kind = random.choice(["configs", "quotas", "ACLs"] if self._sites.plot.has_acls else ["configs", "quotas"])
        self._sites.did(f"changes of {kind}", f"{user}, removes: {removes}")
        with contextlib.suppress(RaftKafkaError):
            if kind == "configs":
                change = AlterableConfig(name=CONFIG, value=str(random.randrange(50_000, 60_000)))
                change = AlterableConfig(name=CONFIG, operation=AlterOperation.DELETE) if removes else change
                await admin.alter_configs({ConfigResource(ResourceType.TOPIC, EVENTS): [change]})
            elif kind == "quotas":
                rate = QuotaOperation(key="producer_byte_rate", value=random.randint(1, 9) * 1e6, remove=removes)
                entity = QuotaEntityPart(entity_type="user", entity_name=user)
                await admin.alter_client_quotas([QuotaAlteration(entity=(entity,), operations=(rate,))])
            elif removes:
                await admin.delete_acls([AclFilter(principal=f"User:{user}")])
            else:
                topic = {"resource_type": AclResourceType.TOPIC, "resource_name": EVENTS}
                await admin.create_acls([AclBinding(**topic, principal=f"User:{user}", operation=AclOperation.READ)])

    async def rewrite(self) -> None:
        """Make the doomed topic lose its records, and write others that may reach beyond the old end."""
        sites = self._sites
        name = sites.plot.doomed
        assert name is not None
        sites.open_topics.remove(name)
        await sites.source.until(lambda: not sites.busy[name], timeout_s=1_000)
        producer = Idempotent(sites.source, self._random, "rewriter")
        await producer.init()
        await (self._create_again() if name == SCRATCH else self._elect_uncleanly(producer))
        for _ in range(self._random.choice([0, 1, 6, 12])):
            await producer.write((name, 0))

    async def _create_again(self) -> None:
        sites = self._sites
        sites.history.rewritten.add(SCRATCH)
        await insist(lambda: self.admin.delete_topics([SCRATCH]), E.UNKNOWN_TOPIC_OR_PARTITION)
        await self._create(SCRATCH, 1, {})
        sites.did("topics created again")

    async def _elect_uncleanly(self, producer: Idempotent) -> None:
        source, faults = self._sites.source, self._faults
        topic = source.newest_image.topic_by_name(FRAIL)
        assert topic is not None
        state = topic.partitions[0]
        behind, ahead = [source.nodes[each] for each in sorted(state.replicas, key=lambda each: each == state.leader)]
        faults.hold_down(behind)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(5):  # other faults may have left only `behind` eligible
                for _ in range(3):
                    await producer.write((FRAIL, 0))
        await asyncio.sleep(self._random.choice([0.05, 0.5]))
        faults.hold_down(ahead)
        faults.release(behind)
        while source.newest_image.topics[topic.topic_id].partitions[0].leader in (-1, ahead.node_id):
            await insist(lambda: self.admin.elect_leaders(ElectionType.UNCLEAN, [TopicPartition(FRAIL, 0)]))
            await asyncio.sleep(0.15)
            if ahead.is_up:
                break  # the faults were healed meanwhile
        faults.release(ahead)
        self._sites.actions["truncations"] += FRAIL in self._sites.history.rewritten
