"""Creates the topics for jobs: queues, retry topics and dead-letter topics.

Invariants: such a topic keeps what its group has not finished, from its creation on. A retention that an operator has
chosen for an older topic stays. Each call can be repeated, and several processes may make it at once.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ConfigSource, ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.escaping import shell_command
from raftkafka.model.queues import GROUPS_CONFIG, group_item, groups_of
from raftkafka.model.retry_topics import retry_topic

if TYPE_CHECKING:
    from raftkafka.client.admin.admin_calls import AdminCalls
    from raftkafka.model.api.cluster import TopicMetadata

COPY_MAX_BYTES: Final = 64 << 20
"""The size limit in retry and dead-letter topics. A copy has more headers than its record, and is not compressed."""
ROOM_FOR_COPIES: Final = {"max.message.bytes": str(COPY_MAX_BYTES)}
NOT_COMPACTED: Final = {"cleanup.policy": "delete"}
"""The brokers may compact by default."""
_RETENTIONS: Final = ("retention.ms", "retention.bytes")
_KEEP_ALL: Final = dict.fromkeys(_RETENTIONS, str(10**18))
"""Stands in for `GROUPS_CONFIG` until the cluster has its feature level. Unlike -1, it is no operator's choice."""
_MIN_ISR: Final = "min.insync.replicas"
_OWN: Final = (ConfigSource.DYNAMIC_TOPIC_CONFIG, ConfigSource.DYNAMIC_GROUP_CONFIG)
_UNKNOWN_CONFIG: Final = (ErrorCode.INVALID_CONFIG, ErrorCode.UNSUPPORTED_VERSION)
_LOOKS_MAX: Final = 50
_LOOK_S: Final = 0.1


def is_refusal(error: ApiError) -> bool:
    """Whether only an operator can remove the cause. Any other error may pass."""
    return not error.code.retriable and error.code is not ErrorCode.BROKER_NOT_AVAILABLE


class JobTopic:
    """The topic `name`, whose records wait for the share group `group`. All calls raise ApiError.

    It is created with `configs`, and with the `newer` ones unless the cluster's feature level is too low for them.
    """

    def __init__(
        self,
        admin: AdminCalls,
        name: str,
        group: str,
        configs: Mapping[str, str],
        *,
        newer: Mapping[str, str] | None = None,
    ) -> None:
        self.name = name
        self.names_group: bool | None = None
        """Whether it names the group, which then starts at its first record. None until a call has found out."""
        self.partitions = -1
        """How many it is created with. The default is the brokers'."""
        self._stand_ins: list[str] = []
        self._admin = admin
        self._group = group
        self._configs = {**NOT_COMPACTED, **configs}
        self._newer = {GROUPS_CONFIG: group_item(group), **(newer or {})}

    @property
    def creation(self) -> str:
        """The command with which an operator creates it."""
        configs = {**self._configs, **self._newer}
        pairs, partitions = [f"{key}={each}" for key, each in configs.items()], self.partitions
        return shell_command("rk topic create", self.name, partitions=partitions > 0 and partitions, config=pairs)

    @property
    def keeping(self) -> str:
        """The command that does what `keep` does."""
        command = shell_command("rk config set", f"{GROUPS_CONFIG}+={group_item(self._group)}", topic=self.name)
        removal = shell_command("rk config delete", *self._stand_ins, topic=self.name)
        return f"{command} && {removal}" if self._stand_ins else command

    async def create(self, replication_factor: int = -1) -> bool:
        """Returns False if it exists already."""
        if await self._admin.known_topics([self.name]):
            return False
        try:
            return await self._create(replication_factor, self._newer)
        except ApiError as error:
            if error.code not in _UNKNOWN_CONFIG:
                raise
        return await self._create(replication_factor, _KEEP_ALL)

    async def _create(self, replication_factor: int, keeping: Mapping[str, str]) -> bool:
        configs = {**self._configs, **keeping}
        try:
            await self._admin.create_topic(
                self.name, num_partitions=self.partitions, replication_factor=replication_factor, configs=configs
            )
        except ApiError as error:
            if error.code is not ErrorCode.TOPIC_ALREADY_EXISTS:
                raise
            return False
        self.names_group = GROUPS_CONFIG in configs
        return True

    async def own_configs(self) -> dict[str, str]:
        """It waits for a node that has not heard of a new topic yet."""
        for _ in range(_LOOKS_MAX):
            try:
                return await own_configs(self._admin, ConfigResource(ResourceType.TOPIC, self.name))
            except ApiError as error:
                if error.code is not ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                    raise
            await sleep(_LOOK_S)
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"the topic {self.name} has not appeared")

    async def keep(self, own: Mapping[str, str]) -> None:
        """Make a topic that has the configs `own` keep the group's records."""
        groups, stand_ins = groups_of(own), [key for key, each in _KEEP_ALL.items() if own.get(key) == each]
        is_chosen = any(key in own and key not in stand_ins for key in _RETENTIONS)
        self.names_group = self._group in groups
        self._stand_ins = stand_ins
        if not stand_ins and (self.names_group or (is_chosen and not groups)):
            return
        # The stand-ins have kept the records for all groups.
        readers = await groups_reading(self._admin, self.name) if stand_ins else []
        items = ",".join(map(group_item, dict.fromkeys([self._group, *readers])))
        added = AlterableConfig(name=GROUPS_CONFIG, operation=AlterOperation.APPEND, value=items)
        removed = [AlterableConfig(name=key, operation=AlterOperation.DELETE) for key in stand_ins]
        try:
            await self.alter(added, *removed)
            self.names_group = True
        except ApiError as error:
            if error.code not in _UNKNOWN_CONFIG:
                raise
            if not stand_ins:
                await self.alter(*[AlterableConfig(name=key, value=each) for key, each in _KEEP_ALL.items()])

    async def alter(self, *changes: AlterableConfig) -> None:
        await self._admin.alter_configs({ConfigResource(ResourceType.TOPIC, self.name): changes})


async def own_configs(admin: AdminCalls, resource: ConfigResource) -> dict[str, str]:
    """The configs that are set on the topic or group itself. Raises ApiError."""
    configs = (await admin.describe_configs([resource]))[resource]
    return {each.name: each.value or "" for each in configs if each.source in _OWN}


async def groups_reading(admin: AdminCalls, topic: str) -> list[str]:
    """The share groups that have started in the topic, among those that this user may see. Raises ApiError."""
    found = []
    for group in await admin.list_groups(types=["share"]):
        offsets = await admin.list_share_group_offsets(group.group_id, None)
        if any(place.topic == topic and each.start_offset is not None for place, each in offsets.items()):
            found.append(str(group.group_id))
    return found


async def provide_retry_topic(admin: AdminCalls, group: str, source: str) -> JobTopic:
    """Create the group's retry topic for `source` if it is missing, as durable as that topic. Raises ApiError."""
    name = retry_topic(group, source)
    known = {each.name: each for each in await admin.known_topics([source, name])}
    replicas, durability = await _durability(admin, known.get(source))
    topic = JobTopic(admin, name, group, {**ROOM_FOR_COPIES, **durability})
    if name in known:
        with suppress(ApiError):  # few users may change it, and its creator has done what was possible
            await topic.keep(await topic.own_configs())
        return topic
    try:
        await topic.create(replicas)
    except ApiError as error:
        if not is_refusal(error):
            raise
        text = f"cannot create or use the retry topic {topic.name} ({error.message or error.code.name})"
        raise ApiError(
            error.code, f"{text}. Allow this user to write it, and if it is missing: {topic.creation}"
        ) from None
    return topic


async def provide_companion(admin: AdminCalls, name: str, source: str, configs: Mapping[str, str]) -> None:
    """Create a topic with one partition if it is missing, as durable as the topic `source`. Raises ApiError."""
    known = {each.name: each for each in await admin.known_topics([source, name])}
    if name in known:
        return
    replicas, durability = await _durability(admin, known.get(source))
    try:
        await admin.create_topic(name, num_partitions=1, replication_factor=replicas, configs={**configs, **durability})
    except ApiError as error:
        if error.code is not ErrorCode.TOPIC_ALREADY_EXISTS:
            raise


async def _durability(admin: AdminCalls, topic: TopicMetadata | None) -> tuple[int, dict[str, str]]:
    """The replication factor and the configs of a topic that is as durable as this one."""
    if topic is None:
        return -1, {}
    least = (await admin.describe_topic_config(_MIN_ISR, [topic.name])).get(topic.name)
    return min([len(each.replica_nodes) for each in topic.partitions]), {_MIN_ISR: least} if least else {}
