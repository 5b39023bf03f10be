"""Avro records as JSON, and back. Layer 4.

Apache Avro's library reads and writes the values. The walk through the schema is here, because the library's own
ignores the size of the result, fails for a date out of range, and rounds decimals without notice.
Unions are unwrapped: a record that an earlier branch might accept has its name in the field `@type`.
Bytes are strings of the code points 0 to 255, as in Avro's JSON encoding.
"""

from __future__ import annotations

import json
import math
from array import array
from collections.abc import Iterator
from contextlib import suppress
from decimal import Decimal
from io import BytesIO
from json.encoder import encode_basestring
from typing import Any, Final

from avro.io import BinaryDecoder, BinaryEncoder

from raftkafka.schemas.formats import avro_logical
from raftkafka.schemas.formats.avro_types import Types
from raftkafka.schemas.formats.records import Allowance, shown_float

_BITS: Final = {"int": 31, "long": 63}
_DEFAULT: Final = "the default of "
"""Begins the path of a value that comes from the schema, and not from the caller."""


class Codec:
    """Translates the records of one Avro schema. A node is a type as `Types` gives it: a name, a union or a dictionary."""

    def __init__(self, schema: Any, _message: None) -> None:
        types = Types()
        self._named = types.named
        self._root = types.read(schema.resolved())

    def read(self, body: bytes) -> str:
        """The JSON of a record, which must use up all of its bytes."""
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

    def _read(self, node: Any, source: BinaryDecoder, allowance: Allowance) -> str:
        """Read one value of the type `node`, and return its JSON."""
        items = []
        if isinstance(node, list):
            branches = node
            index = source.read_long()
            node = _chosen(branches, index)
            if self._is_ambiguous(node, branches[:index]):
                items.append(f'"@type":"{node}"')
        node = self._named[node] if isinstance(node, str) else node
        value: Any
        kind = node["type"]
        match kind:
            case "string":
                return encode_basestring(source.read_utf8())
            case "int" | "long":
                value = source.read_long()
            case "null":
                return "null"
            case "record" | "error":
                for field in node["fields"]:
                    allowance.spend(16 + len(field["name"]))
                    items.append(f'"{field["name"]}":{self._read(field["type"], source, allowance)}')
                return f"{{{','.join(items)}}}"
            case "float" | "double":
                number = source.read_float() if kind == "float" else source.read_double()
                return json.dumps(shown_float(number, is_single=kind == "float"))
            case "boolean":
                return str(_chosen(["false", "true"], source.read(1)[0]))
            case "enum":
                symbol = _chosen(node["symbols"], source.read_long())
                allowance.spend(len(symbol))
                return f'"{symbol}"'
            case "array":
                # A comprehension would take a frame of its own, and so halve the depth that can be read.
                for _ in _entries(source, allowance):
                    items.append(self._read(node["items"], source, allowance))  # noqa: PERF401
                return f"[{','.join(items)}]"
            case "map":
                for _ in _entries(source, allowance):
                    key = encode_basestring(source.read_utf8())
                    items.append(f"{key}:{self._read(node['values'], source, allowance)}")
                return f"{{{','.join(items)}}}"
            case "fixed":
                value = source.read(node["size"])
            case _:
                value = source.read_bytes()
        return _shown(node, value)

    def _is_ambiguous(self, branch: Any, earlier: list[Any]) -> bool:
        """Whether the branch is a record whose fields would fit an earlier record too."""
        others = [self._named[each].get("fields") for each in earlier if isinstance(each, str)]
        if not others or not isinstance(branch, str) or "fields" not in self._named[branch]:
            return False
        own = {each["name"] for each in self._named[branch]["fields"]}
        return any(
            own == {each["name"] for each in fields if each["name"] in own or "default" not in each}
            for fields in others
            if fields is not None
        )

    def write(self, value: Any, node: Any = None, path: str = "$") -> bytes:
        """Encode a JSON value as the type `node`, by default the whole schema. Raises ValueError, which names the `path`.

        A default is in Avro's JSON encoding, which has no logical types.
        """
        node = self._root if node is None else node
        if isinstance(node, list):
            return self._union(value, node, path)
        node = self._named[node] if isinstance(node, str) else node
        kind = node["type"]
        if kind in ("record", "error") and isinstance(value, dict):
            unknown = value.keys() - {field["name"] for field in node["fields"]}
            if unknown:
                raise ValueError(f"{path}.{min(unknown)}: the schema has no such field")
            parts = []
            for field in node["fields"]:
                name = field["name"]
                if name not in value and "default" not in field:
                    raise ValueError(f"{path}.{name}: the field is missing and has no default")
                where = f"{path}.{name}"
                if name not in value:
                    where = _DEFAULT + where
                parts.append(self.write(value.get(name, field.get("default")), field["type"], where))
            return b"".join(parts)
        if kind == "array" and isinstance(value, list):
            parts = [self.write(each, node["items"], f"{path}[{at}]") for at, each in enumerate(value)]
        elif kind == "map" and isinstance(value, dict):
            parts = [
                self.write(key, {"type": "string"}, path) + self.write(each, node["values"], f"{path}.{key}")
                for key, each in value.items()
            ]
        else:
            try:
                name = avro_logical.logical_type(node)
                if name is not None and not path.startswith(_DEFAULT):
                    value = avro_logical.stored(name, node, value)
                return _scalar(node, value)
            except ValueError as error:
                raise ValueError(f"{path}: {error}") from None
        # All entries form one block, and an empty block ends the array or map.
        if not parts:
            return b"\0"
        return _written("long", len(parts)) + b"".join(parts) + b"\0"

    def _union(self, value: Any, branches: list[Any], path: str) -> bytes:
        """Encode a value as the first branch of a union that accepts it."""
        names = [each if isinstance(each, str) else each["type"] for each in branches]
        # A whole number prefers the integer types, and a string prefers the type that keeps it as it is.
        order = sorted(range(len(names)), key=lambda at: names[at] in ("float", "double", "bytes"))
        attempts = [(at, value) for at in order if (names[at] == "null") == (value is None)]
        if isinstance(value, dict) and len(value) == 1:  # Avro's JSON encoding names the branch
            [(label, inner)] = value.items()
            attempts += [(at, inner) for at in order if label in (names[at], names[at].rpartition(".")[2])]
        if isinstance(value, dict) and value.get("@type") in names:
            attempts = [(names.index(value["@type"]), {key: value[key] for key in value if key != "@type"})]
        reasons = []
        for at, each in attempts:
            try:
                return _written("long", at) + self.write(each, branches[at], path)
            except ValueError as error:
                is_named = each is not value
                failed_path = str(error).partition(": ")[0]
                reasons.append((is_named, len(failed_path), str(error)))
        # The branch that was named, or that got furthest into the value, is probably the intended one.
        is_named, depth, reason = max(reasons, default=(False, 0, ""))
        is_telling = is_named or len(reasons) == 1 or depth > len(path)
        raise ValueError(reason if is_telling else f"{path}: expected {' or '.join(names)}")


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
    if node["type"] in _BITS:
        return str(value)
    return json.dumps(value.decode("latin-1"))


def _scalar(node: Any, value: Any) -> bytes:
    """Encode a value of a type that contains no other. Raises ValueError if it does not fit."""
    kind = node["type"]
    match kind, value:
        case "null", None:
            return b""
        case ("boolean", bool()) | ("string", str()):
            return _written("utf8" if kind == "string" else kind, value)
        case "int" | "long", int() if not isinstance(value, bool):
            if not -(1 << _BITS[kind]) <= value < 1 << _BITS[kind]:
                raise ValueError(f"{value} is out of range for {kind}")
            return _written("long", value)
        case ("float" | "double", "NaN" | "Infinity" | "-Infinity"):
            return _written(kind, float(value))
        case "float" | "double", int() | float() | Decimal() if not isinstance(value, bool):
            typecode = "f" if kind == "float" else "d"
            [rounded] = array(typecode, [float(Decimal(value))])
            if math.isinf(rounded):
                raise ValueError(f"{value} is out of range for {kind}")
            return _written(kind, rounded)
        case "enum", _:
            if value not in node["symbols"]:
                raise ValueError(f"expected one of {', '.join(node['symbols'])}")
            return _written("long", node["symbols"].index(value))
        case "bytes" | "fixed", str() if len(value) == node.get("size", len(value)):
            with suppress(UnicodeEncodeError):
                return _written("bytes", value.encode("latin-1")) if kind == "bytes" else value.encode("latin-1")
    size = f" as a string of {node.get('size', 'the')} code points 0 to 255" if kind in ("bytes", "fixed") else ""
    raise ValueError(f"expected {kind}{size}")


def _written(kind: str, value: object) -> bytes:
    stream = BytesIO()
    getattr(BinaryEncoder(stream), f"write_{kind}")(value)
    return stream.getvalue()


def _chosen(choices: list[Any], index: int) -> Any:
    if not 0 <= index < len(choices):
        raise ValueError(f"{index} selects none of the {len(choices)} choices of a union, enum or boolean")
    return choices[index]
