"""Decides the request that empties the schema registry. Pure."""

from __future__ import annotations

from raftkafka.metadata.commands import DeleteTopic
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.model.api.registry import DeleteSchemas, DeleteSchemasResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import SCHEMAS_TOPIC


def decide_delete_schemas(
    image: Image, _: DeleteSchemas, *, delete_topic_enable: bool
) -> Decision[DeleteSchemasResponse]:
    """Delete `_schemas`, unless a link or a restore fills it.

    TOPIC_DELETION_DISABLED, POLICY_VIOLATION.
    """
    topic = image.topic_by_name(SCHEMAS_TOPIC)
    if topic is None:
        return Decision(respond=lambda _: DeleteSchemasResponse())
    if not delete_topic_enable:
        return _refusal(ErrorCode.TOPIC_DELETION_DISABLED, "Topic deletion is disabled (delete.topic.enable=false).")
    if topic.is_mirrored:
        text = f"a link or a restore fills {SCHEMAS_TOPIC}; see rk link status and rk backup status"
        return _refusal(ErrorCode.POLICY_VIOLATION, text)
    return Decision(commands=(DeleteTopic(topic_id=topic.topic_id),), respond=lambda _: DeleteSchemasResponse())


def _refusal(code: ErrorCode, text: str) -> Decision[DeleteSchemasResponse]:
    return Decision(respond=lambda _: DeleteSchemasResponse(error_code=code, error_message=text))
