"""Protobuf schemas and records, generated from the language guide. protoc compiles them, and Google's library reads them."""

from __future__ import annotations

import math
from base64 import b64encode
from importlib.resources import files
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from google.protobuf.descriptor import FieldDescriptor as Field
from google.protobuf.descriptor_pb2 import FileDescriptorSet
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.message_factory import GetMessageClass
from grpc_tools import protoc

from tests.unit.services.registry.round_trips.trip import TEXTS, Sample, integer

KEYS = ("int32", "int64", "uint32", "uint64", "sint32", "sint64", "fixed32", "fixed64", "sfixed64", "bool", "string")
SCALARS = (*KEYS, "float", "double", "float", "double", "bytes", "string")
WELL_KNOWN = {
    "timestamp": ("Timestamp",),
    "duration": ("Duration",),
    "wrappers": ("FloatValue", "DoubleValue", "Int64Value", "UInt64Value", "BoolValue", "StringValue", "BytesValue"),
    "struct": ("Struct", "Value", "ListValue", "NullValue"),
    "field_mask": ("FieldMask",),
    "any": ("Any",),
    "empty": ("Empty",),
}
NAMES = ("A", "B", "C")
FIELDS = ("a", "b", "item_id", "URL", "x_1", "type", "value", "fooBar")
FLOATS = (0.0, -0.0, 1.0, 0.1, 16777217.0, 1e22, 1e-45, 3.4028234e38, math.nan, math.inf, -math.inf)
DOUBLES = (*FLOATS, 5e-324, 1.7976931348623157e308, 2.0**53, 1 / 3)
RANGES = {
    Field.CPPTYPE_INT32: (-(2**31), 2**31 - 1),
    Field.CPPTYPE_INT64: (-(2**63), 2**63 - 1),
    Field.CPPTYPE_UINT32: (0, 2**32 - 1),
    Field.CPPTYPE_UINT64: (0, 2**64 - 1),
}
ODD = 0.03
"""How often a value is valid on the wire, but has no place in Protobuf's JSON mapping."""


def sample(rng: Random, records: int) -> Sample:
    text = _File(rng).text
    compiled = _compiled(text)
    pool = DescriptorPool()
    for each in compiled.file:
        pool.Add(each)
    # Python's serializer registers a descriptor, whose indexes count the entries of maps. Java's serializer
    # registers a text, and counts only what that declares as a message. No reader agrees with both about a group.
    is_descriptor = rng.random() < 0.3 and " group " not in text
    own = pool.FindFileByName("sample.proto")
    kinds = dict(_indexed((), own.message_types_by_name.values(), counts_entries=is_descriptor))
    values = _Values(rng, list(kinds.values()))

    def record() -> bytes:
        path, kind = rng.choice(list(kinds.items()))
        message = GetMessageClass(kind)()
        values.fill(message, 0)
        is_short = path == (0,) and rng.random() < 0.8
        return (b"\0" if is_short else bytes(2 * each for each in (len(path), *path))) + message.SerializeToString()

    def read(body: bytes) -> object:
        """The bytes tell presence, the zeros and unknown fields apart. The text explains a difference."""
        start = 1 + body[0] // 2
        kind = kinds[tuple(each // 2 for each in body[1:start]) or (0,)]
        message = GetMessageClass(kind).FromString(body[start:])
        return kind.full_name, str(message), message.SerializeToString(deterministic=True)

    registered = b64encode(compiled.file[-1].SerializeToString()).decode() if is_descriptor else text
    return Sample("PROTOBUF", registered, [record() for _ in range(records)], read)


def _compiled(text: str) -> FileDescriptorSet:
    with TemporaryDirectory() as directory:
        Path(directory, "sample.proto").write_text(text)
        out = Path(directory, "out")
        paths = [f"-I{directory}", f"-I{files('grpc_tools') / '_proto'}"]
        assert not protoc.main(["protoc", *paths, "--include_imports", f"-o{out}", "sample.proto"]), text
        return FileDescriptorSet.FromString(out.read_bytes())


def _indexed(path, messages, *, counts_entries):
    counted = [each for each in messages if counts_entries or each.name in NAMES]
    for index, each in enumerate(counted):
        if each.name in NAMES:
            yield (*path, index), each
            yield from _indexed((*path, index), each.nested_types, counts_entries=counts_entries)


class _File:
    """A generated .proto file. Its messages share their names and their fields, so that a record fits several."""

    def __init__(self, rng: Random) -> None:
        self._rng = rng
        self._is_proto2 = rng.random() < 0.3
        package = rng.choice(("", "shop", "shop.A"))
        scope = f".{package}" if package else ""
        imported = rng.sample(list(WELL_KNOWN), rng.randint(0, 2))
        self._types = [f"{scope}.Kind", *[f".google.protobuf.{name}" for each in imported for name in WELL_KNOWN[each]]]
        lines = [f'syntax = "proto{2 if self._is_proto2 else 3}";', f"package {package};" if package else ""]
        lines.append("enum Kind { option allow_alias = true; ZERO = 0; ONE = 1; UNO = 1; NaN = 2; LOW = -1; }")
        body = "\n".join(self._message(scope, name, 0) for name in rng.sample(NAMES, rng.randint(1, 3)))
        used = [each for each in imported if any(f".protobuf.{name}" in body for name in WELL_KNOWN[each])]
        lines += [f'import "google/protobuf/{each}.proto";' for each in used]
        self.text = "\n".join([*lines, body])

    def _message(self, scope: str, name: str, depth: int) -> str:
        rng = self._rng
        scope = f"{scope}.{name}"
        self._types.append(scope)
        nested = rng.sample(NAMES, rng.randint(0, 2 - depth))
        members = [self._message(scope, each, depth + 1) for each in nested]
        choices = []
        for number, field in enumerate(rng.sample(FIELDS, rng.randint(0, 5)), start=1):
            kind = rng.choice(SCALARS if rng.random() < 0.5 else self._types)
            declared = f"{field} = {number}"
            shape = rng.choice(("plain", "plain", "optional", "repeated", "map", "oneof"))
            if shape == "map":
                members.append(f"map<{rng.choice((*KEYS, 'string', 'string'))}, {kind}> {declared};")
            elif shape == "oneof":
                choices.append(f"{kind} {declared};")
            elif shape == "plain" and self._is_proto2:
                default = " [default = 7]" if kind in ("int32", "double") else ""
                members.append(f"{'required' if kind in SCALARS else 'optional'} {kind} {declared}{default};")
            else:
                members.append(f"{'' if shape == 'plain' else shape} {kind} {declared}{self._json_name(number)};")
        if choices:
            members.append(f"oneof choice {{ {' '.join(choices)} }}")
        if self._is_proto2 and rng.random() < 0.3:
            members.append(f"repeated group Part = 20 {{ optional {rng.choice(SCALARS)} a = 1; }}")
        if self._is_proto2 and rng.random() < 0.3:
            members.append(f"extensions 100; extend {scope} {{ optional {rng.choice(SCALARS)} more = 100; }}")
        rng.shuffle(members)
        return f"message {name} {{ {' '.join(members)} }}"

    def _json_name(self, number: int) -> str:
        return f' [json_name = "named {number}"]' if self._rng.random() < 0.2 else ""


class _Values:
    def __init__(self, rng: Random, kinds: list) -> None:
        self._rng = rng
        self._kinds = kinds

    def fill(self, message, depth: int) -> None:
        rng = self._rng
        name = message.DESCRIPTOR.full_name.removeprefix("google.protobuf.")
        message.SetInParent()
        if name in ("Timestamp", "Duration", "FieldMask", "Any", "Value") and rng.random() > ODD:
            self._fill_well_known(message, name, depth)
            return
        for field in message.DESCRIPTOR.fields:
            is_too_deep = depth > 2 and field.message_type is not None
            if _has_label(field, "required") or (rng.random() < 0.7 and not is_too_deep):
                self._set(message, field, depth + 1)
        for field in message.DESCRIPTOR.extensions:
            message.Extensions[field] = self._scalar(field)
        if depth == 0 and rng.random() < ODD / 3:
            message.MergeFromString(b"\xf8\x07\x01")  # the unknown field 127

    def _fill_well_known(self, message, name: str, depth: int) -> None:
        rng = self._rng
        match name:
            case "Timestamp" | "Duration":
                message.seconds = integer(rng, -62_135_596_800, 253_402_300_799)
                sign = -1 if name == "Duration" and (message.seconds or rng.choice((1, -1))) < 0 else 1
                message.nanos = sign * rng.choice((0, 1, 1_000, 500_000_000, 999_999_999))
            case "FieldMask":
                message.paths.extend(rng.sample(("a", "item_id", "a.item_id"), rng.randint(0, 2)))
            case "Any":
                inner = GetMessageClass(rng.choice(self._kinds))()
                self.fill(inner, 3)
                message.Pack(inner, deterministic=True)
            case _:
                fields = [each for each in message.DESCRIPTOR.fields if depth < 4 or each.message_type is None]
                self._set(message, rng.choice(fields), depth)
                if not math.isfinite(message.number_value) and rng.random() > 10 * ODD:
                    message.number_value = 2.0**63

    def _set(self, message, field, depth: int) -> None:
        held = getattr(message, field.name)
        if field.message_type is not None and field.message_type.GetOptions().map_entry:
            key, value = field.message_type.fields
            for _ in range(self._rng.randint(1, 2)):
                chosen = self._scalar(key)
                if value.message_type is None:
                    held[chosen] = self._scalar(value)
                elif chosen not in held:
                    self.fill(held.get_or_create(chosen), depth)
        elif _has_label(field, "repeated"):
            for _ in range(self._rng.randint(1, 2)):
                if field.message_type is None:
                    held.append(self._scalar(field))
                else:
                    self.fill(held.add(), depth)
        elif field.message_type is None:
            setattr(message, field.name, self._scalar(field))
        else:
            self.fill(held, depth)

    def _scalar(self, field) -> object:
        rng = self._rng
        match field.cpp_type:
            case Field.CPPTYPE_FLOAT:
                return rng.choice((*FLOATS, rng.uniform(-1e6, 1e6)))
            case Field.CPPTYPE_DOUBLE:
                return rng.choice((*DOUBLES, rng.uniform(-1e6, 1e6)))
            case Field.CPPTYPE_BOOL:
                return rng.random() < 0.5
            case Field.CPPTYPE_STRING:
                return rng.choice(TEXTS).encode() if field.type == Field.TYPE_BYTES else rng.choice(TEXTS)
            case Field.CPPTYPE_ENUM:
                unknown_share = 0.2 if field.enum_type.name == "Kind" else ODD
                is_unknown = not field.enum_type.is_closed and rng.random() < unknown_share
                return 99 if is_unknown else rng.choice(field.enum_type.values).number
        return integer(rng, *RANGES[field.cpp_type])


def _has_label(field, label: str) -> bool:
    """Old releases of the library have only `label`, and new ones only the properties."""
    if hasattr(field, f"is_{label}"):
        return getattr(field, f"is_{label}")
    return field.label == getattr(field, f"LABEL_{label.upper()}")
