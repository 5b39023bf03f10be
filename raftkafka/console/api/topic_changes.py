"""Topics: create, configure, grow, purge, delete."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field
from http import HTTPStatus
from typing import Annotated, Final

from raftkafka.client.admin.config_losses import may_delete, why_records_go
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.letters_topic import check_letters_topic
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.errors import bad_request, changed_meanwhile, check_same_topic
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Range, Says, Size
from raftkafka.console.own_broker import see
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ConfigSource, ResourceType
from raftkafka.model.api.delete_records import TO_HIGH_WATERMARK
from raftkafka.model.api.partitions import NewPartitions
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.quantities import plain_value
from raftkafka.model.rights import AclOperation, AclResourceType

PARTITIONS_MAX: Final = 10_000
_OWN_SOURCES: Final = (ConfigSource.DYNAMIC_TOPIC_CONFIG, ConfigSource.DYNAMIC_GROUP_CONFIG)
NAME = Annotated[str, Size(1, 249)]
Configs = Annotated[Mapping[str, str], Size(0, 100), Says("durations and sizes may have a unit, such as 7d or 10GiB")]
TopicId = Annotated[str | None, Size(0, 100), Says("the topic's `id`; 409 if the topic now has another")]


@frozen
class CreateTopic:
    name: NAME
    partitions: Annotated[int | None, Range(1, PARTITIONS_MAX), Says("null takes the broker's default")] = None
    replication_factor: Annotated[int | None, Range(1, 1_000), Says("null takes the broker's default")] = None
    configs: Configs = field(default_factory=dict)
    validate_only: bool = False


@frozen
class CreatedTopic:
    name: str
    partitions: int
    replication_factor: int


@frozen
class AlterConfigs:
    """The changes are applied atomically."""

    set: Configs = field(default_factory=dict)
    delete: Annotated[tuple[str, ...], Size(0, 100), Says("names that go back to the default")] = ()
    shown: Annotated[
        Mapping[str, str | None], Size(0, 100), Says("values that the caller has read; 409 if one has changed since")
    ] = field(default_factory=dict)


@frozen
class AlterTopicConfigs(AlterConfigs):
    topic_id: TopicId = None


@frozen
class CheckedConfigs:
    set: Annotated[Mapping[str, str], Says("the values as they would be stored, without units")]
    why_shorter: Annotated[str | None, Says("how the topic would keep fewer records; null if it would not")]


@frozen
class Grow:
    total: Annotated[int, Range(1, PARTITIONS_MAX), Says("partitions afterwards")]
    topic_id: TopicId = None
    validate_only: bool = False


@frozen
class Confirm:
    confirm: Annotated[str, Size(0, 4_000), Says("the name of the resource to delete, as confirmation")]


@frozen
class ConfirmTopic(Confirm):
    topic_id: TopicId = None


ROUTES: Final = Routes()


@ROUTES.add("POST", "/topics", "Create a topic", status=HTTPStatus.CREATED)
async def create_topic(call: Call[NoQuery, CreateTopic]) -> CreatedTopic:
    context, wanted = call.context, call.body
    admin = await context.admin()
    topic = NewTopic(
        name=wanted.name,
        num_partitions=-1 if wanted.partitions is None else wanted.partitions,
        replication_factor=-1 if wanted.replication_factor is None else wanted.replication_factor,
        configs=tuple(_plain(wanted.configs).items()),
    )
    (created,) = await admin.create_topics([topic], validate_only=wanted.validate_only)

    async def is_shown() -> bool:
        return bool(await context.broker.known([wanted.name]))

    if not wanted.validate_only and context.broker.view.offers(
        AclOperation.DESCRIBE, AclResourceType.TOPIC, wanted.name
    ):
        await see(is_shown)
    return CreatedTopic(
        name=created.name, partitions=created.num_partitions, replication_factor=created.replication_factor
    )


@ROUTES.add("PATCH", "/topics/{topic}/configs", "Set configs of a topic, or go back to their defaults")
async def alter_topic_configs(call: Call[NoQuery, AlterTopicConfigs]) -> None:
    topic = await _topic_with_shown_configs(call)
    await alter_configs(call, ConfigResource(ResourceType.TOPIC, topic.name))


@ROUTES.add("POST", "/topics/{topic}/configs/check", "Validate a change of configs, and tell if it can delete records")
async def check_topic_configs(call: Call[NoQuery, AlterTopicConfigs]) -> CheckedConfigs:
    topic = await _topic_with_shown_configs(call)
    resource, changes = ConfigResource(ResourceType.TOPIC, topic.name), _changes(call.body)
    admin = await call.context.admin()
    why = None
    if may_delete(resource, changes):
        why = await why_records_go(admin, resource, changes)
    else:
        await admin.alter_configs({resource: changes}, validate_only=True)
    return CheckedConfigs(set=_plain(call.body.set), why_shorter=why)


async def _topic_with_shown_configs(call: Call[NoQuery, AlterTopicConfigs]) -> TopicMetadata:
    """Raises HttpError if the topic or one of the shown values has changed."""
    topic = await _same_topic(call, call.body.topic_id)
    await check_shown(call, ConfigResource(ResourceType.TOPIC, topic.name))
    return topic


async def check_shown(call: Call[NoQuery, AlterConfigs], resource: ConfigResource) -> None:
    """Raises HttpError if one of the shown values has changed."""
    shown = call.body.shown
    found = await call.context.broker.configs(resource.name, tuple(shown), kind=resource.type) if shown else None
    for each in found or ():
        if each.name in shown and each.value != shown[each.name]:
            raise changed_meanwhile(f"{each.name} has meanwhile become {each.value!r}")


def _plain(configs: Mapping[str, str]) -> dict[str, str]:
    """Convert the values that have a unit. Raises HttpError."""
    try:
        return {name: plain_value(name, value) for name, value in configs.items()}
    except ValueError as error:
        raise bad_request(str(error), ErrorCode.INVALID_CONFIG.name) from None


def _changes(wanted: AlterConfigs) -> list[AlterableConfig]:
    """Raises HttpError."""
    both = wanted.set.keys() & set(wanted.delete)
    if both or len(set(wanted.delete)) < len(wanted.delete):
        raise bad_request("name each config once: set it or delete it")
    changes = [AlterableConfig(name=name, value=value) for name, value in _plain(wanted.set).items()]
    changes += [AlterableConfig(name=name, operation=AlterOperation.DELETE) for name in wanted.delete]
    if not changes:
        raise bad_request("nothing is set and nothing is deleted")
    return changes


async def alter_configs(call: Call[NoQuery, AlterConfigs], resource: ConfigResource) -> None:
    """Change the configs of a topic or a group, and wait until this node shows the change."""
    context, changes = call.context, _changes(call.body)
    admin = await context.admin()
    await check_letters_topic(admin, resource, changes)
    await admin.alter_configs({resource: changes})

    async def is_shown() -> bool:
        configs = await context.broker.configs(resource.name, kind=resource.type)
        own = {each.name: each.synonyms[0].value for each in configs or () if each.source in _OWN_SOURCES}
        return configs is None or all(own.get(each.name) == each.value for each in changes)

    await see(is_shown)


@ROUTES.add(
    "POST", "/topics/{topic}/partitions", "Give a topic more partitions; keys hash to other partitions from then on"
)
async def grow_topic(call: Call[NoQuery, Grow]) -> None:
    context, total = call.context, call.body.total
    topic = await _same_topic(call, call.body.topic_id)
    admin = await context.admin()
    await admin.create_partitions([NewPartitions(name=topic.name, count=total)], validate_only=call.body.validate_only)
    if call.body.validate_only:
        return

    async def is_shown() -> bool:
        return all(len(each.partitions) >= total for each in await context.broker.known([topic.name]))

    await see(is_shown)


@ROUTES.add("POST", "/topics/{topic}/purge", "Delete all records of a topic; its configs and offsets stay")
async def purge_topic(call: Call[NoQuery, ConfirmTopic]) -> None:
    """Needs DELETE on the topic. The status is 400 for a mirrored topic, for an internal one other than a schedule,
    and if `cleanup.policy` lacks `delete`. After a 503 or 504, some partitions may be empty already: repeat the
    request.
    """
    topic = await _confirmed_topic(call)
    admin = await call.context.admin()
    targets = {TopicPartition(topic.name, each.partition): TO_HIGH_WATERMARK for each in topic.partitions}
    await admin.delete_records(targets, topic=None if call.body.topic_id is None else topic)


@ROUTES.add("DELETE", "/topics/{topic}", "Delete a topic with all its records")
async def delete_topic(call: Call[NoQuery, ConfirmTopic]) -> None:
    context = call.context
    topic = await _confirmed_topic(call)
    admin = await context.admin()
    await admin.delete_topics([topic.name if call.body.topic_id is None else topic])

    async def is_gone() -> bool:
        return all(each.topic_id != topic.topic_id for each in await context.broker.known([topic.name]))

    await see(is_gone)


async def _confirmed_topic(call: Call[NoQuery, ConfirmTopic]) -> TopicMetadata:
    """Raises HttpError. This node's metadata may lag, so the deletion itself must carry the confirmed id too."""
    topic = await _same_topic(call, call.body.topic_id)
    check_confirmed(topic.name, call.body)
    return topic


async def _same_topic(call: Call[NoQuery, object], topic_id: str | None) -> TopicMetadata:
    """The topic of the path. Raises HttpError if it does not have this id."""
    topic = await call.context.broker.topic(call.path["topic"])
    check_same_topic(topic, topic_id)
    return topic


def check_confirmed(name: str, body: Confirm) -> None:
    """Raises HttpError if the confirmation does not match the name."""
    if body.confirm != name:
        raise bad_request(f"confirm has to be {name!r}: nothing was deleted")
