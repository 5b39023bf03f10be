"""The schemas of a topic's new messages: which ones apply, and the encoding of JSON with them.

The registry checks the caller's rights, and the encoder is that of `rk produce --subject`.
"""

from __future__ import annotations

import asyncio
import json
from typing import Annotated, Final
from urllib.parse import quote

from raftkafka.console.api.errors import bad_request
from raftkafka.console.api.routes import INT32_MAX, Call, Routes
from raftkafka.console.api.schema import Range, Says, Size
from raftkafka.console.api.schemas import refusal_of
from raftkafka.console.context import Context
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.schemas.encoder import encoder_of
from raftkafka.schemas.errors import RegistryError

_SeenId = Annotated[
    int | None,
    Range(0, INT32_MAX),
    Says("a schema id in the topic's messages; its subject applies if none is named after the topic"),
]


@frozen
class TopicSchemasQuery:
    key_schema_id: _SeenId = None
    value_schema_id: _SeenId = None


@frozen
class LatestSchema:
    subject: str
    version: int
    format: Annotated[str, Says("AVRO, PROTOBUF or JSON")]
    messages: Annotated[tuple[str, ...], Says("the full names of a Protobuf schema's messages, the default first")]


@frozen
class UnknownSchema:
    problem: Annotated[str, Says("why the node cannot tell whether there is a schema, or cannot use it")]


@frozen
class TopicSchemas:
    key: Annotated[LatestSchema | UnknownSchema | None, Says("null if there is no such subject, or no registry")]
    value: Annotated[LatestSchema | UnknownSchema | None, Says("null if there is no such subject, or no registry")]


@frozen
class SchemaChoice:
    """The schema that encodes a key or value."""

    subject: Annotated[str, Size(1, 4_000)]
    version: Annotated[int | None, Range(1, INT32_MAX), Says("null is the latest")] = None
    message: Annotated[str | None, Size(1, 4_000), Says("of a Protobuf schema; null is the first")] = None


ROUTES: Final = Routes()


@ROUTES.add("GET", "/topics/{topic}/schemas", "The latest schemas of the subjects TOPIC-key and TOPIC-value")
async def get_topic_schemas(call: Call[TopicSchemasQuery, None]) -> TopicSchemas:
    """Needs DESCRIBE on the topic. Without READ on a subject, that subject has a `problem`, whether or not it exists."""
    topic = call.path["topic"]
    await call.context.broker.topic(topic)
    topic = call.context.broker.view.schedules_of(topic).get(topic) or topic  # a schedule's records go to its target
    key, value = await asyncio.gather(
        _schema_of(call.context, f"{topic}-key", call.query.key_schema_id),
        _schema_of(call.context, f"{topic}-value", call.query.value_schema_id),
    )
    return TopicSchemas(key=key, value=value)


async def _schema_of(context: Context, subject: str, seen_id: int | None) -> LatestSchema | UnknownSchema | None:
    """A refusal does not mean that the subject is absent: the caller may just lack the right to read it."""
    try:
        found = await _latest(context, subject)
        if found is None and seen_id is not None:
            # A serializer may name its subjects after the types of the records.
            users = await context.registry.call("GET", f"/schemas/ids/{seen_id}/versions?limit=1")
            found = await _latest(context, users[0]["subject"]) if users else None
            if found is None:
                return UnknownSchema(problem=f"Its messages have schema {seen_id}, whose subject is deleted")
    except ApiError as error:
        has_no_registry = error.code is ErrorCode.UNSUPPORTED_VERSION
        return None if has_no_registry else UnknownSchema(problem=str(error))
    except RegistryError as error:
        return UnknownSchema(problem=str(error))
    except LookupError, TypeError, AttributeError:
        return UnknownSchema(problem="The answer is not that of a schema registry")
    return found


async def _latest(context: Context, subject: str) -> LatestSchema | None:
    versions = f"/subjects/{quote(subject, safe='')}/versions"
    try:
        found = await context.registry.call("GET", f"{versions}/latest")
    except RegistryError as error:
        if error.code.status == 404:
            return None
        raise
    version = int(found["version"])
    form = found.get("schemaType", "AVRO")
    messages = []
    if form == "PROTOBUF":
        _, source = await context.registry.source(f"{versions}/{version}?")
        messages = await context.sandbox.run("protobuf_messages:names", source)
    return LatestSchema(subject=subject, version=version, format=form, messages=tuple(messages))


async def encoded(context: Context, part: str, text: str | None, choice: SchemaChoice) -> bytes | None:
    """The bytes of the JSON `text`, which is the `part` "key" or "value". Null stays null. Raises HttpError."""
    if text is None:
        return None
    try:
        encode = await encoder_of(context.registry, context.sandbox, choice.subject, choice.version, choice.message)
    except RegistryError as error:
        raise refusal_of(error) from error
    [result] = await encode([text.encode()])
    if isinstance(result, str) and part == "key":
        # As in `rk produce`, a string key needs no quotes.
        [quoted] = await encode([json.dumps(text).encode()])
        result = quoted if isinstance(quoted, bytes) else result
    if isinstance(result, str):
        raise bad_request(f"the {part} cannot be encoded: {result}", ErrorCode.INVALID_RECORD.name)
    return result
