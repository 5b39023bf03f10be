"""Byte-order marks, UTF-16 and carriage returns in the input of `rk produce`. Layer 5.

Invariant: unless it is told to convert, this module passes every byte on. It never changes a binary line.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import AsyncIterator, Callable
from typing import Final

from raftkafka.text_formats.lines import grouped, read_groups

_MARK: Final = codecs.BOM_UTF8
_WIDE: Final = {
    **dict.fromkeys((codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE), "UTF-32"),
    **dict.fromkeys((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE), "UTF-16"),
}
_BINARY: Final = re.compile(rb"[\x00-\x08\x0e-\x1a\x1c-\x1f]")


class Text:
    """Splits one input into lines. `tell` gets at most one sentence, about what is kept without `convert`."""

    def __init__(self, *, convert: bool, tell: Callable[[str], None] | None) -> None:
        self._convert = convert
        self._tell = None if convert else tell
        self._is_plain = True

    def silent(self) -> Text:
        """For another pass over the same input."""
        return Text(convert=self._convert, tell=None)

    async def groups(self, chunks: AsyncIterator[bytes]) -> AsyncIterator[list[bytes]]:
        """Like `read_groups`. Raises ValueError also for damaged UTF-16."""
        async for group in read_groups(self._in_utf_8(chunks)):
            if self._is_plain or not (self._convert or self._tell):
                yield group
                continue
            cleaned = [part for each in group for part in _cleaned(each)]
            if cleaned != group:
                self._notice("a byte-order mark or carriage returns")
            for part in grouped(cleaned) if self._convert else (group,):
                yield part

    async def _in_utf_8(self, chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        chunk = await anext(chunks, b"")
        while any(mark.startswith(chunk) for mark in _WIDE) and (more := await anext(chunks, b"")):
            chunk += more
        wide = next((name for mark, name in _WIDE.items() if chunk.startswith(mark)), None)
        if wide is not None:
            self._notice(f"the byte-order mark and encoding of {wide}")
        decoder = codecs.getincrementaldecoder(wide)() if wide and self._convert else None
        try:
            while chunk:
                chunk = decoder.decode(chunk).encode() if decoder else chunk
                # Two searches for one byte keep the check of each line away from most inputs.
                self._is_plain = self._is_plain and b"\r" not in chunk and _MARK[:1] not in chunk
                yield chunk
                chunk = await anext(chunks, b"")
            if decoder:
                decoder.decode(b"", final=True)
        except UnicodeDecodeError as error:
            raise ValueError(f"the {wide} text is damaged: {error.reason}") from None

    def _notice(self, what: str) -> None:
        if self._tell is not None:
            self._tell(f"the input has {what}, which the records keep; --text converts them, --raw hides this notice")
            self._tell = None


def _cleaned(line: bytes) -> list[bytes]:
    cleaned = line.removeprefix(_MARK).rstrip(b"\r").split(b"\r")
    return [line] if cleaned == [line] or _BINARY.search(line) else cleaned
