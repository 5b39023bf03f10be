"""Avro records as JSON, and back.

Apache Avro's library reads and writes the values. The walk through the schema is here and in `avro_writer`, because the
library's own ignores the size of the result, fails for a date out of range, and rounds decimals without notice.
Unions are unwrapped, unless `avro_unions` has to name the branch.
Bytes are strings of the code points 0 to 255, as in Avro's JSON encoding.

A record of the schema "bytes" has no length prefix, as in Confluent's serializers. Release 0.4.0 wrote one, and such a
record is shown without it, and with a doubt.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from io import BytesIO
from json.encoder import encode_basestring
from typing import Any, Final

from avro.io import BinaryDecoder

from raftkafka.schemas.formats import avro_logical
from raftkafka.schemas.formats.avro_types import Types
from raftkafka.schemas.formats.avro_unions import Union
from raftkafka.schemas.formats.avro_writer import Writer, written
from raftkafka.schemas.formats.records import Allowance, Reading, shown_float

_LENGTH_BYTES_MAX: Final = 5
_LENGTH_DOUBT: Final = (
    'A record of the schema "bytes" begins with its own length, which is not shown. '
    "Confluent's deserializers take that length for a part of the value"
)


class Codec:
    """Translates the records of one Avro schema. A node is a type as `Types` gives it: a name, a union or a dictionary."""

    def __init__(self, schema: Any, _message: None) -> None:
        types = Types()
        self._named = types.named
        self._root = types.read(schema.resolved())
        self._is_bytes = isinstance(self._root, dict) and self._root["type"] == "bytes"
        """Confluent's serializers write such a record without Avro's length."""
        self._unions: dict[int, Union] = {}
        """By the id of the node."""

    def reading(self, body: bytes) -> Reading:
        """The JSON of a record, with a doubt if it has a length that may be a part of its value. Raises like `read`."""
        text = self.read(body)
        is_doubtful = self._is_bytes and text != _shown(self._root, body)
        return Reading(format="avro", text=text, doubt=_LENGTH_DOUBT if is_doubtful else None)

    def read(self, body: bytes) -> str:
        """The JSON of a record, which must use up all of its bytes."""
        if self._is_bytes:
            return _shown(self._root, _without_length(body))
        stream = BytesIO(body)
        try:
            text = self._read(self._root, BinaryDecoder(stream), Allowance(len(body)))
        except Exception as error:
            if stream.tell() == len(body) and not isinstance(error, ValueError | RecursionError):
                raise ValueError("they end too early") from None
            raise
        left = len(body) - stream.tell()
        if left:
            raise ValueError(f"{left} bytes are left after the value")
        return text

    def write(self, value: Any) -> bytes:
        """Encode a JSON value. Raises ValueError, which names the place in it."""
        body = Writer(self._named).write(value, self._root)
        return _without_length(body) if self._is_bytes else body

    def _read(self, node: Any, source: BinaryDecoder, allowance: Allowance) -> str:
        """Read one value of the type `node`, and return its JSON."""
        union = None
        branch = 0
        if isinstance(node, list):
            union = self._union(node)
            branch = source.read_long()
            node = _chosen(node, branch)
        node = self._named[node] if isinstance(node, str) else node
        # A comprehension or a method would take a frame of its own, and so halve the depth that can be read.
        items = []
        match node["type"]:
            case "record" | "error":
                for field in node["fields"]:
                    allowance.spend(16 + len(field["name"]))
                    items.append(f'"{field["name"]}":{self._read(field["type"], source, allowance)}')
                text = f"{{{','.join(items)}}}"
            case "array":
                for _ in _entries(source, allowance):
                    items.append(self._read(node["items"], source, allowance))  # noqa: PERF401
                text = f"[{','.join(items)}]"
            case "map":
                for _ in _entries(source, allowance):
                    key = encode_basestring(source.read_utf8())
                    items.append(f"{key}:{self._read(node['values'], source, allowance)}")
                text = f"{{{','.join(items)}}}"
            case _:
                text = _read_leaf(node, source, allowance)
        if union is None:
            return text
        shown = union.shown(branch, text)
        allowance.spend(len(shown) - len(text))
        return shown

    def _union(self, node: list[Any]) -> Union:
        if id(node) not in self._unions:
            self._unions[id(node)] = Union(node, self._named)
        return self._unions[id(node)]


def _read_leaf(node: Any, source: BinaryDecoder, allowance: Allowance) -> str:
    """Read one value of a type that contains no other, and return its JSON."""
    kind = node["type"]
    match kind:
        case "string":
            return encode_basestring(source.read_utf8())
        case "int" | "long":
            return _shown(node, source.read_long())
        case "null":
            return "null"
        case "float" | "double":
            number = source.read_float() if kind == "float" else source.read_double()
            return json.dumps(shown_float(number, is_single=kind == "float"))
        case "boolean":
            return str(_chosen(["false", "true"], source.read(1)[0]))
        case "enum":
            symbol = _chosen(node["symbols"], source.read_long())
            allowance.spend(len(symbol))
            return f'"{symbol}"'
        case "fixed":
            return _shown(node, source.read(node["size"]))
        case _:
            return _shown(node, source.read_bytes())


def _without_length(body: bytes) -> bytes:
    """The bytes after Avro's length, or all of them if they do not begin with the length of the rest."""
    for size in range(1, min(len(body), _LENGTH_BYTES_MAX) + 1):
        if body[:size] == written("long", len(body) - size):
            return body[size:]
    return body


def _entries(source: BinaryDecoder, allowance: Allowance) -> Iterator[int]:
    """Yield once for each entry of an array or a map, which the caller then reads. The entries come in counted blocks."""
    while count := source.read_long():
        if count < 0:
            source.read_long()  # the size of the block
        allowance.spend(16 * abs(count))
        yield from range(abs(count))


def _shown(node: Any, value: Any) -> str:
    """The JSON of an integer or of bytes, by their logical type if they have one."""
    if "logicalType" in node:
        name = avro_logical.logical_type(node)
        text = None if name is None else avro_logical.shown(name, node, value)
        if text is not None:
            return text
    if isinstance(value, int):
        return str(value)
    return json.dumps(value.decode("latin-1"))


def _chosen(choices: list[Any], index: int) -> Any:
    if not 0 <= index < len(choices):
        raise ValueError(f"{index} selects none of the {len(choices)} choices of a union, enum or boolean")
    return choices[index]
