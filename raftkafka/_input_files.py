"""Reads the files that users name, each kind up to a limit. It imports nothing from the package, so any layer with I/O may use it.

Invariant: at most one chunk beyond the limit is read, also from a pipe or a device. A refusal is an OSError with the
file's name and none of its content, so callers report it like a missing file. docs/reference/cli.md states the limits.
"""

from __future__ import annotations

import errno
import io
import mmap
import os
import stat
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import IO, Final, NamedTuple

FilePath = str | os.PathLike[str]


class Limit(NamedTuple):
    """The size that a kind of file may have. `kinds` ends the sentence "the limit for ..."."""

    bytes_max: int
    kinds: str

    @property
    def size(self) -> str:
        return f"{self.bytes_max >> 20:,} MiB"

    def refusal(self, name: FilePath) -> OSError:
        return OSError(errno.EFBIG, f"larger than {self.size}, the limit for {self.kinds}", os.fspath(name))


SECRETS: Final = Limit(1 << 20, "passwords, secrets, tokens and key sets")
SETTINGS: Final = Limit(16 << 20, "settings, certificates and schemas")
LISTS: Final = Limit(128 << 20, "cluster files and lists")
"""A reassignment of 200,000 partitions has about 20 MiB, or 80 MiB with long names and indentation."""
BULK: Final = Limit(1 << 30, "payloads, indexes and snapshots")

VALUES_MAX: Final = 5_000_000
"""Of one JSON, YAML or CSV document. A parsed value takes up to 200 times the memory of its text."""
TOO_MANY_VALUES: Final = f"has more than {VALUES_MAX:,} values, which is the limit"
JSON_MARKS: Final = b",[{"
CSV_MARKS: Final = b",;\t\n"
STDIN: Final = "stdin"

_CHUNK_BYTES: Final = 256 << 10


def read_bounded(path: FilePath, limit: Limit) -> bytes:
    """The content of a file, a pipe or a device. Raises OSError."""
    with open(checked_path(path), "rb") as file:
        if os.fstat(file.fileno()).st_size > limit.bytes_max:
            raise limit.refusal(path)
        return read_stream(file, path, limit)


def read_url(url: str, limit: Limit) -> bytes:
    """The content of the file at a file: URL. Raises OSError or ValueError."""
    import urllib.parse
    import urllib.request

    if urllib.parse.urlsplit(url).scheme != "file":
        raise ValueError("the URL must begin with file:")
    with urllib.request.urlopen(url) as file:  # noqa: S310 - the scheme was checked
        try:
            return read_stream(file, url, limit)
        except OSError as error:
            raise ValueError(error.strerror) from error


def read_stream(stream: IO[bytes], name: FilePath, limit: Limit) -> bytes:
    """The rest of a buffered stream. Raises OSError."""

    def read() -> bytes:
        content = io.BytesIO()
        while True:
            count = content.write(stream.read(_CHUNK_BYTES))
            if content.tell() > limit.bytes_max:
                raise limit.refusal(name)
            # Only the last chunk is short. After it, a terminal would wait for a second Ctrl-D.
            if count < _CHUNK_BYTES:
                return content.getvalue()

    return within_memory(name, read)


@contextmanager
def bounded_path(path: FilePath, limit: Limit) -> Iterator[FilePath]:
    """A path for a library that opens the file itself. A pipe is copied, since it can be read only once. Raises OSError."""
    content = read_bounded(path, limit)
    if os.path.isfile(path):
        yield path
        return
    import tempfile

    with tempfile.NamedTemporaryFile(prefix="raftkafka-") as copy:
        copy.write(content)
        copy.flush()
        yield copy.name


def read_argument(path: FilePath, limit: Limit) -> bytes:
    """The content of a file, or of stdin for `-`. Raises OSError."""
    return read_stream(sys.stdin.buffer, STDIN, limit) if path == "-" else read_bounded(path, limit)


def parse_list[Result](path: FilePath, parse: Callable[[bytes], Result], *, marks: bytes = JSON_MARKS) -> Result:
    """Apply `parse` to a JSON or CSV file within the limits of lists. The text `-` is stdin. Raises OSError."""
    content = read_argument(path, LISTS)
    if has_too_many_values(content, marks):
        raise OSError(errno.EFBIG, TOO_MANY_VALUES, name_of(path))
    return within_memory(name_of(path), lambda: parse(content))


def name_of(path: FilePath) -> str:
    return STDIN if path == "-" else os.fspath(path)


def read_typed_line() -> bytes:
    """The next line of stdin, such as a password. The writer need not close the pipe. Raises OSError."""
    line = sys.stdin.buffer.readline(SECRETS.bytes_max + 1)
    if len(line) > SECRETS.bytes_max:
        raise OSError(errno.EFBIG, f"a line is longer than {SECRETS.size}", STDIN)
    return line


def mapped(path: str) -> memoryview:
    """Map a regular file, which may be larger than the memory. The mapping lasts as long as any view of it. Raises OSError."""
    status = os.stat(checked_path(path))
    if not stat.S_ISREG(status.st_mode):
        raise OSError(errno.EINVAL, "not a regular file", path)
    with open(path, "rb") as file:
        try:
            return memoryview(mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) if status.st_size else b"")
        except OSError as error:
            raise OSError(
                error.errno, f"its {status.st_size:,} bytes cannot be mapped: {error.strerror}", path
            ) from None


def within_memory[Result](name: FilePath, work: Callable[[], Result]) -> Result:
    """Run the reading or parsing of a file. Raises OSError if a file below its limit exceeds a cap on memory."""
    try:
        return work()
    except MemoryError:
        pass  # The end of this block frees what the work has allocated, and the message needs memory too.
    raise OSError(errno.ENOMEM, "too large for the memory that this process may use", os.fspath(name))


def has_too_many_values(content: bytes, marks: bytes = JSON_MARKS) -> bool:
    """Estimate the values before parsing, as the number of `marks`: the characters that begin or separate them."""
    return len(content) > VALUES_MAX and sum(map(content.count, marks)) > VALUES_MAX


def checked_path(path: FilePath) -> FilePath:
    """Raises OSError where Python's own functions raise ValueError."""
    if "\0" in os.fspath(path):
        raise OSError(errno.EINVAL, "the path contains a null character", os.fspath(path))
    return path
