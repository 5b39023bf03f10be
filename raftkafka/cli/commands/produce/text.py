"""Byte-order marks, UTF-16 and carriage returns in the input of `rk produce`.

Invariant: unless it is told to convert, this module passes every byte on. It never changes a binary line, which
is one with NUL or similar control bytes. Converting removes byte-order marks, takes CRLF and CR as line ends, and turns
UTF-16 and UTF-32 with a mark into UTF-8.
"""

from __future__ import annotations

import codecs
import re
from collections.abc import AsyncIterator, Callable
from typing import Final

from raftkafka.model.text_files import wide_encoding
from raftkafka.operations.text_formats.lines import grouped, read_groups

_MARK: Final = codecs.BOM_UTF8
_BINARY: Final = re.compile(rb"[\x00-\x08\x0e-\x1a\x1c-\x1f]")


class Text:
    """Splits one input into lines. `tell` gets at most one sentence, about what is not converted."""

    def __init__(self, *, convert: bool, tell: Callable[[str], None] | None) -> None:
        self._convert = convert
        self._tell = tell
        self._is_plain = True

    def silent(self) -> Text:
        """For another pass over the same input."""
        return Text(convert=self._convert, tell=None)

    async def groups(self, chunks: AsyncIterator[bytes]) -> AsyncIterator[list[bytes]]:
        """Like `read_groups`. Raises ValueError also for damaged UTF-16."""
        async for group in read_groups(self._in_utf_8(chunks)):
            if self._convert and self._tell and (why := why_no_text(b"\n".join(group))):
                self._notice(f"a line that is {why}")
            if self._is_plain or not (self._convert or self._tell):
                yield group
                continue
            cleaned = [part for each in group for part in _cleaned(each)]
            if cleaned != group and not self._convert:
                self._notice("a byte-order mark or carriage returns")
            for part in grouped(cleaned) if self._convert else (group,):
                yield part

    async def _in_utf_8(self, chunks: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        chunk = await anext(chunks, b"")
        # A mark has up to four bytes, but a complete line must not wait for them.
        while chunk and len(chunk) < 4 and b"\n" not in chunk and (more := await anext(chunks, b"")):
            chunk += more
        if (wide := wide_encoding(chunk)) and not self._convert:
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
            remedy = "save text as UTF-8" if self._convert else "--text converts them, --raw hides this notice"
            self._tell(f"the input has {what}, which the records keep; {remedy}")
            self._tell = None


def why_no_text(content: bytes) -> str | None:
    """None for text in UTF-8."""
    if b"\0" in content:
        return "binary, or UTF-16 without a byte-order mark"
    return None if content.decode(errors="ignore").encode() == content else "not UTF-8"


def _cleaned(line: bytes) -> list[bytes]:
    cleaned = line.removeprefix(_MARK).rstrip(b"\r").split(b"\r")
    return [line] if cleaned == [line] or _BINARY.search(line) else cleaned
