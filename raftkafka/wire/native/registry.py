"""AskRegistry and SyncSchemas. Layer 2.

Their requests may exceed the limit of a header, so the bytes of a body, and of keys and values, follow it as records do.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.model.api.registry import AskRegistry, AskRegistryResponse, SyncSchemas, SyncSchemasResponse
from raftkafka.model.shape import Shape, malformed
from raftkafka.model.slices import sliced
from raftkafka.wire.native.codec import Buffer, split_records, without_records

_ASK: Final = Shape(AskRegistry)
_SYNC: Final = Shape(SyncSchemas)
_NULL: Final = -1


def _encode_ask(request: AskRegistry) -> tuple[object, list[Buffer]]:
    return [request.method, request.target, len(request.body), request.user, request.host], [request.body]


def _decode_ask(body: object, records: memoryview) -> AskRegistry:
    match body:
        case [method, target, size, user, host] if size == len(records):
            return replace(_ASK.decode([method, target, b"", user, host]), body=bytes(records))
    malformed("expected the fields of AskRegistry, with the size of its body")


def _encode_sync(request: SyncSchemas) -> tuple[object, list[Buffer]]:
    sizes = [[len(key), _NULL if value is None else len(value)] for key, value in sliced(request.changes)]
    content = b"".join([key + (value or b"") for key, value in sliced(request.changes)])
    return [request.topic_id, request.offset, sizes], [content]


def _decode_sync(body: object, records: memoryview) -> SyncSchemas:
    match body:
        case [topic_id, offset, [*sizes]] if all(map(_is_change, sliced(sizes))):
            views = split_records(records, [max(each, 0) for change in sliced(sizes) for each in change])
            rows = zip(views[::2], views[1::2], sizes, strict=True)
            changes = [(bytes(key), None if size == _NULL else bytes(value)) for key, value, (_, size) in sliced(rows)]
            return replace(_SYNC.decode([topic_id, offset, []]), changes=tuple(changes))
    malformed("expected the fields of SyncSchemas, with the sizes of its keys and values")


def _is_change(sizes: object) -> bool:
    match sizes:
        case [int(key), int(value)]:
            return key >= 0 and value >= _NULL
    return False


ASK_REGISTRY: Final = replace(
    without_records(_ASK, Shape(AskRegistryResponse)), encode_request=_encode_ask, decode_request=_decode_ask
)
SYNC_SCHEMAS: Final = replace(
    without_records(_SYNC, Shape(SyncSchemasResponse)), encode_request=_encode_sync, decode_request=_decode_sync
)
