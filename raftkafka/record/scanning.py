"""Checks the records of a batch in one pass, without decoding keys, values or headers. Pure."""

from array import array
from typing import Final

from raftkafka.record.header import Buffer
from raftkafka.record.outline import Outline
from raftkafka.record.varint import encode_varint

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

TIME_MIN: Final = -(1 << 63)
TIME_MAX: Final = (1 << 63) - 1

SOUND: Final = 0
MISNUMBERED: Final = 1
"""The offset deltas do not ascend within the batch."""
KEYLESS: Final = 2
UNTIMELY: Final = 3
MALFORMED: Final = 4
"""The bytes are not the stated number of records."""

# Compiled, these are C numbers, which other modules cannot import.
_SOUND: Final = SOUND
_MISNUMBERED: Final = MISNUMBERED
_KEYLESS: Final = KEYLESS
_UNTIMELY: Final = UNTIMELY
_MALFORMED: Final = MALFORMED
_NO_TIMESTAMP: Final = -1
_UNLOCKED_FROM_BYTES: Final = 16 << 10
"""A smaller section is checked sooner than another thread can take the GIL and hand it back."""

Listed = tuple[int, array[int], bytes, array[int]]
"""The number of records, the indexes of the first `named_max`, and for the first `explained_max` whether they are KEYLESS
and their times.
"""


@cython.no_gc
@cython.freelist(4)
@cython.cclass
class Scan:
    """What a batch expects of its records, and what `run` has found. The attributes are read-only."""

    def __init__(self, section: Buffer) -> None:
        self.begin(Outline(section), 0, len(section))

    def begin(self, records: Outline, start: int, end: int) -> None:
        """The section is `records.data[start:end]`. `expect` comes next."""
        self._records, self._start, self._end = records, start, end

    def expect(  # noqa: PLR0917 - compiled calls are positional
        self, count: int, last_delta: int, base_ms: int, earliest_ms: int, latest_ms: int, needs_keys: bool
    ) -> None:
        """The section must hold `count` records with times from `earliest_ms` to `latest_ms`, or without a time."""
        self.count, self._last_delta, self._base_ms = count, last_delta, base_ms
        self.earliest_ms, self.latest_ms, self.needs_keys = earliest_ms, latest_ms, needs_keys
        self.flaw = _SOUND
        """The worst flaw. A scan stops at a MALFORMED record."""
        self.flawed = self.first_flawed = 0
        """How many records have that flaw, and the index of the first. That is `count` if bytes follow the last record."""
        self.largest_ms = _NO_TIMESTAMP

    def run(self) -> int:
        """Returns `flaw`."""
        if self._end - self._start < _UNLOCKED_FROM_BYTES:
            self._run()
        else:
            with cython.nogil:
                self._run()
        return self.flaw

    def _run(self) -> None:
        self._records.at, self._records.end = self._start, self._end
        previous = -1
        for index in range(self.count):
            if not self._records.advance():
                self._note(_MALFORMED, index)
                break
            time_ms = self._records.time_ms(self._base_ms)
            self.largest_ms = max(self.largest_ms, time_ms)
            if flaw := self._content_flaw(time_ms):
                self._note(flaw, index)
            elif not previous < self._records.offset_delta <= self._last_delta:
                self._note(_MISNUMBERED, index)
            previous = self._records.offset_delta
        if self.flaw != _MALFORMED and self._records.at != self._end:
            self._note(_MALFORMED, self.count)

    def _content_flaw(self, time_ms: int) -> int:
        """A record without a key is refused for that, whatever its timestamp."""
        if self.needs_keys and self._records.key_size < 0:
            return _KEYLESS
        if self.earliest_ms < time_ms < self.latest_ms or time_ms == _NO_TIMESTAMP:
            return _SOUND
        if not self.earliest_ms <= time_ms <= self.latest_ms or self._records.overflows(self._base_ms):
            return _UNTIMELY
        return _SOUND

    def _note(self, flaw: int, index: int) -> None:
        if flaw > self.flaw:
            self.flaw, self.flawed, self.first_flawed = flaw, 0, index
        if flaw == self.flaw:
            self.flawed += 1

    def list_bad(self, least_flaw: int, named_max: int, explained_max: int) -> Listed:
        """List the records up to a malformed one: all with SOUND, the KEYLESS and UNTIMELY ones, or only the UNTIMELY."""
        indexes = array("i", [0]) * min(self.count, named_max)
        keyless = bytearray(min(self.count, explained_max))
        times_ms = array("q", [0]) * len(keyless)
        self._indexes, self._keyless, self._times_ms = indexes, keyless, times_ms
        named_max, explained_max = len(indexes), len(keyless)
        with cython.nogil:
            listed = self._list(least_flaw, named_max, explained_max)
        return listed, indexes[:listed], bytes(keyless[:listed]), times_ms[:listed]

    def _list(self, least_flaw: int, named_max: int, explained_max: int) -> int:
        self._records.at, self._records.end = self._start, self._end
        listed = 0
        for index in range(self.count):
            if not self._records.advance():
                break
            time_ms = self._records.time_ms(self._base_ms)
            flaw = self._content_flaw(time_ms)
            if flaw >= least_flaw:
                if listed < named_max:
                    self._indexes[listed] = index
                if listed < explained_max:
                    self._keyless[listed], self._times_ms[listed] = flaw == _KEYLESS, time_ms
                listed += 1
        return listed


def renumber(section: Buffer) -> bytearray:
    """The records of `section` with the offset deltas 0, 1, 2 and so on.

    Raises:
        ValueError: a record is malformed.
    """
    records, content, renumbered = Outline(section), bytes(section), bytearray()
    index = 0
    while records.at < records.end:
        if not records.advance():
            raise ValueError("a malformed record")
        before, after = content[records.body_at : records.delta_at], content[records.key_field_at : records.at]
        body = before + encode_varint(index) + after
        renumbered += encode_varint(len(body)) + body
        index += 1
    return renumbered
