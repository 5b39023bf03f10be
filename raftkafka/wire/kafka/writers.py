"""Derives from a layout one function that writes a whole message (docs/design/protocols.md).

Sans-IO. The function packs neighbouring numbers together, and writes short lengths itself. It leaves null and long
values to the `Writer`. A structure's value is of its class, a dict, or any object with such attributes: an error response is a
dict even if normal responses are value classes.

Invariant: the function has a yield point after every few hundred values, at any depth.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable, Sequence
from itertools import groupby
from struct import Struct
from typing import Any, Final

from raftkafka.model.encoding.kafka_types import PARTS_PER_PIECE, UUID_BYTES, FlexibleWriter, Writer, fitted
from raftkafka.model.shared import Shared, map_once
from raftkafka.wire.kafka.function_text import FunctionText
from raftkafka.wire.kafka.layout import (
    UUID,
    Array,
    Field,
    Fixed,
    Form,
    Kind,
    Nested,
    Sized,
    Structure,
    With,
    Write,
    nothing_of,
)

_ONE_BYTE_LENGTHS: Final = tuple([bytes([length + 1]) for length in range(127)])
_QUOTING: Final = "error_message"
"""This field may quote the longest string of a request, so it is cut to fit."""


def writer_of(structure: Structure, form: Form) -> Write:
    return _function(structure.kind, form, structure.of.__name__)


def _function(kind: Kind, form: Form, title: str) -> Write:
    text = FunctionText(
        "write",
        "out, value",
        Shared=Shared,
        With=With,
        fitted=fitted,
        lengths=_ONE_BYTE_LENGTHS,
        map_once=map_once,
        replaced=dict(form.errors).get,
    )
    text.add("parts = out.parts")
    _Writing(text, form).value("value", kind)
    write: Write = text.compiled(f"writer of {title}, version {form.version}")
    return write


def _encoder(kind: Kind, form: Form, title: str) -> Callable[[Any], bytes]:
    """Encodes a value by itself, as a tagged field or an element of a shared array."""
    write = _function(kind, form, title)
    new_writer = FlexibleWriter if form.flexible else Writer

    def encoded(value: Any) -> bytes:
        out = new_writer()
        write(out, value)
        return out.done()

    return encoded


class _Writing:
    """Adds the lines that append the encoding of a variable to `parts`."""

    def __init__(self, text: FunctionText, form: Form) -> None:
        self._text = text
        self._form = form

    def value(self, name: str, kind: Kind) -> None:
        text = self._text
        match kind:
            case Fixed():
                self._fixed([(name, kind)])
            case Sized():
                self._sized(name, kind)
            case Array():
                self._array(name, kind)
            case Nested(is_nullable=True):
                text.add(f"parts.append(b'\\xff' if {name} is None else b'\\1')")
                with text.block(f"if {name} is not None"):
                    self._structure(name, kind.structure)
            case Nested():
                self._structure(name, kind.structure)

    def _fixed(self, run: Sequence[tuple[str, Fixed]], *, zeros: int = 0) -> None:
        text = self._text
        # `struct` would pad or cut an id without a word.
        text.add(*[f"assert len({name}) == {UUID_BYTES}" for name, kind in run if kind == UUID])
        values = [f"replaced({name}, {name})" if kind.is_error and self._form.errors else name for name, kind in run]
        shape = Struct(">" + "".join([kind.code for _, kind in run]) + "x" * zeros)
        text.add(f"parts.append({text.constant('pack', shape.pack)}({', '.join(values)}))")

    def _length(self, code: str) -> str:
        """An expression for the encoding of a short `size`."""
        if self._form.flexible:
            return "lengths[size]"
        return f"{self._text.constant('pack', Struct(f'>{code}').pack)}(size)"

    def _sized(self, name: str, kind: Sized) -> None:
        text = self._text
        content = f"{name}.encode()" if kind.is_text else name
        with text.block(f"if {name} is not None and (size := len(content := {content})) < {len(_ONE_BYTE_LENGTHS)}"):
            text.add(f"parts.append({self._length('h' if kind.is_text else 'i')} + content)")
        with text.block("else"):
            text.add(f"out.string({name})" if kind.is_text else f"out.byte_string({name})")

    def _array(self, name: str, kind: Array) -> None:
        text = self._text
        with text.block(f"if {name} is not None and (size := len({name})) < {len(_ONE_BYTE_LENGTHS)}"):
            text.add(f"parts.append({self._length('i')})")
        with text.block("else"):
            text.add(f"out.count(None if {name} is None else size)")
        if kind.is_shared:
            encoded = text.constant("encoded", _encoder(kind.element, self._form, "a shared element"))
            with text.block(f"if type({name}) is Shared"):
                text.add(f"parts.append(map_once({name}.memo, {encoded}, {name}, {encoded}, b''.join))", f"{name} = ()")
        item = text.variable("item")
        with text.block(f"for {item} in {name} or ()"):
            self.value(item, kind.element)
            with text.block(f"if len(parts) >= {PARTS_PER_PIECE}"):
                text.add("out.mark()")

    def _structure(self, name: str, structure: Structure) -> None:
        text, version = self._text, self._form.version
        untagged = {text.variable(each.name): each for each in structure.untagged(version)}
        tagged = {text.variable(each.name): each for each in structure.tagged(version) if self._form.flexible}
        self._get(name, structure, untagged | tagged)

        needs_zero = self._form.flexible and not tagged
        pairs = [(variable, each.kind_in(version)) for variable, each in untagged.items()]
        runs = [list(run) for _, run in groupby(pairs, key=lambda pair: isinstance(pair[1], Fixed))]
        for run in runs:
            if fixed := [(variable, kind) for variable, kind in run if isinstance(kind, Fixed)]:
                # The empty list of tagged fields joins the last numbers.
                ends = needs_zero and run is runs[-1]
                self._fixed(fixed, zeros=int(ends))
                needs_zero = needs_zero and not ends
            else:
                for variable, kind in run:
                    self.value(variable, kind)
        if needs_zero:
            text.add("parts.append(b'\\0')")
        if tagged:
            self._tagged(tagged)

    def _get(self, name: str, structure: Structure, fields: dict[str, Field]) -> None:
        """Take the fields out of the value `name`, each into its variable."""
        text, of = self._text, structure.of
        defaults = {variable: text.constant("default", self._default(each)) for variable, each in fields.items()}

        def each_by(expression: Callable[[Field, str], str]) -> None:
            text.add(*[f"{variable} = {expression(each, defaults[variable])}" for variable, each in fields.items()])

        with text.block(f"if type({name}) is dict"):
            each_by(lambda field, default: f"{name}.get({field.name!r}, {default})")
        if dataclasses.is_dataclass(of):
            known = {each.name for each in dataclasses.fields(of)} | set(dir(of))
            its_class = text.constant(of.__name__, of)

            def own(value: str, field: Field, default: str) -> str:
                return f"{value}.{field.name}" if field.name in known else default

            with text.block(f"elif type({name}) is {its_class}"):
                each_by(lambda field, default: own(name, field, default))
            with text.block(f"elif type({name}) is With and type(wrapped := {name}.wrapped) is {its_class}"):
                each_by(lambda field, default: f"{name}.added.get({field.name!r}, {own('wrapped', field, default)})")
        with text.block("else"):
            if of is tuple:
                each_by(lambda field, _: f"{name}[{structure.fields.index(field)}]")
            else:
                each_by(lambda field, default: f"getattr({name}, {field.name!r}, {default})")
        for variable, each in fields.items():
            if each.name == _QUOTING:
                text.add(f"{variable} = {variable} and fitted({variable})")

    def _default(self, field: Field) -> Any:
        return nothing_of(field.kind_in(self._form.version)) if field.default is None else field.default

    def _tagged(self, fields: dict[str, Field]) -> None:
        text = self._text
        text.add("tags = {}")
        for name, each in fields.items():
            encoded = text.constant("encoded", _encoder(each.kind_in(self._form.version), self._form, each.name))
            with text.block(f"if {name} != {text.constant('default', each.default)}"):
                text.add(f"tags[{each.tag}] = {encoded}({name})")
        text.add("out.tagged(tags)")
