"""Applies commands. This is the only place where the image changes.

Pure. `apply` is total: it always returns an image and an error code, because an entry that raises would block
every node forever (I16). A command whose guard fails changes nothing. The invariants listed in `image` hold after every
command, so no commit can expose a broken state.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from functools import partial
from types import MappingProxyType
from typing import Any, Final

from raftkafka.metadata import commands, election, ip_rates, quotas, rights
from raftkafka.metadata.applying import assignments, backups, configs, departures, mirroring, tiers
from raftkafka.metadata.applying.assignments import put
from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.election import Log, Rules
from raftkafka.metadata.image import Broker, Growth, Image, PartitionState, Topic
from raftkafka.metadata.znodes import apply as znodes
from raftkafka.metadata.znodes import kafka_znodes, quota_names
from raftkafka.metadata.znodes.commands import ChangeZnodes, CreateZkSession, EndZkSession, MoveZkSession
from raftkafka.metadata.znodes.draft import Outcome
from raftkafka.model import topics
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import LINK_MEMORY
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_BROKER_EPOCH,
    NO_NODE,
    NO_TOPIC_ID,
    BrokerEpoch,
    NodeId,
    PartitionIndex,
    ProducerId,
    RaftIndex,
    TopicIdPartition,
)
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper.errors import ZkError
from raftkafka.model.zookeeper.ops import Multi

PRODUCER_ID_MAX: Final = (1 << 63) - 1
"""The batch header has 64 bits for it."""


@frozen
class Applied:
    """The result of applying one entry. `error` is the first refusal among the commands, `errors` has one code per
    command. `outcomes` are the results of ZooKeeper operations, one per ChangeZnodes, in order.
    """

    image: Image
    error: ErrorCode
    errors: tuple[ErrorCode, ...]
    changes: Changes
    outcomes: tuple[Outcome, ...] = ()


def apply(image: Image, index: RaftIndex, command: commands.Command) -> Applied:
    """Apply one command of the entry at `index`."""
    return apply_all(image, index, (command,))


def apply_all(image: Image, index: RaftIndex, entry: Iterable[commands.Command]) -> Applied:
    """Apply the commands of the entry at `index` in order; a rejected one does not affect the others. May pause."""
    draft = Draft(image, index)
    errors = tuple([_applied(draft, index, command) for command in sliced(entry)])
    after, changes = draft.freeze()
    outcomes = tuple([znodes.told(after, outcome) for outcome in sliced(draft.outcomes)])
    error = next((error for error in errors if error is not ErrorCode.NONE), ErrorCode.NONE)
    return Applied(image=after, error=error, errors=errors, changes=changes, outcomes=outcomes)


def _applied(draft: Draft, index: RaftIndex, command: commands.Command) -> ErrorCode:
    draft.begin(command)
    return _APPLIERS[type(command)](draft, index, command)


def _note_time(draft: Draft, _: RaftIndex, command: commands.NoteTime) -> ErrorCode:
    draft.time_ms = max(draft.time_ms, command.time_ms)
    return ErrorCode.NONE


def _initialize(draft: Draft, _: RaftIndex, command: commands.InitializeCluster) -> ErrorCode:
    if draft.cluster_id not in ("", command.cluster_id):
        return ErrorCode.INCONSISTENT_CLUSTER_ID
    if not command.cluster_id:
        return ErrorCode.INVALID_REQUEST
    if not draft.cluster_id:
        draft.cluster_id = command.cluster_id
        draft.feature_level = command.feature_level
        kafka_znodes.named(draft, command.cluster_id)
    return ErrorCode.NONE


def _set_feature_level(draft: Draft, _: RaftIndex, command: commands.SetFeatureLevel) -> ErrorCode:
    if command.replaces != draft.feature_level:
        return ErrorCode.INVALID_UPDATE_VERSION
    if command.level < draft.feature_level:
        return ErrorCode.INVALID_REQUEST
    if not all(command.level in broker.features for broker in draft.brokers.values()):
        return ErrorCode.FEATURE_UPDATE_FAILED
    draft.feature_level = command.level
    quota_names.level_raised(draft, command.replaces)
    departures.forget_retired(draft)
    return ErrorCode.NONE


def _register(draft: Draft, index: RaftIndex, command: commands.RegisterBroker) -> ErrorCode:
    known = draft.brokers.get(command.node_id)
    if known is not None and known.incarnation_id == command.incarnation_id:
        return ErrorCode.NONE
    if command.node_id < 0:
        return ErrorCode.INVALID_REQUEST
    if command.replaces != (NO_BROKER_EPOCH if known is None else known.epoch):
        return ErrorCode.DUPLICATE_BROKER_REGISTRATION
    if known is not None and known.epoch >= index:
        return ErrorCode.DUPLICATE_BROKER_REGISTRATION
    if draft.cluster_id and draft.feature_level not in command.features:
        return ErrorCode.UNSUPPORTED_VERSION
    draft.set_broker(
        Broker(
            node_id=command.node_id,
            epoch=BrokerEpoch(index),
            incarnation_id=command.incarnation_id,
            listeners=command.listeners,
            rack=command.rack,
            directories=command.directories,
            features=command.features,
            # Kept until the new incarnation reports its own, so that placement does not misjudge a starting broker.
            named_machine="" if known is None else known.named_machine,
        )
    )
    _withdraw(draft, command.node_id, _what_is_left(known, command))
    return ErrorCode.NONE


def _what_is_left(known: Broker | None, command: commands.RegisterBroker) -> Callable[[TopicIdPartition], Log]:
    """The state of each log of a broker that has started again."""
    if known is None:
        return lambda _: Log.GONE
    there = Log.INTACT if known.has_kept_records(command.previous_broker_epoch, command.logs_synced) else Log.DOUBTFUL
    if known.has_kept_directories(command.directories):
        return lambda _: there
    held = {TopicIdPartition(logs.topic_id, each) for logs in command.held or () for each in sliced(logs.partitions)}
    return lambda key: there if key in held else Log.GONE


def _fence(draft: Draft, _: RaftIndex, command: commands.FenceBroker) -> ErrorCode:
    broker, error = _broker(draft, command.node_id, command.epoch)
    if broker is None or broker.fenced:
        return error
    draft.set_broker(replace(broker, fenced=True))
    _withdraw(draft, command.node_id)
    return ErrorCode.NONE


def _unfence(draft: Draft, _: RaftIndex, command: commands.UnfenceBroker) -> ErrorCode:
    broker, error = _broker(draft, command.node_id, command.epoch)
    if broker is None or not broker.fenced:
        return error
    if broker.in_controlled_shutdown:
        # A broker that is shutting down cannot return in the same incarnation.
        return ErrorCode.INVALID_REQUEST
    draft.set_broker(replace(broker, fenced=False, unfenced=draft.stamp))
    for topic_id in sliced(draft.topics):
        rules = draft.rules(topic_id)
        for partition in sliced(draft.partitions(topic_id)):
            if partition.leader == NO_NODE and command.node_id in partition.replicas:
                put(draft, topic_id, partition, election.elected(partition, rules, draft.active))
    return ErrorCode.NONE


def _begin_shutdown(draft: Draft, _: RaftIndex, command: commands.BeginControlledShutdown) -> ErrorCode:
    broker, error = _broker(draft, command.node_id, command.epoch)
    if broker is None or broker.in_controlled_shutdown:
        return error
    draft.set_broker(replace(broker, in_controlled_shutdown=True))
    _withdraw(draft, command.node_id)
    return ErrorCode.NONE


def _forget_broker(draft: Draft, _: RaftIndex, command: commands.ForgetBroker) -> ErrorCode:
    broker, error = _broker(draft, command.node_id, command.epoch)
    return error if broker is None else departures.forget(draft, command.node_id)


def _name_machine(draft: Draft, _: RaftIndex, command: commands.NameMachine) -> ErrorCode:
    broker, error = _broker(draft, command.node_id, command.epoch)
    if broker is not None and broker.named_machine != command.machine:
        draft.set_broker(replace(broker, named_machine=command.machine))
    return error


def _set_upkeep(draft: Draft, _: RaftIndex, command: commands.SetUpkeep) -> ErrorCode:
    if command.replaces != draft.upkeep:
        return ErrorCode.INVALID_UPDATE_VERSION
    draft.upkeep = command.upkeep
    return ErrorCode.NONE


def _create_topic(draft: Draft, _: RaftIndex, command: commands.CreateTopic) -> ErrorCode:
    if topics.why_illegal(command.name) is not None:
        return ErrorCode.INVALID_TOPIC_EXCEPTION
    if command.name in draft.topic_ids or command.topic_id in draft.topics:
        return ErrorCode.TOPIC_ALREADY_EXISTS
    if command.topic_id == NO_TOPIC_ID:
        return ErrorCode.INVALID_REQUEST
    if not command.partitions:
        return ErrorCode.INVALID_PARTITIONS
    for replicas in sliced(command.partitions):
        error = assignments.why_not_assigned(draft, replicas)
        if error is not ErrorCode.NONE:
            return error
    rules = Rules.of(command.configs, draft.defaults)
    stamp = draft.stamp
    draft.add_topic(
        Topic(
            name=command.name,
            topic_id=command.topic_id,
            configs=MappingProxyType(dict(command.configs)),
            partitions=tuple(
                [
                    assignments.new_partition(draft, rules, PartitionIndex(at), replicas)
                    for at, replicas in sliced(enumerate(command.partitions))
                ]
            ),
            growth=(Growth(0, stamp),),
            assigned=stamp,
            configured=stamp,
        )
    )
    # Configs written there before the topic existed were either adopted at its creation or are obsolete.
    draft.znodes.forget(f"/config/topics/{command.name}")
    return ErrorCode.NONE


def _create_mirrored_topic(draft: Draft, index: RaftIndex, command: commands.CreateMirroredTopic) -> ErrorCode:
    if not mirroring.has_link(draft, command.mirror):
        return ErrorCode.RESOURCE_NOT_FOUND
    error = _applied(draft, index, command.topic)
    if error is ErrorCode.NONE:
        created_ms = draft.time_ms if draft.feature_level >= LINK_MEMORY else command.mirror.created_ms
        draft.set_mirror(command.topic.topic_id, replace(command.mirror, created_ms=created_ms))
    return error


def _delete_topic(draft: Draft, _: RaftIndex, command: commands.DeleteTopic) -> ErrorCode:
    if command.topic_id not in draft.topics:
        return ErrorCode.UNKNOWN_TOPIC_ID
    mirroring.remember_handed_over(draft, draft.topics[command.topic_id])
    draft.remove_topic(command.topic_id)
    return ErrorCode.NONE


def _change_partition(draft: Draft, _: RaftIndex, command: commands.ChangePartition) -> ErrorCode:
    partition = draft.partition(command.topic_id, command.partition)
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if command.partition_epoch != partition.partition_epoch:
        return ErrorCode.INVALID_UPDATE_VERSION
    isr = partition.isr
    if command.isr is not None and {member.node_id for member in command.isr} != set(isr):
        isr = tuple([member.node_id for member in command.isr])
        error = _why_not_isr(draft, partition, command)
        if error is not ErrorCode.NONE:
            return error
    leader = partition.leader if command.leader is None else command.leader
    # A new leader must be in the current ISR. Being added by this command does not prove that it has the records.
    if leader != partition.leader and not (leader in partition.isr and leader in draft.active):
        return ErrorCode.INELIGIBLE_REPLICA
    if leader != NO_NODE and leader not in isr:
        return ErrorCode.INVALID_REQUEST
    rules = draft.rules(command.topic_id)
    put(draft, command.topic_id, partition, election.changed(partition, rules, isr=isr, leader=leader))
    return ErrorCode.NONE


def _lose_replica(draft: Draft, _: RaftIndex, command: commands.LoseReplica) -> ErrorCode:
    broker, error = _broker(draft, command.node_id, command.epoch)
    if broker is None:
        return error
    partition = draft.partition(command.topic_id, command.partition)
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    rules = draft.rules(command.topic_id)
    leave = partial(election.replica_lost, level=draft.feature_level) if command.damaged else election.out_of_reach
    put(draft, command.topic_id, partition, leave(partition, command.node_id, rules, draft.active))
    return ErrorCode.NONE


def _recover_replica(draft: Draft, _: RaftIndex, command: commands.RecoverReplica) -> ErrorCode:
    if command.node_id not in draft.brokers:
        return ErrorCode.BROKER_ID_NOT_REGISTERED
    partition = draft.partition(command.topic_id, command.partition)
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if command.partition_epoch != partition.partition_epoch:
        return ErrorCode.INVALID_UPDATE_VERSION
    if not election.may_recover(partition, command.node_id):
        return ErrorCode.INELIGIBLE_REPLICA
    rules = draft.rules(command.topic_id)
    put(draft, command.topic_id, partition, election.recovered(partition, command.node_id, rules, draft.active))
    return ErrorCode.NONE


def _allocate_producer_ids(draft: Draft, _: RaftIndex, command: commands.AllocateProducerIdBlock) -> ErrorCode:
    broker, error = _broker(draft, command.node_id, command.epoch)
    if broker is None:
        return error
    if command.count < 1 or command.start + command.count > PRODUCER_ID_MAX:
        return ErrorCode.INVALID_REQUEST
    if command.start != draft.next_producer_id:
        # Another broker got this block meanwhile, and ids are never reused.
        return ErrorCode.INVALID_UPDATE_VERSION
    draft.next_producer_id = ProducerId(command.start + command.count)
    draft.set_broker(replace(broker, producer_id_block=command.start))
    kafka_znodes.producer_ids_given(draft, command.node_id, command.start, command.count)
    return ErrorCode.NONE


def _why_not_isr(draft: Draft, partition: PartitionState, command: commands.ChangePartition) -> ErrorCode:
    """NONE if the proposed ISR, which differs from the current one, may replace it."""
    members = command.isr or ()
    nodes = {member.node_id for member in members}
    if not members or len(nodes) != len(members) or not nodes <= set(partition.replicas):
        return ErrorCode.INVALID_REQUEST
    if partition.leader == NO_NODE and command.leader in (None, NO_NODE):
        # Only a leader knows which replicas are in sync.
        return ErrorCode.INELIGIBLE_REPLICA
    for member in members:
        broker = draft.brokers.get(member.node_id)
        if broker is None or not broker.active:
            return ErrorCode.INELIGIBLE_REPLICA
        # An existing member needs no epoch: if it had registered again, it would have left the ISR.
        stays = member.broker_epoch == NO_BROKER_EPOCH and member.node_id in partition.isr
        if member.broker_epoch != broker.epoch and not stays:
            return ErrorCode.INELIGIBLE_REPLICA
    return ErrorCode.NONE


def _broker(draft: Draft, node_id: NodeId, epoch: BrokerEpoch) -> tuple[Broker | None, ErrorCode]:
    broker = draft.brokers.get(node_id)
    if broker is None:
        return None, ErrorCode.BROKER_ID_NOT_REGISTERED
    if broker.epoch != epoch:
        return None, ErrorCode.STALE_BROKER_EPOCH
    return broker, ErrorCode.NONE


def _withdraw(draft: Draft, node_id: NodeId, log_of: Callable[[TopicIdPartition], Log] | None = None) -> None:
    """Remove an inactive broker from every ISR and leadership: a scan, O(partitions)."""
    leavings: dict[Rules, election.Leaving] = {}
    for topic_id in sliced(draft.topics):
        rules = draft.rules(topic_id)
        leaving = leavings.get(rules) or leavings.setdefault(rules, election.Leaving(node_id, rules, draft.active))
        for partition in sliced(draft.partitions(topic_id)):
            if log_of is None:
                if node_id in partition.isr:
                    put(draft, topic_id, partition, leaving.without(partition))
            elif node_id in partition.replicas:
                log = log_of(TopicIdPartition(topic_id, partition.index))
                after = election.without(partition, node_id, log, rules, draft.active, restarts=True)
                put(draft, topic_id, partition, after)


def _change_kafka_nodes(draft: Draft, index: RaftIndex, command: commands.ChangeKafkaNodes) -> ErrorCode:
    if command.rendered_at >= 0 and not command.refused:
        effects = command.effects[:1]
        znodes.carried_out(
            draft,
            index,
            command.change,
            rendered_at=command.rendered_at,
            effect=lambda: _applied(draft, index, effects[0]) if effects else ErrorCode.NONE,
        )
        return ErrorCode.NONE
    if command.stored:
        if znodes.carried_out(draft, index, command.change):
            for effect in command.effects:
                _applied(draft, index, effect)
        return ErrorCode.NONE
    refused = znodes.why_not(draft, command.change) or command.refused
    at = 0 if refused != command.refused else command.refused_at
    try:
        if not refused and not isinstance(command.change.operation, Multi):
            znodes.check_version(draft, command.change.operation)
    except ZkError as error:
        refused = error.code
    for effect in () if refused else command.effects[:1]:
        refused = znodes.as_zookeepers(_applied(draft, index, effect))
    znodes.answer(draft, command.change, refused, at)
    return ErrorCode.NONE


_APPLIERS: Final[Mapping[type[commands.Command], Callable[[Draft, RaftIndex, Any], ErrorCode]]] = {
    commands.NoteTime: _note_time,
    commands.InitializeCluster: _initialize,
    commands.SetFeatureLevel: _set_feature_level,
    commands.RegisterBroker: _register,
    commands.FenceBroker: _fence,
    commands.UnfenceBroker: _unfence,
    commands.BeginControlledShutdown: _begin_shutdown,
    commands.ForgetBroker: _forget_broker,
    commands.NameMachine: _name_machine,
    commands.SetUpkeep: _set_upkeep,
    commands.CreateTopic: _create_topic,
    commands.DeleteTopic: _delete_topic,
    commands.ChangePartition: _change_partition,
    commands.LoseReplica: _lose_replica,
    commands.RecoverReplica: _recover_replica,
    commands.SetDefaults: configs.set_defaults,
    commands.AlterTopicConfigs: configs.alter_topic,
    commands.AlterBrokerConfigs: configs.alter_broker,
    commands.AlterGroupConfigs: configs.alter_group,
    commands.AlterClientQuotas: quotas.alter,
    commands.AddAcl: rights.add_acl,
    commands.RemoveAcl: rights.remove_acl,
    commands.SetScramCredential: rights.set_credential,
    commands.SetIpRate: ip_rates.set_rate,
    commands.AllocateProducerIdBlock: _allocate_producer_ids,
    commands.ReassignPartition: assignments.reassign,
    commands.AddPartitions: assignments.add_partitions,
    commands.ElectUncleanLeader: assignments.elect_unclean,
    commands.ElectSuccessor: assignments.elect_successor,
    commands.SetLink: mirroring.set_link,
    commands.RemoveLink: mirroring.remove_link,
    commands.CreateMirroredTopic: _create_mirrored_topic,
    commands.SetMirror: mirroring.set_mirror,
    commands.NoteCopiedRights: mirroring.note_rights,
    commands.NoteOrigin: mirroring.note_origin,
    commands.ForgetInherited: mirroring.forget_inherited,
    commands.SkipProducerIds: mirroring.skip_producer_ids,
    commands.ChangeHead: tiers.change_head,
    commands.AdoptHead: assignments.adopt_head,
    commands.SetClaim: tiers.set_claim,
    commands.NoteSaved: backups.note_saved,
    commands.SetRestore: backups.set_restore,
    commands.TakeOffice: kafka_znodes.take_office,
    commands.LeaveOffice: kafka_znodes.leave_office,
    commands.ChangeKafkaNodes: _change_kafka_nodes,
    CreateZkSession: znodes.create_session,
    MoveZkSession: znodes.move_session,
    EndZkSession: znodes.end_session,
    ChangeZnodes: znodes.change_znodes,
}
