"""AskRegistry and SyncSchemas.

Their requests may exceed the limit of a header, so the bytes of a body, and of keys and values, follow it as records do.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse, SyncSchemas, SyncSchemasResponse
from raftkafka.model.encoding.fields import Int32, Int64
from raftkafka.model.encoding.shape import Shape, malformed
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced
from raftkafka.wire.native.codec import Buffer, split_records, without_records


@frozen
class _SyncHeader:
    topic_id: TopicId
    offset: Int64
    changes: tuple[tuple[Int32, Int32], ...]


_ASK: Final = Shape(AskRegistry)
_SIZES: Final = Shape(_SyncHeader)
_NULL: Final = -1


def _encode_ask(request: AskRegistry) -> tuple[object, list[Buffer]]:
    return [request.method, request.target, len(request.body), request.user, request.host], [request.body]


def _decode_ask(body: object, records: memoryview) -> AskRegistry:
    if not isinstance(body, list) or len(body) != 5 or body[2] != len(records):
        malformed("expected the fields of AskRegistry, with the size of its body")
    return replace(_ASK.decode([*body[:2], b"", *body[3:]]), body=bytes(records))


def _encode_sync(request: SyncSchemas) -> tuple[object, list[Buffer]]:
    sizes = [[len(key), _NULL if value is None else len(value)] for key, value in sliced(request.changes)]
    content = b"".join([key + (value or b"") for key, value in sliced(request.changes)])
    return [request.topic_id, request.offset, sizes], [content]


def _decode_sync(body: object, records: memoryview) -> SyncSchemas:
    sent = _SIZES.decode(body)
    views = split_records(records, [max(each, 0) for change in sliced(sent.changes) for each in change])
    rows = zip(views[::2], views[1::2], sent.changes, strict=True)
    changes = [(bytes(key), None if size == _NULL else bytes(value)) for key, value, (_, size) in sliced(rows)]
    return SyncSchemas(topic_id=sent.topic_id, offset=sent.offset, changes=tuple(changes))


ASK_REGISTRY: Final = replace(
    without_records(_ASK, Shape(AskRegistryResponse)), encode_request=_encode_ask, decode_request=_decode_ask
)
SYNC_SCHEMAS: Final = replace(
    without_records(_SIZES, Shape(SyncSchemasResponse)), encode_request=_encode_sync, decode_request=_decode_sync
)
