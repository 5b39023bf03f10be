"""DescribeConfigs from this broker's own view; IncrementalAlterConfigs is accepted by any broker and decided by the
controller, except for log levels and the reloading of keystores, which each broker does itself.

Layer 3. The response to a change waits until this broker's own image shows it, so that the client can read its own
write.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Final

from raftkafka.broker.configs.loggers import alter_loggers, describe_loggers
from raftkafka.broker.configs.store_reload import StoreReload, without_stores
from raftkafka.broker.configs.view import ConfigView, documentation
from raftkafka.broker.handlers.forwarding import forward
from raftkafka.broker.handlers.metadata import APPLY_WAIT_S
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.membership.metadata_store import MetadataStore
from raftkafka.broker.requests.services import Routes, Services
from raftkafka.metadata.decide.configs import broker_of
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
from raftkafka.model.settings.values import Settings
from raftkafka.ports.tls import Tls


class ConfigsHandler:
    """`settings` are those of this broker's file."""

    def __init__(
        self,
        *,
        settings: Settings,
        store: MetadataStore,
        channel: ControllerChannel,
        tls: Mapping[str, Tls] | None = None,
    ) -> None:
        self._stores = StoreReload(settings, tls or {})
        self._settings = settings
        self._store = store
        self._channel = channel

    async def alter(self, context: RequestContext, request: IncrementalAlterConfigs) -> IncrementalAlterConfigsResponse:
        others = tuple([each for each in request.resources if each.resource_type != ResourceType.BROKER_LOGGER])
        named = Counter((each.resource_type, each.resource_name) for each in request.resources)
        local = {
            at: self._alter_loggers(context, request, each, times=named[each.resource_type, each.resource_name])
            for at, each in enumerate(request.resources)
            if each.resource_type == ResourceType.BROKER_LOGGER
        }
        decided = iter((await self._decided(context, replace(request, resources=others))).resources if others else ())
        return IncrementalAlterConfigsResponse(
            resources=tuple([local.get(at) or next(decided) for at in range(len(request.resources))])
        )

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
        named = Counter((each.resource_type, each.resource_name) for each in request.resources)
        # The controller refuses a resource that is named twice.
        checked = [
            self._reload(each, validate_only=True) if named[each.resource_type, each.resource_name] == 1 else None
            for each in request.resources
        ]
        sound = tuple(
            [without_stores(each) for each, refusal in zip(request.resources, checked, strict=True) if not refusal]
        )
        decided = iter((await self._forwarded(context, replace(request, resources=sound))).resources if sound else ())
        answers = []
        for resource, refusal in zip(request.resources, checked, strict=True):
            answer = refusal or next(decided)
            if answer.error_code is ErrorCode.NONE and not request.validate_only:
                answer = self._reload(resource, validate_only=False) or answer
            answers.append(answer)
        return IncrementalAlterConfigsResponse(resources=tuple(answers))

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
        answer = await forward(
            self._channel,
            context,
            request,
            IncrementalAlterConfigsResponse,
            timeout_ms=request.timeout_ms,
            refused=lambda error: IncrementalAlterConfigsResponse(
                resources=tuple(
                    AlteredResource(
                        resource_type=each.resource_type,
                        resource_name=each.resource_name,
                        error_code=error.code,
                        error_message=error.message,
                    )
                    for each in request.resources
                )
            ),
        )
        if not request.validate_only:
            refused = {
                (each.resource_type, each.resource_name)
                for each in answer.resources
                if each.error_code is not ErrorCode.NONE
            }
            made = [each for each in request.resources if (each.resource_type, each.resource_name) not in refused]
            await self._store.wait_for(lambda image: all(_shows(image, each) for each in made), timeout_s=APPLY_WAIT_S)
        return answer

    async def replace(self, context: RequestContext, request: AlterConfigs) -> AlterConfigsResponse:
        changes = IncrementalAlterConfigs(
            resources=tuple([self._replacing(each) for each in request.resources]),
            validate_only=request.validate_only,
            timeout_ms=request.timeout_ms,
        )
        return AlterConfigsResponse(resources=(await self._decided(context, changes)).resources)

    def _replacing(self, resource: AlterConfigsResource) -> AlterConfigsResource:
        """The incremental changes that replace all of the resource's configs with these."""
        image, name = self._store.image, resource.resource_name
        own: Mapping[str, str] = {}
        if resource.resource_type == ResourceType.TOPIC:
            topic = image.topic_by_name(name)
            own = {} if topic is None else topic.configs
        elif resource.resource_type == ResourceType.BROKER and (not name or name.isdecimal()):
            own = image.broker_configs.get(broker_of(name), {})
        given = {each.name for each in resource.configs}
        gone = [AlterableConfig(name=each, operation=AlterOperation.DELETE) for each in own if each not in given]
        return replace(resource, configs=(*resource.configs, *gone))

    def list_resources(self, context: RequestContext, request: ListConfigResources) -> ListConfigResourcesResponse:
        """Lists topics and brokers. Groups and client metrics have no configs here."""
        wanted = request.resource_types or _LISTED
        if not set(wanted) <= set(_LISTED):
            return ListConfigResourcesResponse(error_code=ErrorCode.UNSUPPORTED_VERSION)
        image = self._store.image
        brokers = [str(node_id) for node_id, broker in sorted(image.brokers.items()) if not broker.fenced]
        found = {_TOPICS: sorted(image.topic_ids), _BROKERS: brokers, _BROKER_LOGGERS: brokers}
        return ListConfigResourcesResponse(
            resources=tuple(
                [
                    ListedConfigResource(resource_name=name, resource_type=kind)
                    for kind in dict.fromkeys(wanted)
                    for name in found.get(kind, ())
                ]
            )
        )

    def describe(self, context: RequestContext, request: DescribeConfigs) -> DescribeConfigsResponse:
        return DescribeConfigsResponse(
            resources=tuple(
                [self._described(each, request) for each in request.resources],
            )
        )

    def _described(self, resource: DescribeConfigsResource, request: DescribeConfigs) -> DescribedResource:
        try:
            configs = self._configs(resource)
        except ApiError as refusal:
            return DescribedResource(
                resource_type=resource.resource_type,
                resource_name=resource.resource_name,
                error_code=refusal.code,
                error_message=refusal.message,
            )
        wanted = resource.configuration_keys
        return DescribedResource(
            resource_type=resource.resource_type,
            resource_name=resource.resource_name,
            configs=tuple(
                [
                    replace(
                        each,
                        synonyms=each.synonyms if request.include_synonyms else (),
                        documentation=documentation(resource.resource_type, each.name)
                        if request.include_documentation
                        else None,
                    )
                    for each in configs
                    if wanted is None or each.name in wanted
                ]
            ),
        )

    def _configs(self, resource: DescribeConfigsResource) -> Iterable[DescribedConfig]:
        image, name = self._store.image, resource.resource_name
        view = ConfigView(settings=self._settings, image=image)
        if resource.resource_type == ResourceType.TOPIC:
            topic = image.topic_by_name(name)
            if topic is None:
                raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"The topic '{name}' does not exist.")
            return view.of_topic(topic)
        if resource.resource_type == ResourceType.BROKER_LOGGER:
            self._check_own_loggers(name)
            return describe_loggers()
        if resource.resource_type != ResourceType.BROKER:
            raise ApiError(
                ErrorCode.INVALID_REQUEST,
                f"Resources of type {resource.resource_type} have no configs here: topics, brokers and their loggers do.",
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


def _shows(image: Image, resource: AlterConfigsResource) -> bool:
    """Whether the image reflects the SET and DELETE operations. List operations are not checked."""
    if resource.resource_type == ResourceType.TOPIC:
        topic = image.topic_by_name(resource.resource_name)
        if topic is None:
            return True
        configs = topic.configs
    else:
        configs = image.broker_configs.get(broker_of(resource.resource_name), {})
    return all(
        configs.get(each.name) == each.value
        for each in resource.configs
        if each.operation in (AlterOperation.SET, AlterOperation.DELETE)
    )


def routes(services: Services) -> Routes:
    handler = ConfigsHandler(
        settings=services.settings, store=services.store, channel=services.channel, tls=services.tls
    )
    return {
        DescribeConfigs: handler.describe,
        AlterConfigs: handler.replace,
        IncrementalAlterConfigs: handler.alter,
        ListConfigResources: handler.list_resources,
    }
