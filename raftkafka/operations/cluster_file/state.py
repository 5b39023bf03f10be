"""Reads from a cluster what a cluster file describes.

Invariant: the result is complete, or there is an error. Metadata hides the topics that a user may not describe, so the
names come from ListConfigResources, which hides none. Topics and groups are read only within the scope, so a team needs
no rights on those of others. Users, ACLs and quotas are read whole, because the guards judge by all of them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import field
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.asked_topics import AskedTopics
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.refusals import check
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.configs import ConfigSource, DescribedConfig, ResourceType
from raftkafka.model.api.links import MirrorState
from raftkafka.model.api.quotas import subject_of
from raftkafka.model.backup import RestoreState
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclBinding, ScramMechanism
from raftkafka.model.topics import INTERNAL_TOPICS
from raftkafka.operations.cluster_file.contents import Contents, Group, Quota, Topic, User, belongs_to_a_move
from raftkafka.operations.cluster_file.scope import WHOLE_CLUSTER, Scope

RESOURCES_PER_REQUEST: Final = 250

_OWN: Final = (ConfigSource.DYNAMIC_TOPIC_CONFIG, ConfigSource.DYNAMIC_GROUP_CONFIG)
_REFUSALS: Final = (
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    ErrorCode.GROUP_AUTHORIZATION_FAILED,
)
_RIGHTS: Final = (
    "Your user cannot see the whole cluster: it needs describe and describe-configs on the cluster and on every topic, "
    "and describe-configs on every group that has configs."
)
_RIGHTS_IN_SCOPE: Final = (
    "Your user cannot see the whole scope: it needs describe and describe-configs on the cluster and on every topic in "
    "the scope, and describe-configs on every group in the scope that has configs."
)


@frozen
class State:
    """`contents.acls` is None if the cluster has no authorizer. `held` says why a topic cannot be changed now."""

    contents: Contents
    brokers: tuple[int, ...] = ()
    held: Mapping[str, str]
    asked: AskedTopics = field(default_factory=AskedTopics)


async def state_of(admin: Admin, scope: Scope) -> State:
    """Raises RaftKafkaError."""
    try:
        cluster = await admin.describe_cluster()
        listed = await admin.list_config_resources([ResourceType.TOPIC, ResourceType.GROUP])
        held = await _held(admin)
        topics = [each.name for each in listed if each.type is ResourceType.TOPIC and each.name not in INTERNAL_TOPICS]
        groups = [each.name for each in listed if each.type is ResourceType.GROUP]
        of_groups = await _own_configs(admin, ResourceType.GROUP, scope.among("groups", groups))
        described, of_topics = await _topics(admin, scope.among("topics", topics))
        contents = Contents(
            topics=of_topics,
            groups={name: Group(configs=configs) for name, configs in of_groups.items() if configs},
            users=await _users(admin),
            acls=await _acls(admin),
            quotas={
                subject_of(each.entity): Quota(values={value.key: value.value for value in each.values})
                for each in await admin.describe_client_quotas()
            },
        )
    except ApiError as error:
        if error.code in _REFUSALS:
            raise ApiError(error.code, _RIGHTS if scope == WHOLE_CLUSTER else _RIGHTS_IN_SCOPE) from error
        raise
    brokers = tuple([each.node_id for each in cluster.brokers])
    return State(contents=contents, brokers=brokers, held=held, asked=AskedTopics(described))


async def _held(admin: Admin) -> dict[str, str]:
    held: dict[str, str] = {}
    for link in await admin.describe_links():
        mirrored = [each.name for each in link.topics if each.state is not MirrorState.PROMOTED]
        held |= dict.fromkeys(mirrored, f"link {link.name} mirrors it")
    restore = (await admin.describe_backup()).restore
    if restore is not None and restore.state is RestoreState.RUNNING:
        if not restore.new_name:
            raise RaftKafkaError(
                "the cluster is being restored, and gets its users and ACLs last; see rk backup status"
            )
        held[restore.new_name] = "it is being restored"
    return held


async def _topics(admin: Admin, names: Sequence[str]) -> tuple[list[TopicMetadata], dict[str, Topic]]:
    # A moving partition has additional replicas, and its move may begin or end between two requests.
    moves = await admin.list_partition_reassignments()
    described = [each for part in _parts(names) for each in await admin.describe_topics(part)]
    moves |= await admin.list_partition_reassignments()
    configs = await _own_configs(admin, ResourceType.TOPIC, names)
    topics = {}
    for each in described:
        move = moves.get(TopicPartition(each.name, 0))
        first = min(each.partitions, key=lambda it: it.partition)
        topics[each.name] = Topic(
            partitions=len(each.partitions),
            replication_factor=len({*move.replicas} - {*move.removing_replicas} if move else first.replica_nodes),
            configs={key: value for key, value in configs[each.name].items() if not belongs_to_a_move(key, value)},
        )
    return described, topics


async def _own_configs(admin: Admin, kind: ResourceType, names: Sequence[str]) -> dict[str, dict[str, str]]:
    # The value of a group's config is adjusted to the broker's bounds. Its first synonym is what was stored.
    is_group = kind is ResourceType.GROUP
    found = {}
    for part in _parts(names):
        resources = [ConfigResource(kind, name) for name in part]
        for resource, configs in (await admin.describe_configs(resources, include_synonyms=is_group)).items():
            found[resource.name] = {each.name: _stored(resource, each) for each in configs if each.source in _OWN}
    return found


def _stored(resource: ConfigResource, config: DescribedConfig) -> str:
    value = config.synonyms[0].value if config.synonyms else config.value
    if config.is_sensitive or value is None:
        raise RaftKafkaError(f"{config.name} of {resource} is a secret, which a cluster file cannot hold")
    return value


async def _users(admin: Admin) -> dict[str, User]:
    users = {}
    for each in await admin.describe_user_scram_credentials():
        check(each.error_code, each.error_message)
        mechanisms = {ScramMechanism(info.mechanism): info.iterations for info in each.credential_infos}
        users[each.user] = User(mechanisms=mechanisms)
    return users


async def _acls(admin: Admin) -> dict[AclBinding, int] | None:
    try:
        return dict.fromkeys(await admin.describe_acls(), 0)
    except ApiError as error:
        if error.code is not ErrorCode.SECURITY_DISABLED:
            raise
        return None


def _parts(names: Sequence[str]) -> Iterable[Sequence[str]]:
    return [names[at : at + RESOURCES_PER_REQUEST] for at in range(0, len(names), RESOURCES_PER_REQUEST)]
