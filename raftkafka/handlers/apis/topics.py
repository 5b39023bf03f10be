"""CreateTopics and DeleteTopics: accepted by any broker, decided by the controller.

The response waits until this broker's own image shows the change, so that the client can read its own write.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.broker.configs.view import ConfigView, TopicConfigs
from raftkafka.broker.membership.controller_channel import ControllerChannel
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.apis.metadata import APPLY_WAIT_S
from raftkafka.handlers.apis.metered_changes import forward_metered
from raftkafka.handlers.requests.services import Routes, Services
from raftkafka.model.api import topics as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.topics import INTERNAL_TOPICS
from raftkafka.settings.values import Settings

CONFIGS_FROM: Final = 5
"""The first version of Kafka's CreateTopics that is answered with the configs of the new topics."""
_DEFAULTS: Final = Settings()


class TopicsHandler:
    """Handles topic requests. `settings` come from this broker's file and supply the defaults of topic configs."""

    def __init__(self, *, channel: ControllerChannel, store: MetadataStore, settings: Settings = _DEFAULTS) -> None:
        self._channel = channel
        self._store = store
        self._settings = settings

    async def create(self, context: RequestContext, request: api.CreateTopics) -> api.CreateTopicsResponse:
        if not context.is_node and any(topic.name in INTERNAL_TOPICS for topic in request.topics):
            return await self._create_without_internal(context, request)
        answer = await forward_metered(
            self._channel, self._store.image, context, request, timeout_ms=request.timeout_ms
        )
        if not request.validate_only:
            made = [topic.topic_id for topic in answer.topics if topic.error_code is ErrorCode.NONE]
            await self._store.wait_for_each(made, lambda image, each: each in image.topics, timeout_s=APPLY_WAIT_S)
        return answer if context.kafka_version < CONFIGS_FROM else await in_slices(self._with_configs, request, answer)

    def _with_configs(self, request: api.CreateTopics, answer: api.CreateTopicsResponse) -> api.CreateTopicsResponse:
        configs = TopicConfigs(ConfigView(settings=self._settings, image=self._store.image))
        own = {
            topic.name: {key: value for key, value in topic.configs if value is not None}
            for topic in sliced(request.topics)
        }
        return replace(
            answer,
            topics=tuple(
                [
                    replace(topic, configs=configs.of(own[topic.name])) if topic.error_code is ErrorCode.NONE else topic
                    for topic in sliced(answer.topics)
                ]
            ),
        )

    async def _create_without_internal(
        self, context: RequestContext, request: api.CreateTopics
    ) -> api.CreateTopicsResponse:
        """Reject internal topics, which only brokers may create, and create the other topics."""
        allowed = tuple([topic for topic in request.topics if topic.name not in INTERNAL_TOPICS])
        answer = api.CreateTopicsResponse(topics=())
        if allowed:
            answer = await self.create(context, replace(request, topics=allowed))
        rest = iter(answer.topics)
        refused = (ErrorCode.INVALID_TOPIC_EXCEPTION, "the name of an internal topic is reserved")
        return replace(
            answer,
            topics=tuple(
                [
                    api.CreatedTopic(name=topic.name, error_code=refused[0], error_message=refused[1])
                    if topic.name in INTERNAL_TOPICS
                    else next(rest)
                    for topic in request.topics
                ]
            ),
        )

    async def delete(self, context: RequestContext, request: api.DeleteTopics) -> api.DeleteTopicsResponse:
        answer = await forward_metered(
            self._channel, self._store.image, context, request, timeout_ms=request.timeout_ms
        )
        gone = [topic.topic_id for topic in answer.topics if topic.error_code is ErrorCode.NONE]
        await self._store.wait_for_each(gone, lambda image, each: each not in image.topics, timeout_s=APPLY_WAIT_S)
        return answer


def routes(services: Services) -> Routes:
    handler = TopicsHandler(channel=services.channel, store=services.store, settings=services.settings)
    return {api.CreateTopics: handler.create, api.DeleteTopics: handler.delete}
