"""The right that each API needs, as Apache Kafka's brokers demand it.

If an API has no row here, a node with an authorizer does not start (see `AuthorizedDispatch`), and a test fails.
`RULES` apply on the node that receives a request, and `CONTROLLER_RULES` when the controller decides a change.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Final

from raftkafka.broker.responses.partial_refusals import Proceed
from raftkafka.broker.responses.pending import Outcome
from raftkafka.handlers.authorization import (
    configs,
    consumer_groups,
    groups,
    share_groups,
    topic_changes,
    topics,
    transactions,
)
from raftkafka.handlers.authorization.rules import (
    SENTENCES,
    Access,
    Rule,
    at_controller,
    in_handler,
    on_cluster,
    on_each,
    on_group,
    topic_rows,
    unrestricted,
)
from raftkafka.model.api import Request
from raftkafka.model.api.acls import CreateAcls, DeleteAcls, DescribeAcls
from raftkafka.model.api.backup import (
    CancelRestore,
    DescribeBackup,
    ListBackups,
    RestoreBackup,
    SaveBackup,
    VerifyBackup,
)
from raftkafka.model.api.backup_steps import CutLogs, FillLogs, RestoreGroups, SaveLogs
from raftkafka.model.api.broker_lifecycle import AlterPartition, BrokerHeartbeat, BrokerRegistration
from raftkafka.model.api.cluster import ApiVersions, DescribeCluster, DescribeQuorum, Metadata
from raftkafka.model.api.committed_offsets import OffsetCommit, OffsetDelete, OffsetFetch
from raftkafka.model.api.compiled_code import DescribeCompiledCode
from raftkafka.model.api.configs import AlterConfigs, DescribeConfigs, IncrementalAlterConfigs, ListConfigResources
from raftkafka.model.api.consumer_groups import ConsumerGroupDescribe, ConsumerGroupHeartbeat
from raftkafka.model.api.delegation_tokens import DescribeDelegationToken
from raftkafka.model.api.delete_records import DeleteRecords
from raftkafka.model.api.elections import ElectLeaders
from raftkafka.model.api.envelope import Envelope
from raftkafka.model.api.features import UpdateFeatures
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.api.group_members import Heartbeat, JoinGroup, LeaveGroup, SyncGroup
from raftkafka.model.api.groups import DeleteGroups, DescribeGroups, FindCoordinator, ListGroups
from raftkafka.model.api.history import DescribePartitionHistory
from raftkafka.model.api.links import (
    AlterLink,
    CheckLink,
    CreateLink,
    DeleteLink,
    DescribeLinks,
    PromoteLink,
)
from raftkafka.model.api.log_dirs import DescribeLogDirs
from raftkafka.model.api.member_software import DescribeMemberSoftware
from raftkafka.model.api.mirrors import CopyOffsets, DescribeMirrors
from raftkafka.model.api.node_files import CheckNodeFiles
from raftkafka.model.api.offsets import (
    ListOffsets,
    OffsetForLeaderEpoch,
)
from raftkafka.model.api.partitions import CreatePartitions
from raftkafka.model.api.problems import DescribeProblems
from raftkafka.model.api.produce import Produce
from raftkafka.model.api.producers import AllocateProducerIds, DescribeProducers, InitProducerId
from raftkafka.model.api.quorum import AddRaftVoter, RemoveRaftVoter
from raftkafka.model.api.quotas import AlterClientQuotas, DescribeClientQuotas
from raftkafka.model.api.reassignments import AlterPartitionReassignments, ListPartitionReassignments
from raftkafka.model.api.registry import AskRegistry, DeleteSchemas, SyncSchemas
from raftkafka.model.api.replicas import DescribeReplicas
from raftkafka.model.api.sasl import SaslAuthenticate, SaslHandshake
from raftkafka.model.api.schedules import CancelScheduled, DeliverScheduled, DescribeSchedules
from raftkafka.model.api.scopes import SyncScopes
from raftkafka.model.api.scram import AlterUserScramCredentials, CheckPasswords, DescribeUserScramCredentials
from raftkafka.model.api.share_calls import CallShareMembers
from raftkafka.model.api.share_fetch import ShareAcknowledge, ShareFetch
from raftkafka.model.api.share_groups import (
    AlterShareGroupOffsets,
    DeleteShareGroupOffsets,
    DescribeShareGroupOffsets,
    ShareGroupDescribe,
    ShareGroupHeartbeat,
)
from raftkafka.model.api.share_state import DescribeSharePartitions, ExchangeShareState
from raftkafka.model.api.tiers import AlterTiers, DescribeTiers
from raftkafka.model.api.topics import CreateTopics, DeleteTopics
from raftkafka.model.api.transactions import (
    AddOffsetsToTxn,
    AddPartitionsToTxn,
    DescribeTransactions,
    EndTxn,
    ListTransactions,
    TxnOffsetCommit,
    WriteTxnMarkers,
)
from raftkafka.model.api.upkeep import AlterUpkeep, DescribeUpkeep, SetMachine, UnregisterBroker
from raftkafka.model.api.znodes import AlterZkSession, ChangeZnodes, TouchZkSessions
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType
from raftkafka.model.slices import sliced
from raftkafka.model.topics import SCHEMAS_TOPIC

_O: Final = AclOperation


_epoch_rows: Final = topic_rows(_O.DESCRIBE)


def _check_epochs(access: Access, request: OffsetForLeaderEpoch, proceed: Proceed) -> Outcome:
    """A caller that may act as a broker may fetch every partition."""
    if access.may(_O.CLUSTER_ACTION, AclResourceType.CLUSTER, CLUSTER_NAME):
        return proceed(request)
    return _epoch_rows(access, request, proceed)


def _check_registry(access: Access, request: AskRegistry, proceed: Proceed) -> Outcome:
    """The registry judges each call by its subject. Its handler lets only nodes ask in the name of a user."""
    if request.user is not None:
        access.authorizer.refused(
            access.context, _O.CLUSTER_ACTION, AclResourceType.CLUSTER, CLUSTER_NAME, api=access.api
        )
    return proceed(request)


def _check_schemas(access: Access, request: SyncSchemas, proceed: Proceed) -> Outcome:
    """A change bypasses the rights on subjects."""
    access.demand(_O.READ, AclResourceType.TOPIC, SCHEMAS_TOPIC)
    if request.changes:
        access.demand(_O.ALTER)
    return proceed(request)


def _check_schema_deletion(access: Access, request: DeleteSchemas, proceed: Proceed) -> Outcome:
    """DELETE alone must not suffice: an ACL on the topic `*` grants it, and has never allowed this."""
    access.demand(_O.ALTER)
    access.demand(_O.DELETE, AclResourceType.TOPIC, SCHEMAS_TOPIC)
    return proceed(request)


def _check_scopes(access: Access, request: SyncScopes, proceed: Proceed) -> Outcome:
    """Prefixes are parts of the names that these two rights list.

    A stored prefix stops the deletions of other files, so it needs the right to change what it covers.
    """
    access.demand(_O.DESCRIBE)
    access.demand(_O.DESCRIBE_CONFIGS)

    def on_prefix(operation: AclOperation, kind: AclResourceType) -> bool:
        # No name contains a NUL, so the right to a single name is not enough.
        return access.may(operation, kind, request.prefix) and access.may(operation, kind, f"{request.prefix}\0")

    owns = {
        "topics": on_prefix(_O.CREATE, AclResourceType.TOPIC)
        or on_prefix(_O.ALTER_CONFIGS, AclResourceType.TOPIC)
        or access.may(_O.CREATE, AclResourceType.CLUSTER, CLUSTER_NAME),
        "groups": on_prefix(_O.ALTER_CONFIGS, AclResourceType.GROUP),
        "quotas": access.may(_O.ALTER_CONFIGS, AclResourceType.CLUSTER, CLUSTER_NAME),
    }
    if not all(map(owns.get, (*request.claimed, *request.released))):
        access.demand(_O.ALTER)
    return proceed(request)


def _check_problems(access: Access, request: DescribeProblems, proceed: Proceed) -> Outcome:
    """A cause is free text that may name anything, so only a user who can change the ACLs gets subjects and causes."""
    access.demand(_O.DESCRIBE)
    if not access.may(_O.ALTER, AclResourceType.CLUSTER, CLUSTER_NAME):
        request = replace(request, with_names=False)
    return proceed(request)


def _check_log_dirs(access: Access, request: DescribeLogDirs, proceed: Proceed) -> Outcome:
    """`rk topic describe` asks for the sizes of its topics on the chance that it may, which is not worth an audit line."""
    if (
        request.topics
        and not request.for_move
        and access.context.kafka_version < 0
        and not access.may(_O.DESCRIBE, AclResourceType.CLUSTER, CLUSTER_NAME)
        and all(access.may(_O.DESCRIBE, AclResourceType.TOPIC, each) for each in sliced(request.topics))
    ):
        code = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
        raise ApiError(code, SENTENCES[code])
    access.demand(_O.ALTER if request.for_move else _O.DESCRIBE)
    return proceed(request)


RULES: Final[Mapping[type[Request], Rule]] = {
    # Records
    Produce: in_handler,
    Fetch: in_handler,
    ListOffsets: topic_rows(_O.DESCRIBE),
    OffsetForLeaderEpoch: _check_epochs,
    DeleteRecords: topic_rows(_O.DELETE),
    InitProducerId: topics.check_init_producer_id,
    DescribeSchedules: topic_rows(_O.DESCRIBE),
    CancelScheduled: topics.check_cancel,
    # Transactions
    AddPartitionsToTxn: transactions.check_add_partitions,
    AddOffsetsToTxn: transactions.check_add_offsets,
    EndTxn: transactions.check_end,
    ListTransactions: transactions.check_list,
    DescribeTransactions: transactions.check_describe,
    TxnOffsetCommit: in_handler,
    WriteTxnMarkers: transactions.check_markers,
    DescribeProducers: topic_rows(_O.READ, if_unknown=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    # Topics
    Metadata: topics.check_metadata,
    CreateTopics: topic_changes.check_created,
    DeleteTopics: at_controller,
    CreatePartitions: at_controller,
    DescribePartitionHistory: topics.check_history,
    # Groups
    FindCoordinator: groups.check_find_coordinator,
    JoinGroup: on_group(_O.READ),
    SyncGroup: groups.check_sync,
    Heartbeat: on_group(_O.READ),
    LeaveGroup: on_group(_O.READ),
    ConsumerGroupHeartbeat: consumer_groups.check_heartbeat,
    ConsumerGroupDescribe: consumer_groups.check_describe,
    OffsetCommit: in_handler,
    OffsetFetch: groups.check_offset_fetch,
    OffsetDelete: groups.check_offset_delete,
    DescribeGroups: groups.check_describe,
    DescribeMemberSoftware: on_group(_O.DESCRIBE),
    ListGroups: groups.check_list,
    DeleteGroups: on_each(lambda access, name: access.why_not(_O.DELETE, AclResourceType.GROUP, name)),
    # Share groups
    ShareGroupHeartbeat: share_groups.check_heartbeat,
    ShareFetch: share_groups.check_session,
    ShareAcknowledge: share_groups.check_session,
    ShareGroupDescribe: share_groups.check_describe,
    DescribeSharePartitions: share_groups.check_partitions,
    DescribeShareGroupOffsets: share_groups.check_describe_offsets,
    AlterShareGroupOffsets: share_groups.check_alter_offsets,
    DeleteShareGroupOffsets: share_groups.check_delete_offsets,
    # Configs and quotas
    DescribeConfigs: configs.check_describe,
    # The receiving broker acts on some configs itself, such as log levels.
    AlterConfigs: configs.check_alter,
    IncrementalAlterConfigs: configs.check_alter,
    ListConfigResources: on_cluster(_O.DESCRIBE_CONFIGS),
    DescribeClientQuotas: on_cluster(_O.DESCRIBE_CONFIGS),
    AlterClientQuotas: at_controller,
    # Schemas
    AskRegistry: _check_registry,
    SyncSchemas: _check_schemas,
    # The cluster
    DescribeCluster: unrestricted,
    DescribeQuorum: on_cluster(_O.DESCRIBE),
    DescribeCompiledCode: on_cluster(_O.DESCRIBE),
    CheckNodeFiles: on_cluster(_O.DESCRIBE),
    DescribeProblems: _check_problems,
    DescribeReplicas: on_cluster(_O.DESCRIBE),
    DescribeTiers: topics.check_tiers,
    DescribeLogDirs: _check_log_dirs,
    ListPartitionReassignments: at_controller,
    AlterPartitionReassignments: at_controller,
    ElectLeaders: at_controller,
    UpdateFeatures: at_controller,
    AddRaftVoter: at_controller,
    RemoveRaftVoter: at_controller,
    UnregisterBroker: at_controller,
    AlterUpkeep: at_controller,
    DescribeUpkeep: at_controller,
    **dict.fromkeys((CheckLink, CreateLink, AlterLink, DeleteLink, PromoteLink, DescribeLinks), at_controller),
    **dict.fromkeys((SaveBackup, ListBackups, VerifyBackup, RestoreBackup, CancelRestore), at_controller),
    DescribeBackup: at_controller,
    DescribeAcls: on_cluster(_O.DESCRIBE),
    CreateAcls: at_controller,
    DeleteAcls: at_controller,
    DeleteSchemas: at_controller,
    DescribeUserScramCredentials: on_cluster(_O.DESCRIBE, in_every_row=True),
    AlterUserScramCredentials: at_controller,
    CheckPasswords: on_cluster(_O.ALTER),  # or it would be a way to guess passwords
    SyncScopes: at_controller,
    DescribeDelegationToken: unrestricted,  # refused to every client
    # Before a client has logged in
    ApiVersions: unrestricted,
    SaslHandshake: unrestricted,
    SaslAuthenticate: unrestricted,
    # Between nodes: the dispatch refuses other callers, by the facts of these APIs
    Envelope: unrestricted,
    BrokerRegistration: unrestricted,
    BrokerHeartbeat: unrestricted,
    AlterPartition: unrestricted,
    AllocateProducerIds: unrestricted,
    ExchangeShareState: unrestricted,
    CallShareMembers: unrestricted,
    DeliverScheduled: unrestricted,
    DescribeMirrors: unrestricted,
    CopyOffsets: unrestricted,
    AlterTiers: unrestricted,
    **dict.fromkeys((CutLogs, SaveLogs, FillLogs, RestoreGroups), unrestricted),
    SetMachine: unrestricted,
    AlterZkSession: unrestricted,
    ChangeZnodes: unrestricted,
    TouchZkSessions: unrestricted,
}

CONTROLLER_RULES: Final[Mapping[type[Request], Rule]] = {
    CreateTopics: topic_changes.check_create,
    DeleteTopics: topic_changes.check_delete,
    CreatePartitions: topic_changes.check_grow,
    IncrementalAlterConfigs: configs.check_alter,
    AlterClientQuotas: on_cluster(_O.ALTER_CONFIGS),
    ListPartitionReassignments: on_cluster(_O.DESCRIBE),
    AlterPartitionReassignments: on_cluster(_O.ALTER, in_every_row=True),
    ElectLeaders: on_cluster(_O.ALTER, in_every_row=True),
    UpdateFeatures: on_cluster(_O.ALTER),
    AddRaftVoter: on_cluster(_O.ALTER),
    RemoveRaftVoter: on_cluster(_O.ALTER),
    UnregisterBroker: on_cluster(_O.ALTER),
    AlterUpkeep: on_cluster(_O.ALTER),
    DescribeUpkeep: on_cluster(_O.DESCRIBE),
    # A link can bring ACLs, and a check makes the nodes connect to a server of the caller's choice.
    **dict.fromkeys((CheckLink, CreateLink, AlterLink, DeleteLink, PromoteLink), on_cluster(_O.ALTER)),
    DescribeLinks: on_cluster(_O.DESCRIBE),
    # A restore brings users and ACLs, and all of these make the nodes read a store of the caller's choice.
    **dict.fromkeys((SaveBackup, ListBackups, VerifyBackup, RestoreBackup, CancelRestore), on_cluster(_O.ALTER)),
    DescribeBackup: on_cluster(_O.DESCRIBE),
    CreateAcls: on_cluster(_O.ALTER),
    DeleteAcls: on_cluster(_O.ALTER),
    DeleteSchemas: _check_schema_deletion,
    AlterUserScramCredentials: on_cluster(_O.ALTER),
    SyncScopes: _check_scopes,
    ChangeZnodes: on_cluster(_O.ALTER),
}
