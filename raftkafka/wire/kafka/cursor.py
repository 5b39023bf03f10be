"""Reads the requests that are decoded by hand, without copying records.

Every method raises ProtocolError if the bytes are truncated or malformed. Invariant: bytes are read only below `end`,
and only after `skip` has checked that.
"""

from struct import Struct
from typing import Any, Final

from raftkafka.model.compiled import objects
from raftkafka.model.encoding.kafka_types import PIECE_MAX_BYTES, UUID_BYTES, malformed
from raftkafka.model.errors import ProtocolError
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced_rows
from raftkafka.model.topics import absent_id
from raftkafka.wire.kafka.api import TopicNames

_HEAD_BYTES: Final = 14
"""The size, the API key, the version, the correlation id, and the length of the client id."""
_NUMBER: Final = "it ends within a number"


class Cursor:
    """A position in `view`. In flexible versions lengths are varints, and structures end with tagged fields."""

    def __init__(self, view: memoryview, at: int = 0, flexible: bool = False, elements_max: int = 0) -> None:
        self.data = self.view = view
        self.at, self.end = at, len(view)
        self.flexible, self._elements_left = flexible, elements_max
        self.api_key = self.version = self.correlation_id = 0
        self.client_id = ""

    def read_head(self, start: int, end: int) -> None:
        """Read the header of the request between these positions, up to the client id. `begin_body` comes next."""
        if end - start < _HEAD_BYTES:
            raise ProtocolError("a Kafka request without a client id")
        self.at, self.end = start + 4, end
        self.api_key, self.version, self.correlation_id = self.int16(), self.int16(), self.int32()
        size = max(0, self.int16())
        try:
            self.client_id = self._copy(size, "the client id reaches beyond its end").decode()
        except UnicodeDecodeError:
            malformed("the client id is not UTF-8")

    def begin_body(self, flexible: bool, elements_max: int) -> None:
        self.flexible, self._elements_left = flexible, elements_max
        self.tags()

    def skip(self, size: int, otherwise: str) -> int:
        """Move past so many bytes, and return their position."""
        at = self.at
        if size < 0 or size > self.end - at:
            malformed(otherwise)
        self.at = at + size
        return at

    def int8(self) -> int:
        return self._number(1)

    def int16(self) -> int:
        return self._number(2)

    def int32(self) -> int:
        return self._number(4)

    def int64(self) -> int:
        return self._number(8)

    def _number(self, size: int) -> int:
        at = self.skip(size, _NUMBER)
        value = (self.data[at] ^ 0x80) - 0x80
        for lower in range(at + 1, at + size):
            value = value * 256 + self.data[lower]
        return value

    def fields(self, shape: Struct) -> tuple[int, ...]:
        """Several numbers in a row."""
        return shape.unpack_from(self.view, self.skip(shape.size, _NUMBER))

    def varint(self) -> int:
        value = 0
        for shift in range(0, 35, 7):
            byte = self.data[self.skip(1, "a varint that does not end")]
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                break
        else:
            malformed("a varint that does not end")
        return value

    def take(self, size: int) -> memoryview:
        at = self.skip(size, "a length reaches beyond its end")
        return self.view[at : self.at]

    def _copy(self, size: int, otherwise: str) -> bytes:
        """A few bytes are copied sooner than a view of them is made."""
        at = self.skip(size, otherwise)
        return objects.bytes_at(self.data, at, size)

    def string(self) -> str | None:
        size = self.varint() - 1 if self.flexible else self.int16()
        if size < 0:
            return None
        try:
            return self._copy(size, "a length reaches beyond its end").decode()
        except UnicodeDecodeError:
            malformed("a string is not UTF-8")

    def count(self) -> int:
        """The length of an array; null counts as empty."""
        count = self.varint() - 1 if self.flexible else self.int32()
        if count > self.end - self.at:
            malformed("an array announces more than is there")
        return self.counted(count) if count > 0 else 0

    def strict_string(self, is_nullable: bool) -> Any:
        """As `string`, for one that is stored or repeated in the response."""
        size = self.varint() - 1 if self.flexible else self.int16()
        if size == -1:
            return None if is_nullable else malformed("null in place of a string")
        if size > PIECE_MAX_BYTES:  # decoding cannot pause
            malformed(f"a string of more than {PIECE_MAX_BYTES} bytes")
        try:
            return self._copy(size, "a length reaches beyond its end").decode() if size else ""
        except UnicodeDecodeError:
            malformed("a string is not UTF-8")

    def strict_count(self) -> int:
        """As `count`, but null is malformed. The first byte tells it from an empty array."""
        start = self.at
        count = self.count()
        if not count and (not self.data[start] & 1 if self.flexible else self.data[start]):
            malformed("null in place of an array")
        return count

    def counted(self, count: int) -> int:
        """Charge so many elements to the limit of the request."""
        self._elements_left -= count
        if self._elements_left < 0:
            raise ProtocolError("too many topics and partitions in one request")
        return count

    def skip_records(self) -> int:
        """Move past a field with records, and return their position. Null counts as empty."""
        size = self.varint() - 1 if self.flexible else self.int32()
        return self.skip(max(0, size), "a length reaches beyond its end")

    def tags(self) -> None:
        """Skip the tagged fields at the end of a structure."""
        if self.flexible and (count := self.varint()):
            for _ in sliced_rows(range(self.counted(count))):
                self.varint()
                self.take(self.varint())

    def topic(self, names: TopicNames, by_id: bool) -> tuple[bytes, TopicId, bool]:
        """Read a topic. Returns its raw name or id to echo in the response, its id, and whether it exists.

        The name of a missing topic gets an `absent_id`, so that the rights to it are checked like those to any other.
        """
        if by_id:
            raw: TopicId = self._copy(UUID_BYTES, "a length reaches beyond its end")  # type: ignore[assignment]
            return raw, raw, names.topic_name(raw) is not None
        start = self.at
        name = self.string() or ""
        key, topic_id = objects.bytes_at(self.data, start, self.at - start), names.topic_id(name)
        return key, topic_id or absent_id(name), topic_id is not None
