"""Protobuf records as JSON, and back. A record begins with the path of indexes that selects its message.

A record without indexes, as KafkaJS writes it, is read as the schema's first message, or else as the only message that
fits. If the indexes can name two messages, the record is read as the one that fits. If both fit, they are counted as the
schema was registered. That leaves a doubt if release 0.4.0 stored the schema, or if it has groups.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from contextlib import suppress
from io import BytesIO
from typing import Any, NamedTuple

from avro.io import BinaryDecoder, BinaryEncoder  # message indexes are zigzag numbers, like Avro's
from google.protobuf.message import DecodeError
from google.protobuf.message_factory import GetMessageClass

from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.schemas.formats.protobuf_indexes import Indexes
from raftkafka.schemas.formats.protobuf_json import Shower
from raftkafka.schemas.formats.protobuf_syntax import as_written
from raftkafka.schemas.formats.protobuf_values import Filler, value_of
from raftkafka.schemas.formats.records import Allowance, Reading
from raftkafka.schemas.naming import MESSAGE_KEY, VALUE_KEY


class _Attempt(NamedTuple):
    """A record that was read as one of the schema's messages."""

    name: str
    text: str
    has_unknown_fields: bool


class Codec:
    """Translates the records of one Protobuf schema. `message` is the one that `write` encodes; the default is the first."""

    def __init__(self, schema: Any, message: str | None) -> None:
        self._pool = schema.pool
        self._package = as_written(schema.descriptor.package)
        self._countings: list[Indexes] = schema.countings
        self._shifted: Callable[[tuple[int, ...]], list[str]] = schema.shifted
        self._filler = Filler(self._pool)
        self.names: dict[str, str] = {as_written(name): name for name in self._countings[0].values()}
        """The name in the pool of each message, by its full name in the text. The first message is first."""
        if not self.names:
            raise RegistryError(Code.BAD_REQUEST, "The schema has no message at all")
        self._first = self._countings[-1].get((0,)) or self._countings[0][0,]
        self._chosen = None if message is None else self._outermost(as_written(message))
        self._prefixes: dict[str, bytes] = {}

    def read(self, body: bytes) -> str:
        """The JSON of a record. Raises ValueError, or an error of the library."""
        return self.reading(body).text

    def reading(self, body: bytes) -> Reading:
        """The JSON of a record, with what is known about its message. Raises like `read`."""
        found, *others = self._attempts(body)
        doubt = None
        if others:
            doubt = (
                f"The message may be {as_written(others[0].name)} instead of {as_written(found.name)}: "
                "Java and other clients count the messages of this schema differently"
            )
        return Reading(
            format="protobuf",
            text=found.text,
            message=as_written(found.name) if len(self.names) > 1 else None,
            needs_message=found.name != self._first and self._fits_first(found.text),
            doubt=doubt,
        )

    def write(self, text: str) -> bytes:
        """Encode a JSON document, after the path of its message. The document may name that, as `schemas.naming` does."""
        value = value_of(text)
        name = self._chosen or self._first
        if isinstance(value, dict) and MESSAGE_KEY in value:
            name = self._named(value.pop(MESSAGE_KEY))
            if list(value) == [VALUE_KEY]:
                value = value[VALUE_KEY]
        message = self._filler.message(self._pool.FindMessageTypeByName(name), value)
        content = bytes(message.SerializeToString())
        try:
            type(message).FromString(content)
        except DecodeError:
            raise ValueError("the value is nested too deeply") from None
        if name not in self._prefixes:
            self._prefixes[name] = _encoded(self._path_of(name))
        return self._prefixes[name] + content

    def _attempts(self, body: bytes) -> list[_Attempt]:
        """The messages that a record can be; at least one."""
        path, content = _split(body)
        names = list(dict.fromkeys(each[path] for each in self._countings if path in each))
        if len(names) == 1:
            return self._counted(names[0], path, content)
        names = names or self._shifted(path)
        if names:
            attempts = self._possible(names, content)
            return _exact(attempts) or attempts or [self._attempt(names[0], content)]
        # KafkaJS writes no indexes. Its default is the first message, and a field cannot begin with a byte below 8.
        if body[:1] >= b"\x08":
            for candidates in ([self._first], self.names.values()):
                exact = _exact(self._possible(candidates, body))
                if len(exact) == 1:
                    return exact
        raise ValueError("their message indexes name no message")

    def _counted(self, name: str, path: tuple[int, ...], content: bytes) -> list[_Attempt]:
        """The message that the path names. Unless it fits, those that fit for a writer with shifted indexes precede it."""
        attempts = self._possible([name], content)
        if _exact(attempts):
            return attempts
        better = _exact(self._possible([each for each in self._shifted(path) if each != name], content))
        return [*better, *attempts] or [self._attempt(name, content)]

    def _possible(self, names: Iterable[str], content: bytes) -> list[_Attempt]:
        attempts = []
        for name in names:
            with suppress(DecodeError):
                attempts.append(self._attempt(name, content))
        return attempts

    def _attempt(self, name: str, content: bytes) -> _Attempt:
        message = GetMessageClass(self._pool.FindMessageTypeByName(name)).FromString(content)
        shower = Shower(self._pool, self._filler, Allowance(len(content)))
        text = json.dumps(shower.message(message), ensure_ascii=False, separators=(",", ":"))
        return _Attempt(name=name, text=text, has_unknown_fields=shower.has_unknown_fields)

    def _fits_first(self, text: str) -> bool:
        try:
            self._filler.message(self._pool.FindMessageTypeByName(self._first), value_of(text))
        except ValueError:
            return False
        return True

    def _outermost(self, wanted: str) -> str:
        """The outermost message whose full name ends with `wanted`. Raises RegistryError."""
        matches = [name for name in self.names if f".{name}".endswith(f".{wanted.lstrip('.')}")]
        if not matches:
            raise RegistryError(
                Code.BAD_REQUEST, f"The schema has no message {wanted}; it has: {', '.join(self.names)}"
            )
        return self.names[min(matches, key=lambda name: name.count("."))]

    def _named(self, wanted: Any) -> str:
        """The message that a document names, with or without the package."""
        name = self.names.get(str(wanted)) or self.names.get(f"{self._package}.{wanted}")
        if name is None:
            raise ValueError(f"the schema has no message {wanted}; it has: {', '.join(self.names)}")
        if self._chosen not in (None, name):
            raise ValueError(f"its message is {as_written(name)}, and not {as_written(self._chosen or '')}")
        return name

    def _path_of(self, name: str) -> tuple[int, ...]:
        """A path that no reader takes for another message.

        Java's comes first, because its readers depend on the path. Python's need only find something at its end, and
        they do if both count the enclosing message alike.
        """
        paths = [path for counting in self._countings for path, each in counting.items() if each == name]
        if paths[0][:-1] == paths[-1][:-1]:
            paths.reverse()
        for path in paths:
            if all(counting.get(path, name) == name for counting in self._countings):
                return path
        raise ValueError(
            f"Java and other clients count the messages of this schema differently, and each index of {as_written(name)} "
            "names another message for one of them; register a new version of the schema"
        )


def _exact(attempts: list[_Attempt]) -> list[_Attempt]:
    return [each for each in attempts if not each.has_unknown_fields]


def _split(body: bytes) -> tuple[tuple[int, ...], bytes]:
    """The path of a record, and the bytes after it. The path is empty if the record has none."""
    stream = BytesIO(body)
    source = BinaryDecoder(stream)
    with suppress(Exception):
        count = source.read_long()
        if 0 <= count <= 100:
            # An empty path is short for the first message.
            return tuple(source.read_long() for _ in range(count)) or (0,), stream.read()
    return (), body


def _encoded(path: tuple[int, ...]) -> bytes:
    stream = BytesIO()
    indexes = () if path == (0,) else path
    for each in (len(indexes), *indexes):
        BinaryEncoder(stream).write_long(each)
    return stream.getvalue()
