"""ShareFetch (78): the records of the response follow its header, as those of Fetch do."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final

from raftkafka.model.api.share_fetch import ShareFetch, ShareFetchPartitionResponse, ShareFetchResponse
from raftkafka.model.encoding.fields import COUNT
from raftkafka.model.encoding.shape import Field, Shape, array, field_of
from raftkafka.wire.native.codec import Buffer, split_records, without_records

_SIZE: Final = Field(COUNT.name, len, field_of(int).decode)
_RESPONSE: Final = Shape(ShareFetchResponse, partitions=array(Shape(ShareFetchPartitionResponse, records=_SIZE).field))


def _encode_response(response: ShareFetchResponse) -> tuple[object, list[Buffer]]:
    return _RESPONSE.encode(response), [each.records for each in response.partitions if len(each.records)]


def _decode_response(body: object, records: memoryview) -> ShareFetchResponse:
    response = _RESPONSE.decode(body)
    sizes: list[Any] = [each.records for each in response.partitions]
    rows = zip(response.partitions, split_records(records, sizes), strict=True)
    return replace(response, partitions=tuple([replace(each, records=view) for each, view in rows]))


API: Final = replace(
    without_records(Shape(ShareFetch), _RESPONSE), encode_response=_encode_response, decode_response=_decode_response
)
