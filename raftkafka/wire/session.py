"""Both ends of a connection of the native protocol, without a socket: bytes in, values out, and back.

Sans-IO. Invariants: every length is checked against a limit before use; `receive` raises only ProtocolError;
records stay views of the input. The layout is in docs/reference/protocol.md.

A single-partition Produce with a ten-character client id has 53 to 68 bytes of overhead.
"""

from __future__ import annotations

import struct
from collections import deque
from collections.abc import Callable
from typing import Any, Final, NamedTuple

from raftkafka.model.api import Request, Response, name_of, requests
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.cbor_windows import decode_in_slices
from raftkafka.model.encoding.shape import decode_error, malformed
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.model.slices import sliced
from raftkafka.wire.native.apis import APIS, by_key
from raftkafka.wire.native.codec import Api, Buffer

PREFACE: Final = b"\xafRK1"
REQUEST_HEADER_MAX_BYTES: Final = 1 << 20
ROWS_MAX: Final = 20_000
"""Maximum topics, partitions, groups and keys in a client's request: decoded, each takes far more memory, and
hundreds of thousands of them fit into a header.
"""
_WITH_RANGES: Final = frozenset({78, 79})  # keys, because importing the classes would slow down every `rk` command
ROWS_FACTORS: Final = {68: 10} | dict.fromkeys(_WITH_RANGES, 5)
"""The APIs whose requests may have a multiple of `ROWS_MAX`. A member cannot split the list of its partitions in
ConsumerGroupHeartbeat, and ShareFetch and ShareAcknowledge also have a row for each acknowledged range.
"""
FIELDS_MAX: Final = 32
"""Maximum fields in a structure. A longer list must be an array."""
RESPONSE_HEADER_MAX_BYTES: Final = 32 << 20
CLIENT_ID_MAX_CHARS: Final = 255
ERROR_MESSAGE_MAX_CHARS: Final = 1_024

_HEAD: Final = struct.Struct(">II")
_UINT32_MAX: Final = (1 << 32) - 1
_START: Final = struct.Struct(">4sI")
_END: Final = struct.Struct(">BI")
_FIXED_MIN: Final = _START.size + _END.size
SEEN_MAX: Final = 256
SEEN_BYTES_MAX: Final = 512
"""The maximum number and size of the headers that a connection caches."""
_NO_RECORDS: Final = memoryview(b"")
_Seen = tuple[bytes, str, int, Api, Request, Callable[[Any, memoryview], Request]]
_STRANGERS: Final = (
    (b"\x00", "a Kafka client"),
    (b"\x16\x03", "a TLS client"),
    (b"AMQP", "an AMQP client"),
    (b"GET ", "an HTTP client"),
    (b"POST", "an HTTP client"),
    (b"PUT ", "an HTTP client"),
    (b"HEAD", "an HTTP client"),
    (b"PRI ", "an HTTP/2 client"),
    (b"SSH-", "an SSH client"),
)


class Incoming:
    """A received request. If it fails before any handler runs, `error` is set and `request` is None.

    `parts` estimates the cost of the response: the number of requested partitions or topics and of acknowledged
    ranges, at least 1.
    """

    __slots__ = ("api", "api_key", "client_id", "correlation_id", "error", "parts", "request", "version")
    kafka_version = -1
    names_unknown = False
    """Whether the request names a topic that this node does not know. Native requests carry ids, which are not resolved."""

    def __init__(  # noqa: PLR0917 - positional, because it is made for every request
        self,
        correlation_id: int,
        api_key: int,
        version: int,
        client_id: str,
        request: Request | None,
        error: ApiError | None,
        api: Api | None,
    ) -> None:
        self.correlation_id = correlation_id
        self.api_key = api_key
        self.version = version
        self.client_id = client_id
        self.request = request
        self.error = error
        self.api = api
        self.parts = parts_of(api_key, request)


def parts_of(api_key: int, request: Any) -> int:
    rows = getattr(request, "partitions", None) or getattr(request, "topics", None)
    if not rows:
        return 1
    return len(rows) + sum([len(each.acknowledgements) for each in rows]) if api_key in _WITH_RANGES else len(rows)


class Received(NamedTuple):
    """`consumed` bytes are processed. `needed` is the size of the next, incomplete frame, or 0 if not yet known."""

    requests: list[Incoming]
    consumed: int
    needed: int


def _check_preface(view: memoryview) -> bool:
    """False while it is incomplete."""
    start = bytes(view[: len(PREFACE)])
    if start == PREFACE:
        return True
    if PREFACE.startswith(start):
        return False
    for prefix, who in _STRANGERS:
        if start.startswith(prefix):
            raise ProtocolError(f"{who} connected to a listener of the raftkafka protocol")
    raise ProtocolError(f"the connection opened with {start.hex()}, not with the raftkafka protocol's preface")


def _head(view: memoryview, start: int, *, frame_max: int, header_max: int) -> tuple[int, int]:
    """Lengths (frame without its first field, header) of the frame at `start`, both within their limits."""
    length, header_bytes = _HEAD.unpack_from(view, start)
    if length > frame_max or header_bytes > header_max or header_bytes + 4 > length:
        raise _out_of_bounds(length, header_bytes, frame_max=frame_max, header_max=header_max)
    return length, header_bytes


def _out_of_bounds(length: int, header_bytes: int, *, frame_max: int, header_max: int) -> ProtocolError:
    if length > frame_max:
        return ProtocolError(f"a frame of {length} bytes exceeds the limit of {frame_max}")
    return ProtocolError(f"a header of {header_bytes} bytes in a frame of {length}, with a limit of {header_max}")


def _frame(header: object, records: list[Buffer]) -> list[Buffer]:
    pieces = cbor.encode_in_pieces(header)
    header_bytes = sum(map(len, pieces))
    size = 4 + header_bytes
    for buffer in records:
        size += len(buffer)
    if size > _UINT32_MAX:
        raise ValueError("a frame must be smaller than 4 GiB")
    return [_HEAD.pack(size, header_bytes) + pieces[0], *pieces[1:], *records]


class ServerSession:
    """The broker's end. Its three limits may be raised once the other side has authenticated."""

    def __init__(self, *, request_max_bytes: int, rows_max: int = ROWS_MAX) -> None:
        self.request_max_bytes = request_max_bytes
        self.header_max_bytes = REQUEST_HEADER_MAX_BYTES
        self.rows_max = rows_max
        self.bare_tokens = False
        """Only in Kafka's protocol, see `wire.kafka.session.KafkaSession`."""
        self._opened = False
        self._seen: dict[bytes, _Seen] = {}

    @property
    def opened(self) -> bool:
        """True once the preface has arrived."""
        return self._opened

    def receive(self, view: memoryview, limit: int = 1_000_000) -> Received:
        """The complete requests at the start of `view`, at most `limit`.

        Records of Produce are slices of `view`. A request before a malformed one is still returned; the next call,
        which begins with the malformed one, raises.

        Raises:
            ProtocolError: the start of `view` violates the protocol; close the connection.
        """
        consumed, needed, size = 0, 0, len(view)
        if limit == 1 and self._opened and size >= 8:
            # Fast path for nearly all small requests: exactly one frame with a known header.
            length, header_bytes = _HEAD.unpack_from(view)
            records_at = 8 + header_bytes
            consumed = 4 + length
            if records_at <= consumed <= size and length <= self.request_max_bytes and header_bytes <= SEEN_BYTES_MAX:
                repeated = self._repeated(view[8:records_at], view[records_at:consumed])
                if repeated is not None:
                    return Received([repeated], consumed, 0)
            consumed = 0
        requests: list[Incoming] = []
        if not self._opened:
            if not _check_preface(view):
                return Received(requests, 0, len(PREFACE) + 8)
            self._opened = True
            consumed = len(PREFACE)
            if limit == 1:
                # Apart from the first request, which the caller may leave unconsumed and pass again.
                return Received(requests, consumed, 0)
        while len(requests) < limit and size - consumed >= 4:
            try:
                if size - consumed < 8:
                    (length,) = struct.unpack_from(">I", view, consumed)
                    if length > self.request_max_bytes or length < 4:
                        raise ProtocolError(f"a frame of {length} bytes exceeds the limit of {self.request_max_bytes}")
                    needed = 4 + length
                    break
                length, header_bytes = _head(
                    view, consumed, frame_max=self.request_max_bytes, header_max=self.header_max_bytes
                )
                end = consumed + 4 + length
                if end > size:
                    needed = 4 + length
                    break
                records_at = consumed + 8 + header_bytes
                header, records = view[consumed + 8 : records_at], view[records_at:end]
                requests.append(self._repeated(header, records) or self._decoded(header, records))
            except ProtocolError:
                if consumed:
                    break
                raise
            consumed = end
        return Received(requests, consumed, needed)

    def _repeated(self, header: memoryview, records: memoryview) -> Incoming | None:
        """Decode a request whose header matches a cached one except for correlation id and byte count; otherwise None."""
        if not _FIXED_MIN <= len(header) <= SEEN_BYTES_MAX:
            return None
        whole = bytes(header)
        seen = self._seen.get(whole[_START.size : -_END.size])
        if seen is None:
            return None
        began, client_id, key, api, before, repeat = seen
        (start, correlation_id), (kind, count) = (
            _START.unpack_from(whole),
            _END.unpack_from(whole, len(whole) - _END.size),
        )
        if start != began or kind != 0x1A or count != len(records):
            return None
        return Incoming(correlation_id, key, api.max_version, client_id, repeat(before, records), None, api)

    def _decoded(self, header: memoryview, records: memoryview) -> Incoming:
        incoming = _request(header, records, self.rows_max)
        api, request = incoming.api, incoming.request
        if request is None or api is None or api.repeat_request is None or api.pack_request is None:
            return incoming
        packed = api.pack_request(incoming.correlation_id, incoming.client_id, request)
        # Cache only headers in our own encoding, where the variable fields have known positions.
        if packed is not None and packed[0][8:] == header and len(header) <= SEEN_BYTES_MAX:
            if len(self._seen) >= SEEN_MAX:
                self._seen.clear()
            self._seen[bytes(header[_START.size : -_END.size])] = (
                bytes(header[:4]),
                incoming.client_id,
                incoming.api_key,
                api,
                api.repeat_request(request, _NO_RECORDS),
                api.repeat_request,
            )
        return incoming

    def must_close(self, incoming: Incoming, error: ErrorCode) -> bool:
        """Native producers with acks=0 get no notice of errors."""
        return False

    def encode_response(self, incoming: Incoming, response: Response | ApiError) -> list[Buffer]:
        """The frame that answers `incoming`: its header, then the records as they are (not copied).

        An ApiError becomes an error response, which says no more than a code and one line.
        """
        api = incoming.api
        if isinstance(response, ApiError) or api is None:
            assert isinstance(response, ApiError), "an unknown API is answered by an error"
            message = response.message[:ERROR_MESSAGE_MAX_CHARS]
            return _frame([incoming.correlation_id, int(response.code), message], [])
        if api.pack_response is not None:
            packed = api.pack_response(incoming.correlation_id, response)
            if packed is not None:
                return packed
        body, records = api.encode_response(response)
        return _frame([incoming.correlation_id, body], records)


def _unpacked(header: memoryview, rows_max: int) -> Incoming | None:
    """Decode a request in the fixed width of its API, whose key is then the second byte; otherwise None."""
    api = by_key().get(header[1]) if len(header) > 1 else None
    if api is None or api.unpack_request is None or (unpacked := api.unpack_request(header)) is None:
        return None
    correlation_id, client_id, request = unpacked
    incoming = Incoming(correlation_id, header[1], api.max_version, client_id, request, None, api)
    return incoming if incoming.parts <= rows_max else None


def _request(header: memoryview, records: memoryview, rows_max: int) -> Incoming:
    if not len(records) and (incoming := _unpacked(header, rows_max)) is not None:
        return incoming
    fields = decode_in_slices(header, size_max=len(header))  # `_head` has checked its size
    if type(fields) is not list or len(fields) != 5:
        malformed("expected a request header of five fields")
    api_key, version, correlation_id, client_id, body = fields
    if type(api_key) is not int or type(version) is not int or not 0 <= api_key < 1 << 15 or not 0 <= version < 1 << 15:
        malformed("API key and version must be non-negative int16 values")
    if type(correlation_id) is not int or not 0 <= correlation_id <= _UINT32_MAX:
        malformed("the correlation id must be an unsigned int32")
    if type(client_id) is not str or len(client_id) > CLIENT_ID_MAX_CHARS:
        malformed(f"the client id must be a string of at most {CLIENT_ID_MAX_CHARS} characters")
    api = by_key().get(api_key)
    if api is None or not api.min_version <= version <= api.max_version:
        error = ApiError(ErrorCode.UNSUPPORTED_VERSION, f"version {version} of API {api_key} is not supported here")
        return Incoming(correlation_id, api_key, version, client_id, None, error, None)
    rows_max *= ROWS_FACTORS.get(api_key, 1)
    # Each row takes at least one byte, so short headers need no counting.
    if len(header) > rows_max and (rows := _rows(body)) > rows_max:
        error = ApiError(
            ErrorCode.INVALID_REQUEST,
            f"{rows} topics, partitions, groups or keys in one request, the limit is {rows_max}",
        )
        return Incoming(correlation_id, api_key, version, client_id, None, error, None)
    return Incoming(correlation_id, api_key, version, client_id, api.decode_request(body, records), None, api)


def _rows(item: object) -> int:
    """Count the elements of all arrays in a body. Structures are lists too, but short ones with mixed types."""
    if type(item) is not list:
        return 0
    is_array = len(item) > FIELDS_MAX or (len(item) > 1 and len(set(map(type, item))) == 1 and type(item[0]) is not int)
    count = len(item) if is_array else 0
    return count + sum([_rows(each) for each in sliced(item) if type(each) is list])


class Answer(NamedTuple):
    """The result of one request: a response or an error."""

    correlation_id: int
    response: Response | ApiError


class ClientSession:
    """The client's end. Responses come in the order of the requests, so the oldest open request says what is expected."""

    def __init__(self, *, response_max_bytes: int) -> None:
        self._response_max_bytes = response_max_bytes
        self._expected: deque[tuple[int, Api]] = deque()

    def encode_request(
        self, correlation_id: int, client_id: str, request: Request, *, expect_answer: bool = True
    ) -> list[Buffer]:
        """The frame of a request; records are passed through as they are. The caller sends the preface first."""
        api = APIS[type(request)]
        frame = None if api.pack_request is None else api.pack_request(correlation_id, client_id, request)
        if frame is None:
            body, records = api.encode_request(request)
            frame = _frame([int(request.api_key), api.max_version, correlation_id, client_id, body], records)
        if expect_answer:
            self._expected.append((correlation_id, api))
        return frame

    def receive(self, view: memoryview, *, stable: bool) -> tuple[list[Answer], int, int]:
        """Answers, bytes consumed, and the size of the unfinished frame after them (0 if not yet known).

        `stable` False: `view` will be overwritten, so records are copied out of it. True: records stay slices of it.

        Raises:
            ProtocolError: malformed, too large, or not the expected response.
        """
        answers: list[Answer] = []
        consumed, size = 0, len(view)
        while size - consumed >= 8:
            length, header_bytes = _HEAD.unpack_from(view, consumed)
            if (
                length > self._response_max_bytes
                or header_bytes > RESPONSE_HEADER_MAX_BYTES
                or header_bytes + 4 > length
            ):
                raise _out_of_bounds(
                    length, header_bytes, frame_max=self._response_max_bytes, header_max=RESPONSE_HEADER_MAX_BYTES
                )
            end = consumed + 4 + length
            if end > size:
                return answers, consumed, 4 + length
            records_at = consumed + 8 + header_bytes
            records = _NO_RECORDS
            if records_at < end:
                records = view[records_at:end] if stable else memoryview(bytes(view[records_at:end]))
            header = view[consumed + 8 : records_at]
            answers.append(self._unpack(header, records) or self._answer(header, records))
            consumed = end
        return answers, consumed, 0

    def _unpack(self, header: memoryview, records: memoryview) -> Answer | None:
        """Decode the expected response if it has the most common form; otherwise None."""
        if not self._expected:
            return None
        correlation_id, api = self._expected[0]
        response = None if api.unpack_response is None else api.unpack_response(header, records, correlation_id)
        if response is None:
            return None
        self._expected.popleft()
        return Answer(correlation_id, response)

    def _answer(self, header: memoryview, records: memoryview) -> Answer:
        fields = decode_in_slices(header, size_max=RESPONSE_HEADER_MAX_BYTES)
        if type(fields) is not list or not 2 <= len(fields) <= 3:
            malformed("expected a response header of two or three fields")
        if not self._expected or fields[0] != self._expected[0][0] or type(fields[0]) is not int:
            malformed("a response without a pending request")
        correlation_id, api = self._expected.popleft()
        if len(fields) == 2:
            return Answer(correlation_id, api.decode_response(fields[1], records))
        code = decode_error(fields[1])
        if code is ErrorCode.NONE or type(fields[2]) is not str or len(records):
            malformed("expected an error response")
        return Answer(correlation_id, ApiError(code, fields[2]))


def api_name(api_key: int) -> str:
    """The name of an API for logs and metrics; the set of names is bounded whatever a peer sends."""
    return name_of(requests()[api_key]) if api_key in requests() else "UNKNOWN"
