"""Derives from a layout one function that reads a whole message (docs/design/protocols.md).

Sans-IO. The function unpacks neighbouring numbers together, and reads the usual lengths itself. It leaves every
other length to the `Reader`, which thus keeps the rules for null, for limits and for malformed bytes.

Invariants: the function raises only ProtocolError. It has a yield point after every few rows, at any depth.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import groupby
from struct import Struct, error, unpack_from
from typing import Final

from raftkafka.model.encoding.kafka_types import FlexibleReader, malformed
from raftkafka.model.encoding.shape import decode_error
from raftkafka.model.slices import FEW_ROWS, pause
from raftkafka.wire.kafka.function_text import FunctionText
from raftkafka.wire.kafka.layout import (
    INT32,
    Array,
    Field,
    Fixed,
    Form,
    Kind,
    Nested,
    Read,
    Sized,
    Structure,
    least_bytes,
)

ONE_BYTE_MAX: Final = 126
"""The longest length that takes one byte in a flexible version."""
USUAL_MAX: Final = 1_024
"""The longest length that needs no yield point of its own."""


def reader_of(structure: Structure, form: Form) -> Read:
    return _function(structure.kind, form, structure.of.__name__)


def _function(kind: Kind, form: Form, title: str) -> Read:
    text = FunctionText(
        "read",
        "given",
        FlexibleReader=FlexibleReader,
        StructError=error,
        decode_error=decode_error,
        malformed=malformed,
        pause=pause,
        unpack_from=unpack_from,
    )
    text.add("raw, at = given.raw, given.at", "end = len(raw)", f"rows_left = {FEW_ROWS}")
    with text.block("try"):
        _Reading(text, form).into("value", kind)
    with text.block("except (IndexError, StructError)"):
        text.add("malformed('it ends within a number')")
    with text.block("except UnicodeDecodeError"):
        text.add("malformed('a string is not UTF-8')")
    text.add("given.at = at", "return value")
    read: Read = text.compiled(f"reader of {title}, version {form.version}")
    return read


class _Reading:
    """Adds the lines that read a value at `at` into a variable, and advance `at`."""

    def __init__(self, text: FunctionText, form: Form) -> None:
        self._text = text
        self._form = form

    def into(self, name: str, kind: Kind) -> None:
        match kind:
            case Fixed():
                self._fixed([(name, kind)])
            case Sized():
                self._sized(name, kind)
            case Array(is_shared=True) if self._form.as_dicts:
                read = _function(dataclasses.replace(kind, is_shared=False), self._form, "a shared array")
                self._by_reader(name, f"shared({self._text.constant('read', read)})")
            case Array():
                self._array(name, kind)
            case Nested(is_nullable=True):
                self._text.add(f"{name} = None", "at += 1")
                with self._text.block("if raw[at - 1] < 0x80"):
                    self._structure(name, kind.structure)
            case Nested():
                self._structure(name, kind.structure)

    def _by_reader(self, name: str, call: str) -> None:
        self._text.add("given.at = at", f"{name} = given.{call}", "at = given.at")

    def _fixed(self, run: Sequence[tuple[str, Fixed]]) -> None:
        shape = Struct(">" + "".join([kind.code for _, kind in run]))
        unpack = self._text.constant("unpack", shape.unpack_from)
        self._text.add(f"[{', '.join([name for name, _ in run])}] = {unpack}(raw, at)", f"at += {shape.size}")
        self._text.add(*[f"{name} = decode_error({name})" for name, kind in run if kind.is_error])

    def _length(self, code: str) -> tuple[int, int]:
        """Read `size`, which is right only if it is usual. Returns its own size in bytes, and the highest usual one."""
        if self._form.flexible:
            self._text.add("size = raw[at] - 1")
            return 1, ONE_BYTE_MAX
        shape = Struct(f">{code}")
        self._text.add(f"[size] = {self._text.constant('unpack', shape.unpack_from)}(raw, at)")
        return shape.size, USUAL_MAX

    def _sized(self, name: str, kind: Sized) -> None:
        if kind.is_view:
            self._by_reader(name, "view()")
            return
        text = self._text
        width, most = self._length("h" if kind.is_text else "i")
        content = f"raw[at + {width} : stop]"
        with text.block(f"if 0 <= size <= {most} and (stop := at + {width} + size) <= end"):
            text.add(f"{name} = str({content}, 'utf-8')" if kind.is_text else f"{name} = {content}", "at = stop")
        if kind.is_nullable:
            with text.block("elif size == -1"):
                text.add(f"{name} = None", f"at += {width}")
        with text.block("else"):
            method = "string" if kind.is_text else "byte_string"
            self._by_reader(name, f"nullable_{method}()" if kind.is_nullable else f"{method}()")
            text.add("pause()")

    def _array(self, name: str, kind: Array) -> None:
        text, least = self._text, least_bytes(kind.element)
        width, most = self._length("i")
        is_usual = f"0 <= size <= {most} and at + {width} + size * {least} <= end and size <= given.elements_left"
        with text.block(f"if {is_usual}"):
            text.add("given.elements_left -= size", f"at += {width}")
        with text.block("else"):
            self._by_reader("size", f"nullable_count({least})" if kind.is_nullable else f"count({least})")
        with self._unless_null(name, kind):
            if kind.element == INT32:
                text.add(f"{name} = unpack_from(f'>{{size}}i', raw, at)", "at += 4 * size")
                return
            item = text.variable("item")
            text.add(f"{name} = []")
            with text.block("for _ in range(size)"):
                self.into(item, kind.element)
                text.add(f"{name}.append({item})", "rows_left -= 1")
                with text.block("if not rows_left"):
                    text.add(f"rows_left = {FEW_ROWS}", "pause()")
            text.add(f"{name} = tuple({name})")

    @contextmanager
    def _unless_null(self, name: str, kind: Array) -> Iterator[None]:
        if not kind.is_nullable:
            yield
            return
        self._text.add(f"{name} = None")
        with self._text.block("if size is not None"):
            yield

    def _structure(self, name: str, structure: Structure) -> None:
        text, version = self._text, self._form.version
        values: dict[str, str] = {}
        for each in structure.fields:
            if not each.is_in(version):
                values.setdefault(each.name, text.constant("default", each.default))
            else:
                values[each.name] = text.variable(each.name)

        untagged = [(values[each.name], each.kind_in(version)) for each in structure.untagged(version)]
        for is_fixed, run in groupby(untagged, key=lambda pair: isinstance(pair[1], Fixed)):
            if is_fixed:
                self._fixed([(variable, kind) for variable, kind in run if isinstance(kind, Fixed)])
            else:
                for variable, kind in run:
                    self.into(variable, kind)
        self._tagged({values[each.name]: each for each in structure.tagged(version)})
        text.add(f"{name} = {self._made(structure, values)}")

    def _tagged(self, fields: dict[str, Field]) -> None:
        text, version = self._text, self._form.version
        text.add(*[f"{name} = {text.constant('default', each.default)}" for name, each in fields.items()])
        if not self._form.flexible:
            return
        with text.block("if not raw[at]"):
            text.add("at += 1")
        with text.block("else"):
            self._by_reader("tags", "end_of_structure()")
            for name, each in fields.items():
                read = text.constant("read", _function(each.kind_in(version), self._form, each.name))
                with text.block(f"if {each.tag} in tags"):
                    text.add(f"{name} = {read}(FlexibleReader(tags[{each.tag}], {version}))")

    def _made(self, structure: Structure, values: dict[str, str]) -> str:
        if self._form.as_dicts or structure.of is dict:
            return "{" + ", ".join([f"{field!r}: {value}" for field, value in values.items()]) + "}"
        if structure.of is tuple:
            return "(" + "".join([f"{value}, " for value in values.values()]) + ")"
        known = {each.name for each in dataclasses.fields(structure.of)}
        arguments = ", ".join([f"{field}={value}" for field, value in values.items() if field in known])
        return f"{self._text.constant(structure.of.__name__, structure.of)}({arguments})"
