"""Keeps control characters away from terminals.

If stdout or stderr is a terminal, it is replaced by a stream that escapes whatever any command writes, as text or as
bytes. Pipes and files are left alone. Our own colors and cursor movements go through `unguarded`.
"""

from __future__ import annotations

import io
import sys
from typing import TYPE_CHECKING, TextIO

from raftkafka.model.escaping import without_controls

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer


class _Escaping(io.RawIOBase):
    def __init__(self, terminal: TextIO) -> None:
        self.terminal = terminal
        self.name = terminal.name

    def write(self, content: ReadableBuffer, /) -> int:
        given = bytes(content)
        self.terminal.flush()
        self.terminal.buffer.write(for_terminal(given, self.terminal.encoding))
        self.terminal.buffer.flush()
        return len(given)

    def writable(self) -> bool:
        return True

    def isatty(self) -> bool:
        return True

    def fileno(self) -> int:
        return self.terminal.fileno()


def for_terminal(content: bytes, encoding: str) -> bytes:
    """Escape control characters, and bytes that are invalid in the terminal's encoding."""
    return without_controls(content.decode(encoding, "backslashreplace")).encode(encoding, "backslashreplace")


def guard(stream: TextIO) -> TextIO:
    """Return an escaping stream for a terminal, and any other stream as it is."""
    if not stream.isatty():
        return stream
    return io.TextIOWrapper(_Escaping(unguarded(stream)), stream.encoding, stream.errors, write_through=True)


def unguarded(stream: TextIO) -> TextIO:
    """The terminal behind a guarded stream. The caller escapes all text that is not its own."""
    buffer = getattr(stream, "buffer", None)
    return buffer.terminal if isinstance(buffer, _Escaping) else stream


def clear_screen() -> None:
    """Does nothing unless stdout is a terminal."""
    if sys.stdout.isatty():
        unguarded(sys.stdout).write("\x1b[H\x1b[2J")
