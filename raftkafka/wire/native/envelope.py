"""Puts a request or a response into an Envelope (58), and takes it out again.

Implements `ports.envelopes.Envelopes`.
"""

from __future__ import annotations

from raftkafka.model.api import Request, Response
from raftkafka.model.api.envelope import Envelope, EnvelopeResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.cbor_windows import decode_in_slices
from raftkafka.model.encoding.shape import malformed
from raftkafka.model.errors import ApiError
from raftkafka.model.users import spellings_of, user_spelled
from raftkafka.wire.native.apis import APIS, by_key
from raftkafka.wire.native.codec import Buffer


def enclose_request(caller: RequestContext, request: Request) -> Envelope:
    return Envelope(
        principal=spellings_of(caller.principal),
        client_host=caller.client_host,
        listener=caller.listener,
        request_api_key=request.api_key,
        request_data=_joined(*APIS[type(request)].encode_request(request)),
    )


def enclosed_request(envelope: Envelope) -> tuple[RequestContext, Request]:
    api = by_key().get(envelope.request_api_key)
    if api is None or not envelope.principal:
        malformed("an envelope needs a user and a known API")
    caller = RequestContext(
        listener=envelope.listener,
        client_address=envelope.client_host,
        client_host=envelope.client_host,
        principal=user_spelled(envelope.principal),
    )
    return caller, api.decode_request(*_split(envelope.request_data))


def enclose_response(request: Request, response: Response) -> EnvelopeResponse:
    return EnvelopeResponse(response_data=_joined(*APIS[type(request)].encode_response(response)))


def enclosed_response(request: Request, envelope: EnvelopeResponse) -> Response:
    if envelope.error_code:
        raise ApiError(envelope.error_code, envelope.error_message or "")
    return APIS[type(request)].decode_response(*_split(envelope.response_data))


def _joined(body: object, records: list[Buffer]) -> bytes:
    return cbor.encode([body, b"".join(records)])


def _split(enclosed: bytes) -> tuple[object, memoryview]:
    parts = decode_in_slices(enclosed, size_max=len(enclosed))
    if type(parts) is not list or len(parts) != 2 or type(parts[1]) is not bytes:
        malformed("expected a body and its records")
    return parts[0], memoryview(parts[1])
