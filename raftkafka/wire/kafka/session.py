"""The broker's side of a Kafka connection: decodes bytes into requests and encodes responses.

Sans-IO. Invariants: every length is checked before use; `receive` raises only ProtocolError; records remain
views of the receive buffer. The session raises ProtocolError where Apache Kafka closes the connection, because the
protocol has no response for those cases.
"""

from __future__ import annotations

import re
from struct import Struct
from typing import Any, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import ApiVersions
from raftkafka.model.api.fetch import FetchResponse
from raftkafka.model.api.sasl import SaslAuthenticate, SaslAuthenticateResponse
from raftkafka.model.api.share_fetch import ShareAcknowledgeResponse, ShareFetchResponse
from raftkafka.model.encoding.kafka_types import FlexibleWriter, Writer
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.model.features import KAFKA_FEATURES, METADATA_VERSION, SUPPORTED
from raftkafka.model.ids import NodeId
from raftkafka.record.batch_cursor import BatchCursor
from raftkafka.wire.kafka import commit, fetch, list_offsets, produce, share_fetch
from raftkafka.wire.kafka.api import TopicNames, body_reader, request_reader, response_writer
from raftkafka.wire.kafka.apis import (
    API_VERSIONS,
    API_VERSIONS_HIGH,
    APIS,
    FETCH,
    LIST_OFFSETS,
    OFFSET_COMMIT,
    PRODUCE,
    SHARE_ACKNOWLEDGE,
    SHARE_FETCH,
    VERSIONS,
)
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.incoming import KafkaIncoming
from raftkafka.wire.kafka.noted_names import NotedNames
from raftkafka.wire.kafka.output import Output
from raftkafka.wire.native.codec import Buffer
from raftkafka.wire.session import ROWS_FACTORS, Incoming, Received

HEADER_FLEXIBLE_FROM: Final = 3
"""The first flexible version of the ApiVersions request. Its response header is never flexible."""
LEVEL_ZERO_FROM: Final = 4
"""The first version of ApiVersions in which a feature's lowest level may be 0. Older Java clients fail on that level."""
ELEMENTS_MAX: Final = 20_000
"""The limit on topics, partitions, groups, keys and tagged fields per request. Decoded, each takes far more memory."""
COPY_MAX_BYTES: Final = 256 << 10
"""The most that is copied in one step."""

_RESPONSE: Final = Struct(">ii")
_OF_SHARE_SESSIONS: Final = {SHARE_FETCH: share_fetch.read_fetch, SHARE_ACKNOWLEDGE: share_fetch.read_acknowledge}
_BARE: Final = object()
_SOFTWARE: Final = re.compile(r"[A-Za-z0-9](?:[A-Za-z0-9.-]*[A-Za-z0-9])?")


class KafkaSession:
    """`names` resolves the topics of every request."""

    opened = True

    def __init__(self, *, request_max_bytes: int, names: TopicNames, listener: str = "") -> None:
        self.request_max_bytes = request_max_bytes
        self.rows_max = ELEMENTS_MAX
        self.bare_tokens = False
        """True while SASL messages are exchanged without request and response headers."""
        self.names = names
        self._listener = listener

    def receive(self, view: memoryview, limit: int = 1_000_000) -> Received:
        """As `wire.session.ServerSession.receive`."""
        requests: list[Incoming] = []
        consumed, size = 0, len(view)
        needed = 0
        while len(requests) < limit and size - consumed >= 4:
            length = int.from_bytes(view[consumed : consumed + 4], "big")
            least = 0 if self.bare_tokens else 8
            if not least <= length <= self.request_max_bytes:
                if requests:
                    break
                raise ProtocolError(f"a request of {length} bytes: at least {least}, at most {self.request_max_bytes}")
            end = consumed + 4 + length
            if end > size:
                needed = 4 + length
                break
            if self.bare_tokens:
                token = SaslAuthenticate(auth_bytes=bytes(view[consumed + 4 : end]))
                return Received([KafkaIncoming(0, token.api_key, 0, "", token, _BARE)], end, 0)
            try:
                requests.append(self._request(view[consumed:end]))
            except ProtocolError:
                if requests:
                    break
                raise
            consumed = end
        return Received(requests, consumed, needed)

    def _request(self, frame: memoryview) -> KafkaIncoming:
        cursor = Cursor(frame)
        cursor.read_head(0, len(frame))
        key, version, correlation_id, client_id = (
            cursor.api_key,
            cursor.version,
            cursor.correlation_id,
            cursor.client_id,
        )
        at = cursor.at
        known = VERSIONS.get(key)
        if known is None:
            raise ProtocolError(f"a Kafka client asks for API {key}, which is not served")
        if key == API_VERSIONS:
            return self._api_versions(frame, at, version, correlation_id, client_id)
        if not known[0] <= version <= known[1]:
            raise ProtocolError(
                f"a Kafka client asks for version {version} of API {key}: {known[0]} to {known[1]} are served"
            )
        request: Request
        asked: Any = None
        names, factor = NotedNames(self.names), ROWS_FACTORS.get(key, 1)
        if key == PRODUCE:
            asked = produce.read(cursor, BatchCursor(frame), names, self.rows_max)
            request = asked.request()
            asked.release()
        elif key == FETCH:
            asked = fetch.read(cursor, names, self.rows_max)
            request = asked.request()
        elif key == OFFSET_COMMIT:
            asked = commit.read(cursor, names, self.rows_max)
            request = asked.request()
        elif key == LIST_OFFSETS:
            asked = list_offsets.read(cursor, names, self.rows_max * factor)
            request = asked.request
        elif key in _OF_SHARE_SESSIONS:
            cursor.begin_body(True, self.rows_max * factor)
            request = _OF_SHARE_SESSIONS[key](cursor, version, names)
        else:
            api = APIS[key]
            given = body_reader(frame[at:], version, version >= api.flexible, self.rows_max * factor)
            asked = request_reader(api, version)(given)
            request = api.asks(asked, names, version)
        incoming = KafkaIncoming(correlation_id, key, version, client_id, request, asked)
        incoming.names_unknown = names.missed
        return incoming

    def _api_versions(
        self, frame: memoryview, at: int, version: int, correlation_id: int, client_id: str
    ) -> KafkaIncoming:
        """In the result, `asked` is the error code of the response."""
        software = "", ""
        code = ErrorCode.NONE if 0 <= version <= API_VERSIONS_HIGH else ErrorCode.UNSUPPORTED_VERSION
        if code is ErrorCode.NONE and version >= HEADER_FLEXIBLE_FROM:
            given = body_reader(frame[at:], version, True, self.rows_max)
            software = given.string(), given.string()
            if not all(map(_SOFTWARE.fullmatch, software)):
                code, software = ErrorCode.INVALID_REQUEST, ("", "")
        request = ApiVersions(client_software_name=software[0], client_software_version=software[1])
        return KafkaIncoming(correlation_id, API_VERSIONS, version, client_id, request, code)

    def address(self, node_id: NodeId) -> tuple[str, int, str | None] | None:
        return self.names.address(node_id, self._listener)

    def must_close(self, incoming: Incoming, error: ErrorCode) -> bool:
        """Whether to close the connection, so that a producer with acks=0 refreshes its metadata."""
        return incoming.api_key == PRODUCE and error is not ErrorCode.NONE

    def encode_response(self, incoming: Incoming, response: Response | ApiError) -> list[Buffer]:
        """The frame that answers `incoming`; records are not copied."""
        assert isinstance(incoming, KafkaIncoming)
        key, version = incoming.api_key, incoming.version
        if incoming.asked is _BARE:
            # A bare token cannot carry an error, so the connection closes instead.
            token = response.auth_bytes if isinstance(response, SaslAuthenticateResponse) else b""
            refused = not isinstance(response, SaslAuthenticateResponse) or response.error_code is not ErrorCode.NONE
            return [] if refused else [len(token).to_bytes(4, "big") + token]
        body: list[Buffer]
        if key == API_VERSIONS:
            return _frame(
                incoming.correlation_id,
                b"",
                [_api_versions_response(version, incoming.asked, self.names.feature_level)],
            )
        if key == OFFSET_COMMIT:
            incoming.asked.adopt(response)
            return [commit.write(incoming.asked, Output())]
        if key == LIST_OFFSETS:
            return [list_offsets.write(incoming.asked, response, Output())]
        if key == PRODUCE:
            incoming.asked.adopt(response)
            return [produce.write(incoming.asked, Output(), self.address)]
        if key == FETCH:
            if isinstance(response, ApiError):
                response = FetchResponse(error_code=response.code, partitions=())
            incoming.asked.adopt(response)
            return fetch.write(incoming.asked, Output(), self.names, self.address)
        if key in _OF_SHARE_SESSIONS:
            body, flexible = self._of_share_session(incoming, response), True
        else:
            api = APIS[key]
            flexible = version >= api.flexible
            assert incoming.request is not None
            told = (
                api.refusal(incoming.asked, incoming.request, response)
                if isinstance(response, ApiError)
                else api.answers(incoming.asked, response, self.names, version)
            )
            out = FlexibleWriter() if flexible else Writer()
            response_writer(api, version)(out, told)
            body = [*out.pieces()]
        return _frame(incoming.correlation_id, b"\0" if flexible else b"", body)

    def _of_share_session(self, incoming: KafkaIncoming, response: Response | ApiError) -> list[Buffer]:
        if isinstance(response, ApiError):
            kind = ShareFetchResponse if incoming.api_key == SHARE_FETCH else ShareAcknowledgeResponse
            response = kind(error_code=response.code, error_message=response.message)
        if isinstance(response, ShareFetchResponse):
            return share_fetch.write_fetch(response, self.address)
        assert isinstance(response, ShareAcknowledgeResponse)
        return share_fetch.write_acknowledge(response, incoming.version, self.address)


def _frame(correlation_id: int, tags: bytes, body: list[Buffer]) -> list[Buffer]:
    size = 4 + len(tags)
    for each in body:
        size += len(each)
    head = _RESPONSE.pack(size, correlation_id) + tags
    if len(body[0]) > COPY_MAX_BYTES:
        return [head, *body]
    if len(body) == 1:
        return [head + body[0]]
    return [head + body[0], *body[1:]]


def _api_versions_response(version: int, code: ErrorCode, feature_level: int) -> bytes:
    """An unknown version is answered in the layout of version 0, with the versions of this API alone."""
    if code is ErrorCode.UNSUPPORTED_VERSION:
        out = Writer()
        out.int16(code)
        out.count(1)
        for number in (API_VERSIONS, 0, API_VERSIONS_HIGH):
            out.int16(number)
        return out.done()
    out = FlexibleWriter() if version >= HEADER_FLEXIBLE_FROM else Writer()
    out.int16(code)
    served = VERSIONS if code is ErrorCode.NONE else {}
    out.count(len(served))
    for key, (low, high) in served.items():
        out.int16(key)
        out.int16(low)
        out.int16(high)
        out.tagged({})
    if version >= 1:
        out.int32(0)
    out.tagged(_features(feature_level, version) if served and version >= HEADER_FLEXIBLE_FROM else {})
    return out.done()


def _features(level: int, version: int) -> dict[int, bytes]:
    """Tagged fields (KIP-584): the supported and the finalized levels of each feature."""

    def levels(of: dict[str, tuple[int, int]]) -> bytes:
        out = FlexibleWriter()
        out.count(len(of))
        for name, (one, other) in of.items():
            out.string(name)
            out.int16(one)
            out.int16(other)
            out.tagged({})
        return out.done()

    in_force = {METADATA_VERSION: (level, level)}
    in_force |= {name: (each.highest, each.highest) for name, each in KAFKA_FEATURES.items() if each.at(level)}
    known = {METADATA_VERSION: (SUPPORTED.lowest, SUPPORTED.highest)}
    if version >= LEVEL_ZERO_FROM:
        known |= {name: (0, each.highest) for name, each in KAFKA_FEATURES.items()}
    return {0: levels(known)} | ({1: level.to_bytes(8, "big"), 2: levels(in_force)} if level else {})
