"""How the bodies of one API become values, and back.

A body is the fifth field of a request header, or the second of a response header; `records` are the raw bytes
after the header, which only Produce, Fetch, ShareFetch and the requests of the schema registry have.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from raftkafka.model.api import Request, Response
from raftkafka.model.encoding.shape import Shape, malformed
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced_rows

Buffer = bytes | bytearray | memoryview


@frozen
class Api:
    """The codec of one API. Its fast paths handle the most common form of a message, and return None for other forms.

    `pack_request` takes the correlation id, client id and request. `repeat_request` takes an earlier request and the
    records of a new one with the same header. `unpack_response` takes the header, records and expected correlation id.
    `unpack_request` takes the header of a request without records, and returns its correlation id and client id too.
    """

    decode_request: Callable[[object, memoryview], Request]
    encode_response: Callable[[Any], tuple[object, list[Buffer]]]
    encode_request: Callable[[Any], tuple[object, list[Buffer]]]
    decode_response: Callable[[object, memoryview], Response]
    min_version: int = 0
    max_version: int = 0
    pack_request: Callable[[int, str, Any], list[Buffer] | None] | None = None
    repeat_request: Callable[[Any, memoryview], Request] | None = None
    unpack_request: Callable[[memoryview], tuple[int, str, Request] | None] | None = None
    pack_response: Callable[[int, Any], list[Buffer] | None] | None = None
    unpack_response: Callable[[memoryview, memoryview, int], Response | None] | None = None


def without_records(request: Shape[Any], response: Shape[Any]) -> Api:
    """An API whose messages are a header and nothing else."""
    return Api(
        decode_request=_decoder(request),
        encode_response=lambda value: (response.encode(value), []),
        encode_request=lambda value: (request.encode(value), []),
        decode_response=_decoder(response),
    )


def _decoder(shape: Shape[Any]) -> Callable[[object, memoryview], Any]:
    def decode(body: object, records: memoryview) -> Any:
        if len(records):
            malformed(f"{shape.name} carries no records")
        return shape.decode(body)

    return decode


def split_records(records: memoryview, counts: list[int]) -> list[memoryview]:
    """Split the raw bytes into one view per partition. The declared counts must add up to their exact length."""
    if sum(counts) != len(records):
        malformed("byte counts do not add up to the records behind the header")
    views, start = [], 0
    for count in sliced_rows(counts):
        views.append(records[start : start + count])
        start += count
    return views
