"""Stories of the requests that the controller decides."""

from __future__ import annotations

import asyncio
import json

from raftkafka.metadata.group_configs import GROUP_CONFIGS
from raftkafka.model.api.upkeep import UpkeepAction
from raftkafka.model.api.znodes import SessionStep
from raftkafka.model.zookeeper.acl import OPEN_ACL
from raftkafka.model.zookeeper.ops import Check, Create, Delete, Multi, SetAcl, SetData
from raftkafka.settings.dynamic import DYNAMIC
from raftkafka.settings.topics import TOPIC_CONFIGS
from tests.simulation.extremes.story import acl, batch, configs, new_topic, offsets, quota, story
from tests.simulation.extremes.values import INTEGERS, LONG_MAX, NUMERALS, TEXTS

TOPIC, BROKER, GROUP = 2, 4, 32
WORDS = ("true", " TRUE", "compact", "compact, delete", "*", "0:1", "\u0663:1", "gzip", f"by_duration:P{'9' * 200}D")


@story("CreateTopics CreatePartitions AlterPartitionReassignments ElectLeaders DeleteTopics Metadata FindCoordinator")
async def topics(site):
    name = site.values.name()
    row = {"name": name, "assignments": ((0, (1, 2)),), "configs": (("retention.ms", "1000"),)}
    await site.vary("CreateTopics", topics=row)
    await site.vary("CreateTopics", topics={"name": site.values.any_name("topic"), "num_partitions": 1})
    await site.vary("CreatePartitions", topics={"name": name, "count": 2, "assignments": ((2, 1),)})
    await site.vary(
        "AlterPartitionReassignments", topics={"name": name, "partitions": {"partition": 0, "replicas": (2, 1)}}
    )
    await site.vary("ElectLeaders", election_type=0, topics={"name": name, "partitions": [0]})
    await site.vary("Metadata", topics=[name], allow_auto_topic_creation=True)
    await site.vary("FindCoordinator", key_type=0, coordinator_keys=[name])
    await site.vary("DeleteTopics", topics={"name": name})


@story("CreateTopics", rounds=1)
async def numerals(site):
    """Every numeral in every config, beside valid values of the configs that it may be compared with."""
    for key in TOPIC_CONFIGS:
        others = {each: "2048" for each in TOPIC_CONFIGS if each.partition(".")[2] == key.partition(".")[2] != "ms"}
        rows = [
            {"name": site.values.name(), "configs": tuple((others | {key: each}).items())}
            for each in dict.fromkeys(NUMERALS)
        ]
        await site.ask("CreateTopics", topics=rows, validate_only=True)
    await new_topic(site)


@story("AlterConfigs IncrementalAlterConfigs")
async def configuration(site):
    values = site.values
    name, place = await new_topic(site, (1, 2))
    for kind, resource, keys, valid in (
        (TOPIC, name, TOPIC_CONFIGS, "max.compaction.lag.ms"),
        (BROKER, values.deal("broker", ("", "1")), sorted(DYNAMIC), "log.cleaner.max.compaction.lag.ms"),
        (GROUP, values.any_name("group"), GROUP_CONFIGS, "share.retry.backoff.ms"),
    ):
        await site.vary("IncrementalAlterConfigs", resources=configs(kind, resource, {valid: "5000"}))
        for _ in range(12):
            changes = {values.deal(kind, keys): values.deal("value", NUMERALS + WORDS)}
            await site.ask("IncrementalAlterConfigs", resources=configs(kind, resource, changes))
        await site.ask("Produce", **batch(place))
        await site.read("DescribeConfigs", resources={"resource_type": kind, "resource_name": resource})
        site.check_snapshot()
        await site.vary("AlterConfigs", resources=configs(kind, resource, {valid: "5000"}))


@story("CreateAcls DeleteAcls AlterClientQuotas AlterUserScramCredentials SyncScopes", rounds=16)
async def rights(site):
    name = site.values.any_name("user")
    await site.vary("CreateAcls", creations=acl(name))
    await site.vary("DeleteAcls", filters=acl(name))
    for entity in (("user", name), ("client-id", name), ("ip", f"2001:db8::1%{name}")):
        await site.vary("AlterClientQuotas", entries=quota(*entity, value=1e6))
    await site.read("DescribeClientQuotas", components=[])
    await site.vary("AlterClientQuotas", entries=quota("user", name, remove=True))
    await site.ask("AlterClientQuotas", entries=quota("user", "any", key=site.values.deal("key", TEXTS), remove=True))
    user = {"name": name, "mechanism": 1}
    await site.vary(
        "AlterUserScramCredentials", upsertions=user | {"iterations": 4096, "salt": b"s", "salted_password": b"p"}
    )
    await site.read("DescribeUserScramCredentials")
    await site.read("CheckPasswords", proofs=user)
    await site.vary("AlterUserScramCredentials", deletions=user)
    await site.vary("SyncScopes", prefix=name, claimed=["topics", "users"], released=[])
    await site.vary("SyncScopes", prefix=name, claimed=[], released=["topics"])


def registration(site):
    """The fields with which broker 9 registers. It never runs."""
    return {
        "node": 9,
        "broker_id": 9,
        "cluster_id": site.image.cluster_id,
        "incarnation_id": site.values.random.randbytes(16),
        "listeners": {"name": "PLAINTEXT", **site.nodes.unused_address},
        "rack": "rack",
        "directories": [site.values.random.randbytes(16)],
        "feature_level_max": site.image.feature_level,
    }


@story(
    "BrokerRegistration BrokerHeartbeat SetMachine AllocateProducerIds AlterPartition UnregisterBroker AlterUpkeep UpdateFeatures"
)
async def brokers(site):
    _, place = await new_topic(site, (1, 2))
    level, held = site.image.feature_level, {"topic_id": place["topic_id"], "partitions": [0]}
    joined = await site.vary("BrokerRegistration", **registration(site), held=held)
    sender = {"node": 9, "broker_id": 9, "broker_epoch": joined.broker_epoch if joined else 0}
    await site.vary("SetMachine", **sender, machine="machine")
    await site.vary("AllocateProducerIds", **sender)
    await site.vary("BrokerHeartbeat", **sender, applied_index=0, want_shut_down=True, offline_replicas=place)
    epoch = site.image.brokers[1].epoch
    change = place | {"leader_epoch": 0, "partition_epoch": 0, "new_isr": {"node_id": 1, "broker_epoch": epoch}}
    await site.vary("AlterPartition", node=1, broker_id=1, broker_epoch=epoch, partitions=change)
    await site.vary("UpdateFeatures", updates={"feature": "metadata.version", "max_version_level": level})
    await site.vary("AlterUpkeep", action=UpkeepAction.DRAIN, node_ids=[9], throttled_rate=1 << 20)
    await site.read("DescribeUpkeep")
    await site.read("CheckNodeFiles")
    await site.read("DescribeProblems")
    await site.ask("AlterUpkeep", action=UpkeepAction.CANCEL, node_ids=[1, 9])
    await site.vary("UnregisterBroker", broker_id=9)


@story("AddRaftVoter RemoveRaftVoter")
async def voters(site):
    cluster = {"cluster_id": site.image.cluster_id, "timeout_ms": 100}
    await site.vary("AddRaftVoter", voter_id=2, **site.nodes.observer_address, **cluster)
    await site.vary("RemoveRaftVoter", voter_id=2, **cluster, but=["voter_id"])


@story("AlterZkSession ChangeZnodes TouchZkSessions")
async def znodes(site):
    values, sender = site.values, {"node": 1, "broker_id": 1}
    session = sender | {"session_id": values.random.randrange(1, LONG_MAX)}
    login = session | {"password": bytes(16), "timeout_ms": 30_000}
    await site.vary("AlterZkSession", **login, step=SessionStep.CREATE)
    await site.vary("TouchZkSessions", **sender, heard={"session_id": session["session_id"], "age_ms": 1})
    name, text = values.name(), values.deal("text", (*TEXTS, "\ud800", "\udfff"))
    path, numeral, number = (
        f"/{name}",
        values.deal("numeral", NUMERALS),
        values.deal("number", (*INTEGERS, 1 << 70, 1.5)),
    )

    def document(at, **fields):
        return Create(path=at, data=json.dumps({"version": 1, **fields}).encode(), acl=OPEN_ACL)

    lags = document(f"/config/topics/{name}", config={"min.compaction.lag.ms": numeral, "max.compaction.lag.ms": "9"})
    moves = [{"topic": each, "partition": 0, "replicas": [2]} for each in (name, text)]
    for change in (
        document(path),
        Multi(operations=(Check(path=path, version=-1), SetData(path=path, data=b"data", version=-1))),
        SetAcl(path=path, acl=OPEN_ACL, version=-1),
        Delete(path=path, version=-1),
        lags,
        document(f"/brokers/topics/{name}", partitions={"0": [1]}),
        document(f"/brokers/topics/{name}x", partitions={numeral: [number]}),
        SetData(path=lags.path, data=lags.data, version=-1),
        document("/config/brokers/1", config={"log.roll.ms": numeral}),
        document(f"/config/clients/{values.any_name('client')}", config={"producer_byte_rate": "1", text: text}),
        document(f"/config/users/{name}", config={"request_percentage": numeral}),
        document("/admin/reassign_partitions", partitions=moves),
        document("/admin/preferred_replica_election", partitions=moves),
        document(f"/admin/delete_topics/{name}"),
    ):
        await site.vary("ChangeZnodes", **session, cxid=1, identities={"scheme": "digest", "id": "a:b"}, change=change)
    await site.vary("AlterZkSession", **login, step=values.deal("step", (SessionStep.MOVE, SessionStep.END)))


@story("CreateLink AlterLink PromoteLink DeleteLink CopyOffsets DescribeMirrors", rounds=4)
async def links(site):
    """The source's own values are extreme too, because a link copies them."""
    values, source = site.values, await site.source()
    name, place = await new_topic(source)
    producer_id = values.deal("producer", (0, 1 << 40, LONG_MAX - (1 << 40), LONG_MAX))
    assert await source.ask("Produce", **batch(place, producer_id))
    await source.vary("OffsetCommit", group_id=values.any_name("group"), topics=offsets(name))
    await source.vary("CreateAcls", creations=acl(name))
    await source.vary("AlterClientQuotas", entries=quota("user", values.any_name("user"), value=1e6))
    await source.ask("AlterConfigs", resources=configs(TOPIC, name, {"flush.ms": values.deal("value", NUMERALS)}))
    settings = {"bootstrap_servers": source.nodes.bootstrap, "topics": [name]}
    other = settings | {"topics": ["none"], "excluded_topics": ["name.*"]}
    assert await site.ask("CreateLink", name=name, settings=settings)
    await site.vary("CreateLink", name="other", settings=other)
    await site.vary("AlterLink", name="other", is_paused=False, settings=other)
    assert await site.until(lambda: name in site.image.topic_ids), "the link creates no topic"
    await asyncio.sleep(1)
    mirror = site.image.topic_by_name(name)
    row = {"partition": 0, "offset": 1, "metadata": "note"}
    copied = {"topic_id": mirror.topic_id, "mirror_epoch": mirror.mirror.epoch, "partitions": row}
    await site.vary("CopyOffsets", node=1, broker_id=1, groups={"group_id": values.name(), "topics": copied})
    await site.vary("DescribeMirrors", node=1, broker_id=1, link=name, topic_ids=[mirror.topic_id])
    await site.vary("PromoteLink", name=name, quiet_ms=0, wait_ms=3_000)
    await site.read("DescribeLinks", include_partitions=True)
    site.check_snapshot()
    for each in list(site.image.links):
        await site.vary("DeleteLink", name=each, deletes_topics=True)


@story("SyncSchemas DeleteSchemas")
async def schemas(site):
    changes = ((b"key", b"value"), (b"gone", None))
    await site.ask("SyncSchemas", changes=changes)
    await site.until_logs_are_open()
    end = await site.ask("SyncSchemas")
    await site.vary("SyncSchemas", topic_id=end.topic_id, offset=end.end_offset, changes=changes)
    assert (await site.ask("SyncSchemas")).end_offset > end.end_offset, "nothing can be appended"
    await site.ask("DeleteSchemas")
    await site.until_logs_are_open()  # a node that still knows the topic would not create it for the next round
