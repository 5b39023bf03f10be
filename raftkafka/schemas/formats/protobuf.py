"""Protobuf schemas, as .proto text or as a base64 FileDescriptorProto. protoc compiles the text.

Invariant: in the stored text and in the served descriptor, each message has the index that it had for the sender.
`protobuf_indexes` tells how senders count.

Text is stored without comments and with fully qualified type names. A text that Confluent accepts and protoc refuses is
stored as it was sent (`protobuf_repair`), but every type must be defined. A schema may import `google/protobuf/*`,
`google/type/*` and Confluent's `meta`, `decimal` and `variant` files without a reference. Confluent's options and the
well-known types need no import either.
"""

from __future__ import annotations

import base64
from collections import Counter
from contextlib import suppress
from functools import cached_property
from itertools import product
from typing import Any, Self

from google.protobuf.descriptor import FileDescriptor
from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.protobuf.descriptor_pool import DescriptorPool
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import DecodeError, Message
from google.protobuf.unknown_fields import UnknownFieldSet

from raftkafka.schemas.formats import Imports, Origin, Parsed, Problem
from raftkafka.schemas.formats.protobuf_changes import Comparison
from raftkafka.schemas.formats.protobuf_files import META, META_NUMBER, Files, is_descriptor
from raftkafka.schemas.formats.protobuf_indexes import (
    Indexes,
    entries_of,
    enums_of,
    fields_of,
    groups_of,
    indexes_of,
    maps_of,
    messages_of,
    moved_last,
    shifted,
    trailing,
)
from raftkafka.schemas.formats.protobuf_meaning import Meaning
from raftkafka.schemas.formats.protobuf_protoc import FILE_NAME
from raftkafka.schemas.formats.protobuf_syntax import as_written, without_byte_escapes
from raftkafka.schemas.formats.protobuf_text import Printer


class ParsedSchema(Parsed):
    """A valid Protobuf schema. `descriptor` is the schema's own file. `pool` holds it with its imports."""

    def __init__(self, text: str, imports: Imports) -> None:
        self._source = text
        self._imports = imports
        self._is_descriptor = is_descriptor(text)
        files = Files()
        for name, source in imports:
            files.add(name, source)
        self._sent, self._implicit, self._repair = files.load(FILE_NAME, text)
        # Java cannot read an edition, so all of its clients count as protoc does.
        self._has_edition = self._sent.syntax == "editions"
        self._file = moved_last(self._sent, set() if self._has_edition else self._implicit)
        """The messages have the order of their indexes."""
        try:
            self._sent_pool = self.pool = _pool_of(files, self._file)
            if self._is_descriptor and META not in files.by_name and _lacks_meta(self._file, self.pool):
                files.add_well_known([META])
                self._file.dependency.append(META)
                self.pool = _pool_of(files, self._file)
            self._text = self._printed(normalize=False)
        except (TypeError, LookupError, AttributeError, DecodeError) as error:
            raise ValueError(f"inconsistent descriptor: {error}") from None
        self.descriptor: FileDescriptor = self.pool.FindFileByName(FILE_NAME)
        if self._is_descriptor:
            # Only the text is stored, so a descriptor is valid only if its text compiles.
            self._file = files.compile(self._text).file
        self._imported = list(files.by_name.values())

    def text(self, *, normalize: bool) -> str:
        return self._printed(normalize=True) if normalize else self._text

    def meaning(self) -> str:
        text = self._text if self._is_descriptor else self._source
        if (for_java := without_byte_escapes(text)) != text:
            with suppress(ValueError):
                return type(self)(for_java, self._imports)._meaning()
        return self._meaning()

    def earlier_texts(self, *, normalize: bool) -> tuple[str, ...]:
        if self._repair is not None:
            return ()
        earlier = self._printed_earlier(normalize=normalize)
        return () if earlier == self.text(normalize=normalize) else (earlier,)

    def origin(self) -> Origin:
        earlier = self._printed_earlier(normalize=False)
        if self._source not in (earlier, self._printed_earlier(normalize=True)):
            return "other"
        # Today only a descriptor is stored with its messages in protoc's order.
        today = Printer(self._sent, self.pool, self._inline_maps(self._sent), normalize=False).text()
        return "any" if earlier == today else "earlier"

    def other_countings(self) -> list[tuple[str, str]]:
        for_java = moved_last(self._sent, entries_of(self._sent) | groups_of(self._sent))
        java_indexes = indexes_of(for_java, without=groups_of(self._sent))
        protoc_indexes = indexes_of(self._sent)
        moved = [name for path, name in java_indexes.items() if protoc_indexes.get(path) != name]
        if self._has_edition or not moved:
            return []
        return [(as_written(moved[0]), _serialized(each)) for each in (for_java, self._sent)]

    def formatted(self, form: str) -> str | None:
        if form != "serialized":
            return None
        return _serialized(self._sent if len(self.countings) > 1 else self._file)

    def problems_reading(self, writer: Self) -> list[Problem]:
        found = Comparison([writer._file, *writer._imported], [self._file, *self._imported]).problems()
        return [Problem(*map(as_written, each)) for each in found]

    @cached_property
    def countings(self) -> list[Indexes]:
        """How the writers of this schema count its messages. If they may differ, protoc's way is first and Java's second.

        That is so for a stored text in which a map or a group precedes a `message` block. Earlier releases have stored
        such a text for every sender. Today it is stored only for a descriptor, since a group has no other spelling.
        """
        as_protoc = indexes_of(self._sent)
        counted = indexes_of(self._file)
        # Confluent's registry has another layout, and its texts keep the entries that a sender has counted.
        if self._is_descriptor or as_protoc == counted or not self._was_printed_here():
            return [counted]
        return [as_protoc, indexes_of(self._file, without=self._implicit)]

    def shifted(self, path: tuple[int, ...]) -> list[str]:
        """What a path may mean to a writer that takes the id of a text, but counts the messages of its own descriptor.

        Python does so with `use.latest.version`. The stored text does not tell where that descriptor has its maps.
        """
        return [] if self._has_edition else shifted(self._file, self._implicit, path)

    def _keeps_entries(self) -> bool:
        """Whether the source is a stored text with blocks for map entries, which its writers count."""
        return not entries_of(self._sent) <= self._implicit and self._was_printed_here()

    def _was_printed_here(self) -> bool:
        """Whether the source has exactly a layout in which this release, or an earlier one, stores texts."""
        maps = self._implicit & entries_of(self._sent)
        return self._repair is None and any(
            Printer(self._sent, self.pool, maps, normalize=normalize, is_earlier=is_earlier).text() == self._source
            for is_earlier, normalize in product((True, False), repeat=2)
        )

    def _meaning(self) -> str:
        return Meaning(self._file, self.pool, self._repair).text()

    def _printed(self, *, normalize: bool) -> str:
        if self._repair is not None and not self._repair.is_faithful:
            return self._source
        file = self._file
        if normalize and not (self._has_edition or self._is_descriptor or self._keeps_entries()):
            # A Java client that normalizes does not count map entries, even if they have blocks.
            maps = maps_of(file, any_name=True)
            file = moved_last(file, maps | groups_of(file))
        else:
            maps = self._inline_maps(file)
        return Printer(file, self.pool, maps, normalize=normalize).text()

    def _inline_maps(self, file: FileDescriptorProto) -> set[str]:
        """The map entries that `map<>` can declare without changing the index of a message."""
        if self._has_edition:
            return entries_of(file)
        groups = groups_of(file)
        return trailing(file, maps_of(file, any_name=False) | groups) - groups

    def _printed_earlier(self, *, normalize: bool) -> str:
        return Printer(self._sent, self._sent_pool, entries_of(self._sent), normalize=normalize, is_earlier=True).text()


def _serialized(file: FileDescriptorProto) -> str:
    return base64.b64encode(file.SerializeToString()).decode()


def _pool_of(files: Files, file: FileDescriptorProto) -> DescriptorPool:
    pool = DescriptorPool()
    for each in (*files.by_name.values(), file):
        try:
            pool.AddSerializedFile(each.SerializeToString())
        except TypeError:
            pool.AddSerializedFile(_without_json_clashes(each).SerializeToString())
    return pool


def _without_json_clashes(file: FileDescriptorProto) -> FileDescriptorProto:
    """In proto2, protoc allows two fields with one JSON name. A pool does not, so these get their own names."""
    copy = FileDescriptorProto.FromString(file.SerializeToString())
    for _, message in messages_of(copy):
        uses = Counter(name for each in message.field for name in {each.name, each.json_name})
        for each in message.field:
            if uses[each.json_name] > 1:
                each.json_name = each.name
    return copy


def _lacks_meta(file: FileDescriptorProto, pool: DescriptorPool) -> bool:
    """Whether a descriptor has one of Confluent's options, and no file that defines it."""
    messages = [message for _, message in messages_of(file)]
    enums = list(enums_of(file))
    owners: tuple[Any, ...] = (
        file,
        *messages,
        *fields_of(file),
        *enums,
        *(value for enum in enums for value in enum.value),
    )
    return any(_has_undefined_meta(each.options, pool) for each in owners)


def _has_undefined_meta(options: Message, pool: DescriptorPool) -> bool:
    # To an Empty every field is unknown, whatever extensions this process has loaded.
    fields = UnknownFieldSet(Empty.FromString(options.SerializeToString()))
    if all(each.field_number != META_NUMBER for each in fields):  # type: ignore[attr-defined]
        return False
    try:
        pool.FindExtensionByNumber(pool.FindMessageTypeByName(options.DESCRIPTOR.full_name), META_NUMBER)
    except KeyError:
        return True
    return False
