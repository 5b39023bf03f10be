"""Decisions about configs: IncrementalAlterConfigs (KIP-339) of topics, of groups, of brokers, and of all brokers.

Pure. Each resource of a request is decided independently and atomically. Codes and messages are Kafka's where
tools may read them. APPEND and SUBTRACT are resolved here, so that the command carries the final list. As in Kafka, only
the configs that result are checked: deleting a key that is not set succeeds, even if it is unknown or cannot be set.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from itertools import chain
from typing import Final

from raftkafka.metadata.applying.configs import (
    altered,
    why_not_for_broker,
    why_not_for_topic,
    why_not_switched_off,
)
from raftkafka.metadata.commands import AlterBrokerConfigs, AlterGroupConfigs, AlterTopicConfigs
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.decide.connection_limits import why_not_limited
from raftkafka.metadata.decide.queues import why_not_queue
from raftkafka.metadata.decide.schedules import why_not_kept
from raftkafka.metadata.decide.tiered_configs import why_not_retained, why_not_tiered
from raftkafka.metadata.group_configs import GROUP_CONFIGS, GROUPS_MAX, why_not_for_group, why_too_large
from raftkafka.metadata.image import ALL_BROKERS, Image, Topic
from raftkafka.metadata.links import follows, read_only
from raftkafka.metadata.topic_configs import check_level, is_known, spelled
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigsResource,
    AlteredResource,
    AlterOperation,
    ConfigType,
    IncrementalAlterConfigs,
    IncrementalAlterConfigsResponse,
    ResourceType,
)
from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.model.topics import why_illegal
from raftkafka.settings import dynamic
from raftkafka.settings.parsers import integer
from raftkafka.settings.topics import TOPIC_CONFIGS
from raftkafka.settings.values import INT64_MAX, GroupSettings, Settings

CONFIGS_PER_REQUEST_MAX: Final = 10_000
"""Across all resources of one request."""

_TOPIC_LISTS: Final = frozenset(name for name, config in TOPIC_CONFIGS.items() if config.kind is ConfigType.LIST)
_TOPIC_DEFAULTS: Final = {name: config.default for name, config in TOPIC_CONFIGS.items()}

_DEFAULTS: Final = Settings()
_RATE: Final = integer(0, INT64_MAX)

_Command = AlterTopicConfigs | AlterBrokerConfigs | AlterGroupConfigs


def decide_alter_configs(image: Image, request: IncrementalAlterConfigs, *, settings: Settings = _DEFAULTS) -> Decision:
    """Change configs, or with `validate_only` say whether that is possible. `settings` are the controller's."""
    groups = len(image.group_configs)
    commands: list[_Command] = []
    answers: list[AlteredResource] = []
    count = sum(len(each.configs) for each in sliced(request.resources))
    named = Counter((each.resource_type, each.resource_name) for each in sliced(request.resources))
    for resource in sliced(request.resources):
        code, message = ErrorCode.NONE, None
        try:
            if count > CONFIGS_PER_REQUEST_MAX:
                raise ApiError(
                    ErrorCode.INVALID_REQUEST, f"One request may change at most {CONFIGS_PER_REQUEST_MAX} configs."
                )
            if named[resource.resource_type, resource.resource_name] > 1:
                raise ApiError(ErrorCode.INVALID_REQUEST, "Each resource must appear at most once.")
            command = _command(image, resource, settings)
            if _adds_group(image, command) and (groups := groups + 1) > GROUPS_MAX:
                raise ApiError(ErrorCode.POLICY_VIOLATION, f"At most {GROUPS_MAX} groups can have configs.")
            if command.configs:
                commands.append(command)
        except ApiError as refusal:
            code, message = refusal.code, refusal.message
        answers.append(
            AlteredResource(
                resource_type=resource.resource_type,
                resource_name=resource.resource_name,
                error_code=code,
                error_message=message,
            )
        )
    if request.validate_only:
        return Decision(respond=lambda _: IncrementalAlterConfigsResponse(resources=tuple(answers)))
    return Decision(
        commands=tuple(commands),
        respond=lambda after: IncrementalAlterConfigsResponse(
            resources=tuple([_still_there(after, answer) for answer in sliced(answers)])
        ),
    )


def _command(image: Image, resource: AlterConfigsResource, settings: Settings) -> _Command:
    """The command that makes these changes; raises ApiError if they are invalid."""
    if resource.resource_type == ResourceType.TOPIC:
        return _for_topic(image, resource, settings)
    if resource.resource_type == ResourceType.BROKER:
        return _for_broker(image, resource, settings)
    if resource.resource_type == ResourceType.GROUP:
        return _for_group(image, resource, settings.groups)
    raise ApiError(
        ErrorCode.INVALID_REQUEST,
        f"Resources of type {resource.resource_type} have no configs here: topics, groups and brokers do.",
    )


def _for_topic(image: Image, resource: AlterConfigsResource, settings: Settings) -> AlterTopicConfigs:
    name = resource.resource_name
    illegal = why_illegal(name)
    if illegal is not None:
        raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, illegal)
    topic = image.topic_by_name(name)
    if topic is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"The topic '{name}' does not exist.")
    for config in sliced(resource.configs):
        if config.operation != AlterOperation.DELETE and not is_known(config.name):
            raise ApiError(ErrorCode.INVALID_CONFIG, f"Unknown topic config name: {config.name}")
    asked = _changes(resource.configs, topic.configs, lists=_TOPIC_LISTS, defaults=_TOPIC_DEFAULTS)
    changes = {key: value for key, value in sliced(asked.items()) if is_known(key)}
    if (followed := why_followed(topic, changes)) is not None:
        raise ApiError(ErrorCode.POLICY_VIOLATION, followed)
    check_level(changes, image.feature_level)
    _check(why_not_changed(image, settings, topic, changes))
    return AlterTopicConfigs(topic_id=topic.topic_id, configs=spelled(changes))


def why_not_changed(image: Image, settings: Settings, topic: Topic, changes: Mapping[str, str | None]) -> str | None:
    """Why these changes of a topic's configs are invalid, or None."""
    if why := why_not_for_topic(altered(topic.configs, changes)):
        return why
    after = altered(topic.configs, spelled(changes))
    why = why_not_kept(topic.configs, after) or why_not_switched_off(topic.configs, after)
    return why or why_not_queue(after) or why_not_tiered(image, settings, topic.name, after)


def why_followed(topic: Topic, changes: Mapping[str, str | None]) -> str | None:
    """Why the topic's link would undo these changes, or None."""
    changed = [name for name, value in changes.items() if follows(name) and topic.configs.get(name) != value]
    if changed == ["min.insync.replicas"] and topic.mirror is not None and topic.mirror.state is MirrorState.FORCING:
        return None  # the topic follows no more, and may be unable to open without this change
    if changed and topic.mirror is not None and topic.is_mirrored:
        return read_only(topic.name, topic.mirror).message
    return None


def _for_broker(image: Image, resource: AlterConfigsResource, settings: Settings) -> AlterBrokerConfigs:
    node_id = broker_of(resource.resource_name)
    if node_id != ALL_BROKERS and node_id not in image.brokers:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"No broker with id {node_id} is registered.")
    written = [config.name for config in sliced(resource.configs) if config.operation != AlterOperation.DELETE]
    fixed = dynamic.not_dynamic({*written} - dynamic.WITHOUT_EFFECT)
    if fixed is not None:
        raise ApiError(ErrorCode.INVALID_REQUEST, fixed)
    before = image.broker_configs.get(node_id, {})
    # A broker's list starts from the cluster-wide default.
    defaults = {**dynamic.LIST_DEFAULTS, **image.broker_configs.get(ALL_BROKERS, {})}
    asked = _changes(resource.configs, before, lists=dynamic.LISTS, defaults=defaults)
    settable = {*dynamic.DYNAMIC, *before, *written}
    changes = {key: value for key, value in sliced(asked.items()) if key in settable}
    _check(why_not_on_broker(image, settings, node_id, altered(before, changes)))
    return AlterBrokerConfigs(node_id=node_id, configs=changes)


def why_not_on_broker(image: Image, settings: Settings, node_id: NodeId, configs: Mapping[str, str]) -> str | None:
    """Why a broker (or ALL_BROKERS) may not get these dynamic configs instead of its own, or None."""
    why = why_not_for_broker(configs, node_id) or _why_no_rate(configs)
    why = why or why_not_limited(image, settings, node_id, configs)
    if why or not settings.object_store.is_enabled:
        return why
    inherited = {} if node_id == ALL_BROKERS else image.broker_configs.get(ALL_BROKERS, {})
    settings = dynamic.overlaid(settings, inherited)
    before = why_not_retained(dynamic.overlaid(settings, image.broker_configs.get(node_id, {})), {})
    # A conflict within the settings file must not block the change of other keys.
    return None if before else why_not_retained(dynamic.overlaid(settings, configs), {})


def _why_no_rate(configs: Mapping[str, str]) -> str | None:
    """The configs without effect are rates, and tools parse what they read back."""
    for name in dynamic.WITHOUT_EFFECT & configs.keys():
        try:
            _RATE(configs[name])
        except ValueError as error:
            return f"Invalid value for configuration {name}: {error}"
    return None


def _for_group(image: Image, resource: AlterConfigsResource, settings: GroupSettings) -> AlterGroupConfigs:
    group_id = group_of(resource.resource_name)
    before = image.group_configs.get(group_id, {})
    # As in Kafka, no config of a group can be changed as a list.
    asked = _changes(resource.configs, before, lists=frozenset(), defaults={})
    for name, value in sliced(asked.items()):
        if value is not None and name not in GROUP_CONFIGS:
            raise ApiError(ErrorCode.INVALID_CONFIG, f"Unknown group config name: {name}")
    changes = {name: value for name, value in sliced(asked.items()) if value != before.get(name)}
    _check(why_too_large(group_id, changes))
    _check(why_not_for_group(altered(before, changes), settings))
    return AlterGroupConfigs(group_id=group_id, configs=changes)


def _adds_group(image: Image, command: _Command) -> bool:
    return (
        isinstance(command, AlterGroupConfigs) and bool(command.configs) and command.group_id not in image.group_configs
    )


def group_of(resource_name: str) -> str:
    """The group that a resource's name stands for; raises ApiError for the empty name."""
    if not resource_name:
        raise ApiError(ErrorCode.INVALID_REQUEST, "A group needs a name: the defaults of groups are broker settings.")
    return resource_name


def broker_of(resource_name: str) -> NodeId:
    """The broker that a resource's name stands for, ALL_BROKERS for the empty name; raises ApiError for an invalid
    name.
    """
    if not resource_name:
        return ALL_BROKERS
    if not (resource_name.isascii() and resource_name.isdigit() and len(resource_name) <= 10):
        raise ApiError(
            ErrorCode.INVALID_REQUEST, f"Broker resource name must be a broker id or empty, not '{resource_name}'."
        )
    return NodeId(int(resource_name))


def _check(wrong: str | None) -> None:
    if wrong is not None:
        raise ApiError(ErrorCode.INVALID_CONFIG, wrong)


def _changes(
    configs: Iterable[AlterableConfig], before: Mapping[str, str], *, lists: frozenset[str], defaults: Mapping[str, str]
) -> dict[str, str | None]:
    changes: dict[str, str | None] = {}
    for config in sliced(configs):
        name, value = config.name, config.value
        if name in changes:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"Error due to duplicate config keys: {name}")
        if config.operation == AlterOperation.DELETE:
            changes[name] = None
            continue
        if config.operation not in (AlterOperation.SET, AlterOperation.APPEND, AlterOperation.SUBTRACT):
            raise ApiError(ErrorCode.INVALID_REQUEST, f"{name}: there is no operation {config.operation}")
        if value is None:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"Null value not supported for : {name}")
        if config.operation == AlterOperation.SET:
            changes[name] = value.strip()
            continue
        operation = AlterOperation(config.operation)
        if name not in lists:
            raise ApiError(
                ErrorCode.INVALID_CONFIG, f"Can't {operation.name} to key {name} because its type is not LIST."
            )
        changes[name] = _listed(before.get(name, defaults.get(name, "")), value, operation)
    return changes


def _listed(before: str, value: str, operation: AlterOperation) -> str:
    items = [each.strip() for each in before.split(",") if each.strip()]
    # Only the result has a limit, so `value` may be far longer than any stored list.
    named = (name for each in sliced_sparsely(value.split(",")) if (name := each.strip()))
    if operation is AlterOperation.APPEND:
        return ",".join(dict.fromkeys(chain(items, named)))
    removed = set(named)
    return ",".join([each for each in items if each not in removed])


def _still_there(image: Image, answer: AlteredResource) -> AlteredResource:
    """Return `answer`, or an error if the topic was deleted or the broker unregistered first."""
    if answer.error_code is not ErrorCode.NONE:
        return answer
    if answer.resource_type == ResourceType.TOPIC and answer.resource_name not in image.topic_ids:
        return AlteredResource(
            resource_type=answer.resource_type,
            resource_name=answer.resource_name,
            error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
            error_message=f"The topic '{answer.resource_name}' does not exist.",
        )
    return answer
