"""A user's connections to one node: Kafka's protocol, the native protocol and HTTP.

Each caller lists its `actions` from the product's own tables, so a new API or route is covered without a change here.
`ask` builds a request from `Values` and returns an `Exchange`.
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import enum
import json
import re
import types
import typing
import uuid
from base64 import b64encode
from functools import cache, partial
from urllib.parse import urlencode

from raftkafka.client.connection.connection import Connection
from raftkafka.client.connection.login import Login
from raftkafka.console.api.document import document
from raftkafka.console.api.routes import NAME
from raftkafka.console.api.table import ROUTES
from raftkafka.model.api import requests
from raftkafka.model.encoding.fields import KAFKA_ONLY
from raftkafka.model.encoding.kafka_types import FlexibleWriter, Writer
from raftkafka.model.errors import ApiError, RaftKafkaError
from raftkafka.operations.local.layout import HOST
from raftkafka.wire.kafka.apis import APIS, VERSIONS
from raftkafka.wire.kafka.layout import Form
from raftkafka.wire.kafka.writers import writer_of
from tests.integration.rights.scene import MECHANISM, PASSWORD
from tests.integration.rights.values import Shape
from tests.support.protocol.kafka_messages import REQUESTS, built, response_class
from tests.support.rights.checked import errors_in
from tests.support.rights.needs import NODES_ONLY
from tests.support.waiting import PATIENCE_S

CLOSED = "the connection is closed"


class Exchange(typing.NamedTuple):
    """`sent` and `received` contain every name as UTF-8. `errors` holds error codes, an HTTP status or `CLOSED`."""

    request: object
    sent: bytes
    received: bytes
    errors: set


class KafkaCaller:
    """kafka-python encodes the requests. An API that it lacks is sent with empty fields."""

    actions: typing.ClassVar = {
        (REQUESTS[key].__name__.removesuffix("Request") if key in REQUESTS else f"API {key}"): key for key in VERSIONS
    }
    _SIMPLE: typing.ClassVar = {"string": str, "bool": bool, "bytes": bytes, "records": bytes, "uuid": uuid.UUID}

    def __init__(self, cluster, node_id, user):
        self._port, self._user = cluster.security.port("USERS", node_id), user
        self._streams = None

    async def ask(self, action, values, rng):
        if self._streams is None:
            await self._log_in()
        key = self.actions[action]
        low, high = VERSIONS[key]
        if action == "JoinGroup":
            low = 1  # in version 0, a rebalance would wait as long as a session lasts
        if key in REQUESTS:
            cls = REQUESTS[key]
            version = rng.randint(max(low, cls.min_version), min(high, cls.max_version))
            exchange = await self._exchange(built(cls, version, **values.of(self._structure(cls, version))))
        else:
            exchange = await self._empty(key, low)
        if CLOSED in exchange.errors or action.startswith("Sasl"):
            await self.close()
        return exchange

    async def _log_in(self):
        self._streams = await asyncio.open_connection(HOST, self._port)
        await self._exchange(built(REQUESTS[17], 1, mechanism=MECHANISM))
        exchange = Login(mechanism=MECHANISM, user=self._user, password=PASSWORD).exchange()
        answer = None
        for _ in range(2):
            step = await self._exchange(built(REQUESTS[36], 1, auth_bytes=exchange.send(answer)))
            assert not step.errors, step
            answer = response_class(REQUESTS[36]).decode(step.received, version=1, header=True).auth_bytes

    @classmethod
    @cache
    def _structure(cls, of, version):
        fields = {name: each for name, each in of._struct.fields.items() if each.for_version_q(version)}
        return Shape(dict, fields={name: cls._shape(each, version) for name, each in fields.items()})

    @classmethod
    def _shape(cls, field, version):
        if field.has_data_class():
            one = cls._structure(field.data_class, version)
        else:
            one = Shape(cls._SIMPLE.get(field._type_str.removeprefix("[]"), int))
        shape = Shape(tuple, element=one) if field.is_array() else one
        return shape._replace(nullable=field.nullable_for_version_q(version))

    async def _exchange(self, request):
        request.with_header(correlation_id=1, client_id="rights")
        sent = bytes(request.encode(header=True))
        if (received := await self._frame(sent)) is None:
            return Exchange(request, sent, b"", {CLOSED})
        response = response_class(type(request)).decode(received, version=request.version, header=True)
        return Exchange(request, sent, received, {int(each) for each in re.findall(r"(?<!config_)error_code=(-?[1-9]\d*)", repr(response))})  # fmt: skip

    async def _empty(self, key, version):
        flexible = APIS[key].is_flexible(version)
        out = (FlexibleWriter if flexible else Writer)()
        writer_of(APIS[key].request, Form(version=version, flexible=flexible))(out, {})
        sent = key.to_bytes(2) + version.to_bytes(2) + bytes(6) + bytes(flexible) + out.done()
        received = await self._frame(sent)
        return Exchange(f"API {key}", sent, received or b"", {CLOSED} if received is None else set())

    async def _frame(self, sent):
        reader, writer = self._streams
        writer.write(len(sent).to_bytes(4) + sent)
        with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
            async with asyncio.timeout(PATIENCE_S):
                return await reader.readexactly(int.from_bytes(await reader.readexactly(4)))
        return None

    async def close(self):
        if self._streams is not None:
            self._streams[1].transport.abort()
        self._streams = None


@cache
def _native_shape(hint):
    origin, arguments = typing.get_origin(hint), typing.get_args(hint)
    if origin is typing.Annotated:
        return _native_shape(arguments[0])
    if origin in (types.UnionType, typing.Union):
        return _native_shape(arguments[0])._replace(nullable=type(None) in arguments)
    if origin is tuple and arguments[-1] is Ellipsis:
        return Shape(tuple, element=_native_shape(arguments[0]))
    if origin is tuple:  # the name and value of a config
        return Shape(lambda name, value: (name, value), fields={"name": Shape(str), "value": Shape(str)})
    if isinstance(hint, typing.NewType):
        return _native_shape(hint.__supertype__)
    if dataclasses.is_dataclass(hint):
        hints = typing.get_type_hints(hint, include_extras=True)
        sent = [each.name for each in dataclasses.fields(hint) if KAFKA_ONLY not in typing.get_args(hints[each.name])]
        return Shape(hint, fields={name: _native_shape(hints[name]) for name in sent})
    return Shape(partial(min, hint) if isinstance(hint, enum.EnumType) else hint)


def _flat(value):
    if dataclasses.is_dataclass(value):
        value = [getattr(value, each.name) for each in dataclasses.fields(value)]
    if isinstance(value, tuple | list):
        return b" ".join(map(_flat, value))
    return bytes(value) if isinstance(value, bytes | bytearray | memoryview) else str(value).encode()


class NativeCaller:
    actions: typing.ClassVar = {each.__name__: each for each in requests().values()}

    def __init__(self, cluster, node_id, user):
        self._port = cluster.security.port("USERS", node_id)
        self._login = Login(mechanism=MECHANISM, user=user, password=PASSWORD)
        self._link = None

    async def ask(self, action, values, rng):
        if self._link is None or self._link.closed:
            self._link = await Connection.open(HOST, self._port, client_id="rights", login=self._login)
        request = values.of(_native_shape(self.actions[action]))
        try:
            response = await self._link.request(request, timeout_s=PATIENCE_S)
            exchange = Exchange(request, _flat(request), _flat(response), errors_in(response))
        except ApiError as error:
            exchange = Exchange(request, _flat(request), str(error).encode(), {int(error.code)})
        except RaftKafkaError:
            exchange = Exchange(request, _flat(request), b"", {CLOSED})
        if action.startswith("Sasl") or action in NODES_ONLY:
            await self.close()
        return exchange

    async def close(self):
        if self._link is not None:
            self._link.abort()
        self._link = None


_OPENAPI = document(ROUTES)
_JSON_TYPES = {"string": str, "integer": int, "number": float, "boolean": bool, "object": dict, "array": tuple}


def _json_shape(schema):
    if "$ref" in schema:
        return _json_shape(_OPENAPI["components"]["schemas"][schema["$ref"].rpartition("/")[2]])
    if choices := schema.get("anyOf", schema.get("oneOf")):
        return _json_shape(choices[0])._replace(nullable=True)
    if "properties" in schema:
        return Shape(dict, fields={name: _json_shape(each) for name, each in schema["properties"].items()})
    if "items" in schema:
        return Shape(tuple, element=_json_shape(schema["items"]))
    if "enum" in schema:
        return Shape(lambda: schema["enum"][0])
    kind = schema.get("type", "string")
    return Shape(_JSON_TYPES[kind if isinstance(kind, str) else kind[0]])


class HttpCaller:
    actions: typing.ClassVar = {
        f"{method.upper()} {path}": operation
        for path, operations in _OPENAPI["paths"].items()
        for method, operation in operations.items()
    }
    STREAM_S = 0.05
    """How long an event stream is read after its head."""

    def __init__(self, cluster, node_id, user):
        self._port = cluster.place(node_id).ports.http
        self._login = b64encode(f"{user}:{PASSWORD}".encode()).decode()

    async def ask(self, action, values, rng):
        operation = self.actions[action]
        method, path = action.split()
        query = {}
        for each in operation.get("parameters", ()):
            if each["in"] == "path":
                path = path.replace(f"{{{each['name']}}}", str(values.of(_json_shape(each["schema"]), each["name"])))
            elif each["name"] == NAME and "{" in action:
                continue  # The path has the name, and a second one would make the request invalid.
            elif each["in"] == "query" and (each.get("required") or rng.random() < 0.5):
                value = values.of(_json_shape(each["schema"]), each["name"])
                if value is not None:
                    query[each["name"]] = value if isinstance(value, str) else json.dumps(value).strip("[]")
        body = ""
        if "requestBody" in operation:
            body = json.dumps(values.of(_json_shape(operation["requestBody"]["content"]["application/json"]["schema"])))
        async with self.opened(method, f"{path}?{urlencode(query)}", body, host=self.host_of(action)) as (
            request,
            reader,
        ):
            async with asyncio.timeout(PATIENCE_S):
                received = await reader.readuntil(b"\r\n\r\n")
                received += await (self.so_far(reader) if b"text/event-stream" in received else reader.read())
        status = int(received.split()[1])
        return Exchange(request, request.encode(), received, {status} if status >= 300 else set())

    @classmethod
    def host_of(cls, action):
        """Each route is called from an address of its own, by which the audit log tells them apart."""
        return f"127.0.1.{[*cls.actions].index(action) + 1}"

    @contextlib.asynccontextmanager
    async def opened(self, method, target, body="", *, host=HOST):
        """Send a request. Yields it in short form, and the reader of the response."""
        reader, writer = await asyncio.open_connection(HOST, self._port, limit=1 << 24, local_addr=(host, 0))
        head = [f"{method} /api/v1{target} HTTP/1.1", f"Host: {HOST}:{self._port}", "Connection: close"]
        head += [
            f"Authorization: Basic {self._login}",
            "Content-Type: application/json",
            f"Content-Length: {len(body)}",
        ]
        writer.write("\r\n".join([*head, "", body]).encode())
        try:
            yield f"{method} {target} {body}", reader
        finally:
            writer.transport.abort()

    async def so_far(self, reader):
        received = b""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self.STREAM_S):
                while piece := await reader.read(1 << 16):
                    received += piece
        return received

    async def close(self):
        """Each request has its own connection."""


CALLERS = {"kafka": KafkaCaller, "native": NativeCaller, "http": HttpCaller}
ACTIONS = [(protocol, action) for protocol, caller in CALLERS.items() for action in caller.actions]
