"""DescribeConfigs from this broker's own view; IncrementalAlterConfigs is accepted by any broker and decided by the
controller, except for log levels and the reloading of keystores, which each broker does itself.

The response to a change waits until this broker's own image shows it, so that the client can read its own
write.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial
from typing import Final

from raftkafka.broker.access.audit import audit
from raftkafka.broker.configs.kafka_answers import as_kafka_describes, as_kafka_refuses
from raftkafka.broker.configs.loggers import alter_loggers, describe_loggers
from raftkafka.broker.configs.store_reload import StoreReload, names_stores, without_stores
from raftkafka.broker.configs.view import ConfigView, GroupConfigsView, TopicConfigs, documentation
from raftkafka.broker.configs.voter_count import voter_count
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.membership.file_watch import FileWatch
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.apis.forwarding import forward
from raftkafka.handlers.apis.metadata import APPLY_WAIT_S
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.metadata.decide.configs import broker_of, group_of
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.model.api.configs import (
    AlterableConfig,
    AlterConfigs,
    AlterConfigsResource,
    AlterConfigsResponse,
    AlteredResource,
    AlterOperation,
    DescribeConfigs,
    DescribeConfigsResource,
    DescribeConfigsResponse,
    DescribedConfig,
    DescribedResource,
    IncrementalAlterConfigs,
    IncrementalAlterConfigsResponse,
    ListConfigResources,
    ListConfigResourcesResponse,
    ListedConfigResource,
    ResourceType,
)
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.shared import Shared
from raftkafka.model.slices import sliced
from raftkafka.model.takeover import change_of_order
from raftkafka.ports.tls import Tls
from raftkafka.settings.topics import LISTED_IF_SET
from raftkafka.settings.values import Settings


class ConfigsHandler:
    """The handler of requests about configs. `settings` are those of this broker's file."""

    def __init__(
        self,
        *,
        settings: Settings,
        store: MetadataStore,
        channel: ControllerChannel,
        tls: Mapping[str, Tls] | None = None,
        voters: Callable[[], int | None] = lambda: None,
        files: FileWatch | None = None,
    ) -> None:
        self._files = files
        self._voters = voters
        self._stores = StoreReload(settings, tls or {})
        self._settings = settings
        self._store = store
        self._channel = channel

    async def alter(self, context: RequestContext, request: IncrementalAlterConfigs) -> IncrementalAlterConfigsResponse:
        others = tuple([each for each in request.resources if each.resource_type != ResourceType.BROKER_LOGGER])
        local = await in_slices(self._all_loggers, context, request)
        decided = iter((await self._decided(context, replace(request, resources=others))).resources if others else ())
        return IncrementalAlterConfigsResponse(
            resources=tuple([local.get(at) or next(decided) for at in range(len(request.resources))])
        )

    def _all_loggers(self, context: RequestContext, request: IncrementalAlterConfigs) -> dict[int, AlteredResource]:
        """The answers for the resources that are loggers, by their places in the request."""
        kind = ResourceType.BROKER_LOGGER
        loggers = {at: each for at, each in sliced(enumerate(request.resources)) if each.resource_type == kind}
        named = Counter(each.resource_name for each in loggers.values())
        return {
            at: self._alter_loggers(context, request, each, times=named[each.resource_name])
            for at, each in sliced(loggers.items())
        }

    def _alter_loggers(
        self, context: RequestContext, request: IncrementalAlterConfigs, resource: AlterConfigsResource, *, times: int
    ) -> AlteredResource:
        altered = AlteredResource(resource_type=resource.resource_type, resource_name=resource.resource_name)
        try:
            if times > 1:
                raise ApiError(ErrorCode.INVALID_REQUEST, "Each resource must appear at most once.")
            self._check_own_loggers(resource.resource_name)
            alter_loggers(context, resource.configs, validate_only=request.validate_only)
        except ApiError as refusal:
            return replace(altered, error_code=refusal.code, error_message=refusal.message)
        return altered

    def _check_own_loggers(self, name: str) -> None:
        own = self._settings.node_id
        if not name.isdecimal() or broker_of(name) != own:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"Broker {own} has only its own loggers, not those of '{name}'.")

    async def _decided(
        self, context: RequestContext, request: IncrementalAlterConfigs
    ) -> IncrementalAlterConfigsResponse:
        """Stores are checked first and reloaded last, so that a refused resource changes nothing."""
        if self._files is not None and await in_slices(names_stores, request.resources):
            await self._files.ask_others()  # a renewal job may have changed their truststores a moment ago
        checked, sound = await in_slices(self._checked, request)
        decided = iter((await self._forwarded(context, replace(request, resources=sound))).resources if sound else ())

        def reloaded() -> IncrementalAlterConfigsResponse:
            answers = []
            for resource, refusal in sliced(zip(request.resources, checked, strict=True)):
                answer = refusal or next(decided)
                if answer.error_code is ErrorCode.NONE and not request.validate_only:
                    answer = self._reload(resource, validate_only=False) or answer
                answers.append(answer if context.kafka_version < 0 else as_kafka_refuses(resource, answer))
            return IncrementalAlterConfigsResponse(resources=tuple(answers))

        return await in_slices(reloaded)

    def _checked(
        self, request: IncrementalAlterConfigs
    ) -> tuple[list[AlteredResource | None], tuple[AlterConfigsResource, ...]]:
        """The refusal of each resource's stores, and the resources for the controller."""
        named = Counter((each.resource_type, each.resource_name) for each in sliced(request.resources))
        # The controller refuses a resource that is named twice.
        checked = [
            self._reload(each, validate_only=True) if named[each.resource_type, each.resource_name] == 1 else None
            for each in sliced(request.resources)
        ]
        both = zip(request.resources, checked, strict=True)
        return checked, tuple([without_stores(each) for each, refusal in sliced(both) if not refusal])

    def _reload(self, resource: AlterConfigsResource, *, validate_only: bool) -> AlteredResource | None:
        """The refusal, if there is one."""
        try:
            self._stores.run(resource, validate_only=validate_only)
        except ApiError as refusal:
            return AlteredResource(
                resource_type=resource.resource_type,
                resource_name=resource.resource_name,
                error_code=refusal.code,
                error_message=refusal.message,
            )
        return None

    async def _forwarded(
        self, context: RequestContext, request: IncrementalAlterConfigs
    ) -> IncrementalAlterConfigsResponse:
        answer = await forward(self._channel, context, request, timeout_ms=request.timeout_ms)
        if not request.validate_only:
            refused = {
                (each.resource_type, each.resource_name)
                for each in answer.resources
                if each.error_code is not ErrorCode.NONE
            }
            made = [each for each in request.resources if (each.resource_type, each.resource_name) not in refused]
            await in_slices(_audit_takeover, context, made)
            await self._store.wait_for_each(made, _shows, timeout_s=APPLY_WAIT_S)
        return answer

    async def replace(self, context: RequestContext, request: AlterConfigs) -> AlterConfigsResponse:
        changes = IncrementalAlterConfigs(
            resources=await in_slices(lambda: tuple([self._replacing(each) for each in sliced(request.resources)])),
            validate_only=request.validate_only,
            timeout_ms=request.timeout_ms,
        )
        return AlterConfigsResponse(resources=(await self._decided(context, changes)).resources)

    def _replacing(self, resource: AlterConfigsResource) -> AlterConfigsResource:
        """The incremental changes that replace all of the resource's configs with these."""
        own = _stored(self._store.image, resource) or {}
        # A tool that knows only Kafka's configs must not take a schedule's target, or the hold of a queue's groups.
        given = {*LISTED_IF_SET, *[each.name for each in resource.configs]}
        gone = [AlterableConfig(name=each, operation=AlterOperation.DELETE) for each in own if each not in given]
        return replace(resource, configs=(*resource.configs, *gone))

    def list_resources(self, context: RequestContext, request: ListConfigResources) -> ListConfigResourcesResponse:
        """Lists topics, brokers and the groups that have configs. Client metrics have no configs here."""
        wanted = request.resource_types or _LISTED
        if not set(wanted) <= set(_LISTED):
            return ListConfigResourcesResponse(error_code=ErrorCode.UNSUPPORTED_VERSION)
        image = self._store.image
        brokers = [str(node_id) for node_id, broker in sorted(image.brokers.items()) if broker.is_listed]
        found = {
            _TOPICS: sorted(image.topic_ids),
            _BROKERS: brokers,
            _BROKER_LOGGERS: brokers,
            _GROUPS: sorted(image.group_configs),
        }
        return ListConfigResourcesResponse(
            resources=tuple(
                [
                    ListedConfigResource(resource_name=name, resource_type=kind)
                    for kind in dict.fromkeys(wanted)
                    for name in sliced(found.get(kind, ()))
                ]
            )
        )

    def describe(self, context: RequestContext, request: DescribeConfigs) -> DescribeConfigsResponse:
        view = ConfigView(settings=self._settings, image=self._store.image, voters=self._voters())
        topics = TopicConfigs(view, partial(_shown, request, ResourceType.TOPIC))
        groups = GroupConfigsView(view, partial(_shown, request, ResourceType.GROUP))

        @cache
        def of_other(kind: int, name: str) -> Shared[DescribedConfig]:
            found = self._configs(view, kind, name)
            if context.kafka_version >= 0:
                found = map(as_kafka_describes, found)
            return Shared([_shown(request, kind, each) for each in sliced(found)])

        def configs(resource: DescribeConfigsResource) -> tuple[DescribedConfig, ...]:
            name, wanted = resource.resource_name, resource.configuration_keys
            if resource.resource_type == ResourceType.GROUP:
                return groups.of(group_of(name), wanted)
            if resource.resource_type != ResourceType.TOPIC:
                every, keys = of_other(resource.resource_type, name), set(wanted or ())
                return every if wanted is None else tuple([each for each in every if each.name in keys])
            topic = view.image.topic_by_name(name)
            if topic is None:
                raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"The topic '{name}' does not exist.")
            return topics.of(topic.configs, wanted)

        return DescribeConfigsResponse(
            resources=tuple([_described(each, configs) for each in sliced(request.resources)])
        )

    def _configs(self, view: ConfigView, kind: int, name: str) -> Iterable[DescribedConfig]:
        """The configs of a resource that is neither a topic nor a group."""
        if kind == ResourceType.BROKER_LOGGER:
            self._check_own_loggers(name)
            return tuple(describe_loggers())
        if kind != ResourceType.BROKER:
            raise ApiError(
                ErrorCode.INVALID_REQUEST,
                f"Resources of type {kind} have no configs here: topics, groups, brokers and their loggers do.",
            )
        node_id = broker_of(name)
        if node_id == ALL_BROKERS:
            return view.of_all_brokers()
        if node_id != self._settings.node_id:
            raise ApiError(
                ErrorCode.INVALID_REQUEST,
                f"Unexpected broker id, expected {self._settings.node_id} or empty string, but received {name}",
            )
        return view.of_broker()


_TOPICS, _BROKERS, _BROKER_LOGGERS, _CLIENT_METRICS, _GROUPS = 2, 4, 8, 16, 32
_LISTED: Final = (_TOPICS, _BROKERS, _BROKER_LOGGERS, _CLIENT_METRICS, _GROUPS)


def _described(
    resource: DescribeConfigsResource, configs: Callable[[DescribeConfigsResource], tuple[DescribedConfig, ...]]
) -> DescribedResource:
    kind, name = resource.resource_type, resource.resource_name
    try:
        return DescribedResource(resource_type=kind, resource_name=name, configs=configs(resource))
    except ApiError as error:
        return DescribedResource(
            resource_type=kind, resource_name=name, error_code=error.code, error_message=error.message
        )


def _shown(request: DescribeConfigs, kind: int, config: DescribedConfig) -> DescribedConfig:
    return replace(
        config,
        synonyms=config.synonyms if request.include_synonyms else (),
        documentation=documentation(kind, config.name) if request.include_documentation else None,
    )


def _audit_takeover(context: RequestContext, made: Iterable[AlterConfigsResource]) -> None:
    """May pause."""
    for change in filter(None, map(change_of_order, sliced(made))):
        if change.operation == AlterOperation.DELETE:
            audit("takeover withdrawn", context)
        else:
            audit("takeover ordered", context, order=change.value)


def _stored(image: Image, resource: AlterConfigsResource) -> Mapping[str, str] | None:
    """The configs that are set for a resource; None if there is no such resource."""
    name = resource.resource_name
    if resource.resource_type == ResourceType.TOPIC:
        topic = image.topic_by_name(name)
        return None if topic is None else topic.configs
    if resource.resource_type == ResourceType.GROUP:
        return image.group_configs.get(name, {})
    if resource.resource_type == ResourceType.BROKER:
        with suppress(ApiError):
            return image.broker_configs.get(broker_of(name), {})
    return None


def _shows(image: Image, resource: AlterConfigsResource) -> bool:
    """Whether the image reflects the SET and DELETE operations. List operations are not checked."""
    configs = _stored(image, resource)
    return configs is None or all(
        configs.get(each.name)
        == (each.value.strip() if each.value is not None and each.operation == AlterOperation.SET else None)
        for each in resource.configs
        if each.operation in (AlterOperation.SET, AlterOperation.DELETE)
    )


def routes(services: Services) -> Routes:
    handler = ConfigsHandler(
        settings=services.settings,
        store=services.store,
        channel=services.channel,
        tls=services.tls,
        files=services.files,
        voters=lambda: voter_count(services.settings, services.store.image, services.consensus),
    )
    return {
        DescribeConfigs: handler.describe,
        AlterConfigs: handler.replace,
        IncrementalAlterConfigs: handler.alter,
        ListConfigResources: handler.list_resources,
    }
