"""The rights that each API needs.

Those of Kafka's APIs are the ones that Apache Kafka's brokers and controllers check (`KafkaApis`, `ControllerApis`, and the
KIPs 848 and 932). None is derived from `handlers.authorization`. `page.py` writes them into docs/reference/permissions.md.

A request that has rows is a function of their names. `{}` in a need stands for the name of a row.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from raftkafka.model.api import (
    acls,
    backup,
    cluster,
    committed_offsets,
    compiled_code,
    configs,
    consumer_groups,
    delegation_tokens,
    delete_records,
    elections,
    features,
    fetch,
    group_members,
    groups,
    history,
    links,
    log_dirs,
    member_software,
    node_files,
    offsets,
    partitions,
    problems,
    produce,
    producers,
    quorum,
    quotas,
    reassignments,
    registry,
    replicas,
    sasl,
    schedules,
    scopes,
    scram,
    share_fetch,
    share_groups,
    share_state,
    tiers,
    topics,
    transactions,
    upkeep,
)
from raftkafka.model.rights import AclFilter
from raftkafka.record.build import encode_values
from raftkafka.record.header import TRANSACTIONAL, set_attributes
from tests.support.rights.rights import acl

FIRST, SECOND = "first", "second"
TOPICS = [f"{prefix}{name}" for prefix in ("", "named-", "numbered-", "idle-") for name in (FIRST, SECOND)]
"""The topics that exist. Requests delete the `named` and `numbered` ones, and write nothing to the `idle` ones."""
LONG_MS = 900_000
NO_SUCH_NODE = 77


class Case(NamedTuple):
    """`is_atomic`: one refused row refuses all. `before` prepares what the request needs on a node."""

    make: Callable[..., Any]
    templates: tuple[str, ...]
    at_controller: bool = False
    is_atomic: bool = False
    before: Any = None

    @property
    def has_rows(self):
        return any("{}" in each for each in self.templates)

    def needs(self, name=FIRST):
        return [each.format(name) for each in self.templates]


CASES: dict[str, list[Case]] = defaultdict(list)
"""By the name of the request's class."""


def api(request, *needs, **more):
    case = Case(request if callable(request) else lambda *names: request, needs, **more)
    CASES[type(case.make(FIRST)).__name__].append(case)


controller_api = partial(api, at_controller=True)


def id_of(topic):
    """The name shows in the text of a request that has only the id."""
    return topic.encode()[:16].ljust(16, b"-")


def batch(attributes=0, **producer):
    made = encode_values([b"v"], timestamp_ms=1, **producer)
    set_attributes(made, 0, attributes)
    return bytes(made)


def with_rows(kind, field, row, **fields):
    return lambda *names: kind(**{field: tuple(map(row, names))}, **fields)


def by_id(kind, row, fields=(), prefix="", **of_row):
    return with_rows(
        kind, "partitions", lambda name: row(topic_id=id_of(prefix + name), partition=0, **of_row), **dict(fields)
    )


# Records

PRODUCER = {"producer_id": 77_000, "producer_epoch": 0}
ACKS = {"acks": 1, "timeout_ms": 1_000}


def producing(records, **fields):
    def row(name):
        return produce.ProducePartition(topic_id=id_of(name), partition=0, records=memoryview(bytearray(records)))

    return with_rows(produce.Produce, "partitions", row, **ACKS | fields)


IN_TRANSACTION = batch(TRANSACTIONAL, **PRODUCER, base_sequence=0)
api(producing(batch()), "WRITE TOPIC {}")
api(producing(IN_TRANSACTION, transactional_id="copier"), "WRITE TRANSACTIONAL_ID copier", "WRITE TOPIC {}")
api(by_id(fetch.Fetch, fetch.FetchPartition, {"max_wait_ms": 0}, fetch_offset=0), "READ TOPIC {}")
api(by_id(offsets.ListOffsets, offsets.ListOffsetsPartition, timestamp=-1), "DESCRIBE TOPIC {}")
api(
    by_id(offsets.OffsetForLeaderEpoch, offsets.OffsetForLeaderEpochPartition, leader_epoch=0),
    "DESCRIBE TOPIC {} or CLUSTER_ACTION CLUSTER",
)
api(by_id(delete_records.DeleteRecords, delete_records.DeleteRecordsPartition, offset=-1), "DELETE TOPIC {}")
api(producers.InitProducerId(), "IDEMPOTENT_WRITE CLUSTER or WRITE TOPIC *")
api(by_id(producers.DescribeProducers, producers.ProducersPartition), "READ TOPIC {}")

# Transactions

COPIER, WRITES = {"transactional_id": "copier", **PRODUCER}, "WRITE TRANSACTIONAL_ID copier"
BILLING, READS = {"group_id": "billing"}, "READ GROUP billing"


def commit_row(name):
    row = committed_offsets.OffsetCommitPartition(partition=0, committed_offset=1)
    return committed_offsets.OffsetCommitTopic(name=name, partitions=(row,))


def named(kind, field="name"):
    return lambda name: kind(**{field: name}, partitions=(0,))


api(producers.InitProducerId(transactional_id="copier", transaction_timeout_ms=LONG_MS), WRITES)
for verify_only in (False, True):
    adding = partial(transactions.AddPartitionsToTxn, **COPIER, verify_only=verify_only)
    api(with_rows(adding, "topics", named(transactions.TxnTopic)), WRITES, "WRITE TOPIC {}", is_atomic=True)
api(transactions.AddOffsetsToTxn(**COPIER, **BILLING), WRITES, READS)
api(with_rows(transactions.TxnOffsetCommit, "topics", commit_row, **COPIER, **BILLING), WRITES, READS, "READ TOPIC {}")
for committed in (False, True):
    api(transactions.EndTxn(**COPIER, committed=committed), WRITES)
MARKED = transactions.MarkedPartition(topic_id=id_of(FIRST), partition=0)
MARKER = transactions.TxnMarker(**PRODUCER, committed=False, coordinator_epoch=0, partitions=(MARKED,))
api(transactions.WriteTxnMarkers(markers=(MARKER,)), "CLUSTER_ACTION CLUSTER or ALTER CLUSTER")
api(with_rows(transactions.DescribeTransactions, "transactional_ids", str), "DESCRIBE TRANSACTIONAL_ID {}")
api(transactions.ListTransactions())

# Topics

api(cluster.Metadata(topics=None))
api(with_rows(cluster.Metadata, "topics", str, allow_auto_topic_creation=True), "DESCRIBE TOPIC {}")
api(with_rows(cluster.Metadata, "topics", "absent-{}".format), "DESCRIBE TOPIC absent-{}")
api(
    with_rows(cluster.Metadata, "topics", "asked-{}".format, allow_auto_topic_creation=True),
    "DESCRIBE TOPIC asked-{}",
    "CREATE TOPIC asked-{} or CREATE CLUSTER",
)
for validate_only in (True, False):
    creating = partial(topics.CreateTopics, validate_only=validate_only)
    controller_api(
        with_rows(creating, "topics", lambda name: topics.NewTopic(name=f"new-{name}")),
        "CREATE TOPIC new-{} or CREATE CLUSTER",
    )
    growing = partial(partitions.CreatePartitions, validate_only=validate_only)
    controller_api(
        with_rows(growing, "topics", lambda name: partitions.NewPartitions(name=name, count=2)), "ALTER TOPIC {}"
    )
controller_api(
    with_rows(topics.DeleteTopics, "topics", lambda name: topics.TopicToDelete(name=f"named-{name}")),
    "DELETE TOPIC named-{} or DELETE CLUSTER",
)
controller_api(
    with_rows(topics.DeleteTopics, "topics", lambda name: topics.TopicToDelete(topic_id=id_of(f"numbered-{name}"))),
    "DELETE TOPIC numbered-{} or DELETE CLUSTER",
)

# Groups

MEMBER = {**BILLING, "member_id": "member", "generation_id": 1}
api(with_rows(groups.FindCoordinator, "coordinator_keys", str, key_type=0), "DESCRIBE GROUP {}")
api(with_rows(groups.FindCoordinator, "coordinator_keys", str, key_type=1), "DESCRIBE TRANSACTIONAL_ID {}")
api(group_members.JoinGroup(**BILLING, session_timeout_ms=LONG_MS, protocol_type="work", protocols=()), READS)
api(group_members.SyncGroup(**MEMBER), READS)
api(group_members.Heartbeat(**MEMBER), READS)
api(group_members.LeaveGroup(**BILLING, members=()), READS)
api(with_rows(groups.DescribeGroups, "groups", str), "DESCRIBE GROUP {}")
api(with_rows(groups.DeleteGroups, "groups_names", str), "DELETE GROUP {}")
api(groups.ListGroups())
api(with_rows(committed_offsets.OffsetCommit, "topics", commit_row, **BILLING), READS, "READ TOPIC {}")
api(
    with_rows(committed_offsets.OffsetDelete, "topics", named(committed_offsets.OffsetDeleteTopic), **BILLING),
    "DELETE GROUP billing",
    "READ TOPIC {}",
)
for kind, of_group, of_topic in (
    (committed_offsets.OffsetFetch, committed_offsets.OffsetFetchGroup, named(committed_offsets.OffsetFetchTopic)),
    (
        share_groups.DescribeShareGroupOffsets,
        share_groups.ShareOffsetsGroup,
        named(share_groups.ShareOffsetsTopic, "topic_name"),
    ),
):
    api(with_rows(kind, "groups", lambda name, row=of_group: row(group_id=name, topics=None)), "DESCRIBE GROUP {}")
    one_group = with_rows(of_group, "topics", of_topic, group_id="empty")
    api(
        lambda *names, kind=kind, row=one_group: kind(groups=(row(*names),)),
        "DESCRIBE GROUP empty",
        "DESCRIBE TOPIC {}",
    )
for kind, group in ((consumer_groups.ConsumerGroupHeartbeat, "billing"), (share_groups.ShareGroupHeartbeat, "workers")):
    beating = partial(kind, group_id=group, member_id="member", member_epoch=7)
    api(beating(), f"READ GROUP {group}")
    api(with_rows(beating, "subscribed_topic_names", str), f"READ GROUP {group}", "DESCRIBE TOPIC {}", is_atomic=True)
api(with_rows(consumer_groups.ConsumerGroupDescribe, "group_ids", str), "DESCRIBE GROUP {}")

# Share groups

WORKERS, WORKS = {"group_id": "workers"}, "READ GROUP workers"
OPENING = {**WORKERS, "member_id": "member", "session_epoch": 0, "max_wait_ms": 0}
ACCEPTED = (share_fetch.AcknowledgementBatch(first_offset=0, last_offset=0, acknowledge_types=b"\1"),)
NEXT = {**WORKERS, "member_id": "member", "session_epoch": 1}


def start_row(name):
    row = share_groups.NewStartOffset(partition=0, start_offset=0)
    return share_groups.NewStartOffsetsTopic(topic_name=name, partitions=(row,))


api(by_id(share_fetch.ShareFetch, share_fetch.SharePartitionRow, OPENING, "idle-"), WORKS, "READ TOPIC idle-{}")
for kind in (partial(share_fetch.ShareFetch, max_wait_ms=0), share_fetch.ShareAcknowledge):
    accepting = by_id(kind, share_fetch.SharePartitionRow, NEXT, "idle-", acknowledgements=ACCEPTED)
    api(accepting, WORKS, "READ TOPIC idle-{}", before=share_fetch.ShareFetch(**OPENING))
api(with_rows(share_groups.ShareGroupDescribe, "group_ids", str), "DESCRIBE GROUP {}")
api(with_rows(share_groups.AlterShareGroupOffsets, "topics", start_row, **WORKERS), WORKS, "READ TOPIC {}")
api(
    with_rows(share_groups.DeleteShareGroupOffsets, "topic_names", str, **WORKERS),
    "DELETE GROUP workers",
    "READ TOPIC {}",
)

# Configs and quotas

CLIENT_METRICS = 16
RESOURCES = [
    (configs.ResourceType.TOPIC, None, "TOPIC {}", "retention.ms"),
    (configs.ResourceType.GROUP, None, "GROUP {}", "share.auto.offset.reset"),
    (configs.ResourceType.BROKER, "1", "CLUSTER", "log.retention.ms"),
    (configs.ResourceType.BROKER, "", "CLUSTER", "log.retention.ms"),
    (configs.ResourceType.BROKER_LOGGER, "1", "CLUSTER", "no.such.logger"),
    (CLIENT_METRICS, "all", "CLUSTER", "interval.ms"),
]
"""The type, the name unless it is the row's, the resource of the right, and a config."""


def resource_row(kind, resource_type, fixed_name, **fields):
    return lambda name: kind(
        resource_type=resource_type, resource_name=name if fixed_name is None else fixed_name, **fields
    )


for resource_type, fixed_name, resource, key in RESOURCES:
    row = resource_row(configs.DescribeConfigsResource, resource_type, fixed_name)
    api(with_rows(configs.DescribeConfigs, "resources", row), f"DESCRIBE_CONFIGS {resource}")
    change = configs.AlterableConfig(name=key, value="latest" if "GROUP" in resource else "-1")
    row = resource_row(configs.AlterConfigsResource, resource_type, fixed_name, configs=(change,))
    for validate_only in (True, False) if fixed_name is None else (False,):
        altering = with_rows(configs.IncrementalAlterConfigs, "resources", row, validate_only=validate_only)
        api(altering, f"ALTER_CONFIGS {resource}")
        controller_api(altering, f"ALTER_CONFIGS {resource}")
        if resource_type is not configs.ResourceType.BROKER_LOGGER:  # invalid there, whatever the rights
            replacing = with_rows(configs.AlterConfigs, "resources", row, validate_only=validate_only)
            api(replacing, f"ALTER_CONFIGS {resource}")
api(configs.ListConfigResources(), "DESCRIBE_CONFIGS CLUSTER")
api(quotas.DescribeClientQuotas(), "DESCRIBE_CONFIGS CLUSTER")
QUOTA = quotas.QuotaAlteration(
    entity=(quotas.QuotaEntityPart(entity_type="user", entity_name="bob"),),
    operations=(quotas.QuotaOperation(key="producer_byte_rate", value=1e9),),
)
for validate_only in (True, False):
    controller_api(quotas.AlterClientQuotas(entries=(QUOTA,), validate_only=validate_only), "ALTER_CONFIGS CLUSTER")

# The cluster

DESCRIBES, ALTERS = "DESCRIBE CLUSTER", "ALTER CLUSTER"
MOVE = reassignments.ReassignablePartition(partition=0, replicas=(1,))
USER = scram.ScramUpsertion(name="bob", mechanism=1, iterations=4096, salt=b"salt", salted_password=bytes(32))
api(cluster.ApiVersions())
api(sasl.SaslHandshake(mechanism="PLAIN"))
api(sasl.SaslAuthenticate(auth_bytes=b""))
api(cluster.DescribeCluster())
api(delegation_tokens.DescribeDelegationToken())
api(cluster.DescribeQuorum(), DESCRIBES)
api(log_dirs.DescribeLogDirs(), DESCRIBES)
api(log_dirs.DescribeLogDirs(topics=(FIRST,)), DESCRIBES)
api(log_dirs.DescribeLogDirs(topics=(FIRST,), for_move=True), ALTERS)  # AlterReplicaLogDirs
api(acls.DescribeAcls(filter=AclFilter()), DESCRIBES)
api(scram.DescribeUserScramCredentials(), DESCRIBES)
api(scram.DescribeUserScramCredentials(users=("bob",)), DESCRIBES)
controller_api(reassignments.ListPartitionReassignments(), DESCRIBES)
for request in (
    acls.CreateAcls(creations=(acl("User:bob", "READ", "TOPIC", FIRST),)),
    acls.DeleteAcls(filters=(AclFilter(principal="User:bob"),)),
    scram.AlterUserScramCredentials(upsertions=(USER,)),
    reassignments.AlterPartitionReassignments(
        topics=(reassignments.ReassignableTopic(name=FIRST, partitions=(MOVE,)),)
    ),
    elections.ElectLeaders(election_type=0, topics=None),
    elections.ElectLeaders(election_type=1, topics=(elections.TopicToElect(name=FIRST, partitions=(0,)),)),
    features.UpdateFeatures(updates=()),
    features.UpdateFeatures(updates=(), validate_only=True),
    quorum.AddRaftVoter(voter_id=1, host="node1", port=9093),
    quorum.RemoveRaftVoter(voter_id=NO_SUCH_NODE),
    upkeep.UnregisterBroker(broker_id=NO_SUCH_NODE),
):
    controller_api(request, ALTERS)

# Our own APIs. No link has a source and no backup a store, so a node that serves these connects to nothing.

api(history.DescribePartitionHistory(topic=FIRST, partition=0), "DESCRIBE TOPIC first")
api(member_software.DescribeMemberSoftware(**BILLING), "DESCRIBE GROUP billing")
api(
    by_id(share_state.DescribeSharePartitions, share_state.SharePlace, WORKERS),
    "DESCRIBE GROUP workers",
    "DESCRIBE TOPIC {}",
)
api(by_id(schedules.DescribeSchedules, schedules.SchedulePartition), "DESCRIBE TOPIC {}")
api(schedules.CancelScheduled(topic_id=id_of(FIRST), partition=0, offset=0), "DELETE TOPIC first")
api(compiled_code.DescribeCompiledCode(), DESCRIBES)
api(node_files.CheckNodeFiles(), DESCRIBES)
api(scram.CheckPasswords(proofs=(scram.PasswordProof(name="bob", mechanism=1),)), ALTERS)
controller_api(scopes.SyncScopes(), DESCRIBES, "DESCRIBE_CONFIGS CLUSTER")
for request, owns in (
    (
        scopes.SyncScopes(prefix=FIRST, claimed=("topics",)),
        " or CREATE CLUSTER or CREATE TOPIC * or ALTER_CONFIGS TOPIC *",
    ),
    (scopes.SyncScopes(prefix=FIRST, released=("groups",)), " or ALTER_CONFIGS GROUP *"),
    (scopes.SyncScopes(prefix=FIRST, claimed=("quotas",)), " or ALTER_CONFIGS CLUSTER"),
    (scopes.SyncScopes(prefix=FIRST, claimed=("topics", "users")), ""),
    (scopes.SyncScopes(prefix=FIRST, released=("acls",)), ""),
):
    controller_api(request, DESCRIBES, "DESCRIBE_CONFIGS CLUSTER", f"ALTER CLUSTER{owns}")
api(problems.DescribeProblems(with_names=False), DESCRIBES)
api(replicas.DescribeReplicas(), DESCRIBES)
api(tiers.DescribeTiers(topics=None), DESCRIBES)
api(tiers.DescribeTiers(topics=()), DESCRIBES)
api(with_rows(tiers.DescribeTiers, "topics", str), "READ TOPIC {} or DESCRIBE CLUSTER", is_atomic=True)
api(registry.AskRegistry(target="/schemas/types"))
api(registry.SyncSchemas(), "READ TOPIC _schemas")
api(registry.SyncSchemas(changes=((b"key", None),)), "READ TOPIC _schemas", ALTERS)
controller_api(registry.DeleteSchemas(), ALTERS, "DELETE TOPIC _schemas")
for request in (upkeep.DescribeUpkeep(), links.DescribeLinks(), backup.DescribeBackup()):
    controller_api(request, DESCRIBES)
for request in (
    *[upkeep.AlterUpkeep(action=each, node_ids=(NO_SUCH_NODE,)) for each in upkeep.UpkeepAction],
    upkeep.AlterUpkeep(action=upkeep.UpkeepAction.BALANCE, validate_only=True),
    links.CheckLink(name="standby"),
    links.CreateLink(name="", settings=links.LinkSettings(bootstrap_servers="")),
    links.AlterLink(name="standby", is_paused=True),
    links.DeleteLink(name="standby"),
    links.PromoteLink(name="standby"),
    backup.SaveBackup(),
    backup.ListBackups(),
    backup.VerifyBackup(verify_id="check"),
    backup.RestoreBackup(restore_id="restore"),
    backup.RestoreBackup(restore_id="restore", is_plan=True),
    backup.CancelRestore(restore_id="restore"),
):
    controller_api(request, ALTERS)
