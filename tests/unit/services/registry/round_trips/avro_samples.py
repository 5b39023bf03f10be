"""Avro schemas and records, generated from the specification. fastavro reads them, with each union's branch visible."""

from __future__ import annotations

import json
import math
import struct
from io import BytesIO
from itertools import count
from random import Random

import fastavro

from tests.unit.services.registry.round_trips.trip import TEXTS, Sample, integer

PRIMITIVES = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
LOGICAL = {
    "int": ("date", "time-millis", "unheard-of"),
    "long": (
        "time-micros",
        *[f"{kind}timestamp-{unit}" for kind in ("", "local-") for unit in ("millis", "micros", "nanos")],
    ),
    "string": ("uuid", "date"),
    "bytes": ("decimal", "decimal", "decimal", "big-decimal"),
}
"""Some do not fit their type, and must be ignored."""
FIELDS = ("a", "b", "int", "string", "R1", "type", "null")
"""Few, so that records resemble each other and a value that names its branch."""
FLOATS = (0.0, -0.0, 1.0, 0.1, 16777217.0, 2.0**53, 1e22, 1e-45, 3.4028234e38, math.nan, math.inf, -math.inf)
DOUBLES = (*FLOATS, 5e-324, 1.7976931348623157e308, 1234567.891, 1 / 3)
DEPTH_MAX = 3


def sample(rng: Random, records: int) -> Sample:
    types = _Types(rng)
    root = types.union(0) if rng.random() < 0.3 else types.record(0)
    reader = fastavro.parse_schema(_Revealed().of(root))

    def read(body: bytes) -> object:
        stream = BytesIO(body)
        value = fastavro.schemaless_reader(stream, reader, return_record_name=True)
        return _comparable(value), stream.read()

    return Sample("AVRO", json.dumps(root), [types.value(root, 0) for _ in range(records)], read)


class _Types:
    """Generates the types of one schema, and values of them in the binary encoding."""

    def __init__(self, rng: Random) -> None:
        self._rng = rng
        self._named: dict[str, dict] = {}

    def _define(self, kind: str, **more: object) -> dict:
        """Types of different namespaces share their short names."""
        while True:
            short = self._rng.choice(("R1", "a", "map", "array", f"R{len(self._named)}"))
            name = f"{self._rng.choice(('x', 'x.y', 'z'))}.{short}"
            if name not in self._named:
                return self._named.setdefault(name, {"type": kind, "name": name, **more})

    def record(self, depth: int) -> dict:
        rng = self._rng
        node = self._define("record", fields=[])
        for name in rng.sample(FIELDS[: rng.choice((2, len(FIELDS)))], rng.choice((0, 1, 1, 2, 2)) if depth else 2):
            field = {"name": name, "type": self.union(depth + 1) if rng.random() < 0.5 else self._single(depth + 1)}
            first = field["type"][0] if isinstance(field["type"], list) else field["type"]
            if first in ("null", "int", "string") and rng.random() < 0.5:
                field["default"] = {"null": None, "int": 1, "string": "a"}[first]
            node["fields"].append(field)
        return node

    def union(self, depth: int) -> list:
        """It has each unnamed type at most once. A reference comes with null, so that a recursion can end."""
        rng = self._rng
        known = list(self._named)
        branches = {}
        if known and rng.random() < 0.2:
            name = rng.choice(known)
            branches = {"null": "null", name: name}
        for _ in range(rng.randint(1, 5)):
            node = self._single(depth, without=branches)
            branches[node if isinstance(node, str) else node.get("name", node["type"])] = node
        return list(branches.values())

    def _single(self, depth: int, without=()) -> object:
        rng = self._rng
        nested = ("record", "record", "record", "array", "map", "map") if depth < DEPTH_MAX else ()
        kind = rng.choice([each for each in (*PRIMITIVES, "enum", "fixed", *nested) if each not in without])
        if kind == "record":
            return self.record(depth)
        if kind in ("array", "map"):
            inner = self.union(depth + 1) if rng.random() < 0.4 else self._single(depth + 1)
            return {"type": kind, "items" if kind == "array" else "values": inner}
        if kind == "enum":
            return self._define("enum", symbols=rng.sample(("ONE", "NaN", "a", "null", "Infinity"), 2))
        if kind == "fixed":
            name, size = rng.choice(((None, 0), (None, 1), (None, 3), ("uuid", 16), ("duration", 12), ("decimal", 8)))
            return self._define("fixed", size=size, **self._annotation(name, digits_max=18))
        if kind in LOGICAL and rng.random() < 0.5:
            return {"type": kind, **self._annotation(rng.choice(LOGICAL[kind]), digits_max=60)}
        return {"type": kind} if rng.random() < 0.1 else kind

    def _annotation(self, name: str | None, digits_max: int) -> dict:
        if name != "decimal":
            return {"logicalType": name} if name else {}
        precision = self._rng.randint(1, digits_max)
        scale = self._rng.choice(({}, {"scale": min(2, precision)}, {"scale": self._rng.randint(0, precision)}))
        if self._rng.random() < 0.1:
            scale = {"scale": precision + 1}  # invalid in Avro, but SQL has such columns
        return {"logicalType": name, "precision": precision, **scale}

    def value(self, node: object, depth: int) -> bytes:
        rng = self._rng
        if isinstance(node, list):
            index = node.index("null") if depth > 6 and "null" in node else rng.randrange(len(node))
            return _long(index) + self.value(node[index], depth + 1)
        if isinstance(node, str):
            node = self._named.get(node, {"type": node})
        match node["type"]:
            case "record":
                return b"".join(self.value(each["type"], depth + 1) for each in node["fields"])
            case "array":
                return self._blocks([self.value(node["items"], depth + 1) for _ in range(rng.randint(0, 2))])
            case "map":
                keys = (*FIELDS, *self._named, "map", "array", "@type", "", rng.choice(TEXTS))
                chosen = dict.fromkeys(rng.choices(keys, k=rng.randint(0, 2)))
                return self._blocks([_sized(each.encode()) + self.value(node["values"], depth + 1) for each in chosen])
        return self._scalar(node)

    def _blocks(self, entries: list[bytes]) -> bytes:
        if self._rng.random() < 0.2:
            return b"".join(_long(-1) + _sized(each) for each in entries) + b"\0"
        return (_long(len(entries)) if entries else b"") + b"".join(entries) + b"\0"

    def _scalar(self, node: dict) -> bytes:
        rng = self._rng
        kind = node["type"]
        if node.get("logicalType") == "decimal":
            is_too_long = kind == "bytes" and rng.random() < 0.05
            most = 10 ** (node["precision"] + is_too_long) - 1
            unscaled = integer(rng, -most, most)
            content = unscaled.to_bytes(node.get("size", unscaled.bit_length() // 8 + rng.randint(1, 2)), signed=True)
            return content if kind == "fixed" else _sized(content)
        match kind:
            case "boolean" | "enum":
                return bytes([rng.randint(0, 1)]) if kind == "boolean" else _long(rng.randint(0, 1))
            case "int" | "long":
                bits = 31 if kind == "int" else 63
                return _long(integer(rng, -(2**bits), 2**bits - 1))
            case "float":
                return struct.pack("<f", rng.choice((*FLOATS, rng.uniform(-1e6, 1e6))))
            case "double":
                return struct.pack("<d", rng.choice((*DOUBLES, rng.uniform(-1e6, 1e6))))
            case "fixed":
                return rng.choice((b"ONE" * 6, rng.randbytes(16)))[: node["size"]]
            case "string" if node.get("logicalType") == "uuid" and rng.random() < 0.9:
                return _sized(TEXTS[-1].encode())
            case "string" | "bytes":
                return _sized(rng.choice(TEXTS).encode())
        return b""


class _Revealed:
    """Derives a schema with the same binary encoding in which each branch is a record, and no logical type rounds."""

    def __init__(self) -> None:
        self._numbers = count()

    def of(self, node: object) -> object:
        if isinstance(node, list):
            return [self._wrapped("branch", self.of(each)) for each in node]
        if isinstance(node, str):
            return node
        is_decimal = node.get("logicalType") == "decimal" and node.get("scale", 0) <= node["precision"]
        if is_decimal and node["type"] == "bytes":
            return self._wrapped("unscaled", "bytes")
        if node.get("size") == 0:  # Avro allows it, and fastavro 1.15 does not
            return {"type": "record", "name": node["name"], "fields": []}
        plain = {key: node[key] for key in node.keys() & {"type", "name", "size", "symbols"}}
        plain |= {key: self.of(node[key]) for key in node.keys() & {"items", "values"}}
        if "fields" in node:
            plain["fields"] = [{"name": each["name"], "type": self.of(each["type"])} for each in node["fields"]]
        return plain

    def _wrapped(self, field: str, node: object) -> dict:
        return {"type": "record", "name": f"w.W{next(self._numbers)}", "fields": [{"name": field, "type": node}]}


def _comparable(value: object) -> object:
    """NaN equals itself, the zeros differ, and the bytes of a valid decimal are their number."""
    match value:
        case {"unscaled": bytes(content)}:
            return int.from_bytes(content, signed=True)
        case dict():
            return {key: _comparable(each) for key, each in value.items()}
        case list() | tuple():
            return [_comparable(each) for each in value]
    return repr(value)


def _long(number: int) -> bytes:
    left = (number << 1) ^ (number >> 63)
    content = bytearray()
    while left > 0x7F:
        content.append(left & 0x7F | 0x80)
        left >>= 7
    return bytes([*content, left])


def _sized(content: bytes) -> bytes:
    return _long(len(content)) + content
