"""The output of `rk`: tables for people, JSON for programs, one line for errors.

Only results go to stdout. The JSON formats are documented in docs/reference/cli-json.md and change only by additions.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Sequence

from raftkafka.model.escaping import printable
from raftkafka.operations.terminal.escaping import unguarded

__all__ = [
    "as_json",
    "counted",
    "joined",
    "line",
    "no_partition",
    "one_line",
    "printable",
    "say",
    "sentence",
    "show",
    "table",
    "warn",
]

_FAILED_ISSUER = "no token from the issuer "
_REFUSED_CERTIFICATE = r"certificate (of \S+ )?is refused: "


def line(text: str) -> None:
    """One line of result."""
    sys.stdout.write(one_line(text) + "\n")


def one_line(text: str) -> str:
    """Prepare text for stdout. On a terminal, a line feed in a name does not begin another line."""
    return printable(text) if "\n" in text and sys.stdout.isatty() else text


def as_json(value: object) -> None:
    """One JSON document on one line."""
    from raftkafka.operations.terminal.json_text import json_text

    is_unicode = sys.stdout.encoding.lower().startswith("utf")
    sys.stdout.write(json_text(value, ascii_only=not is_unicode) + "\n")


def show(result: dict[str, object] | Iterable[str]) -> None:
    """Print a JSON document, or lines of text."""
    if isinstance(result, dict):
        as_json(result)
    else:
        for each in result:
            line(printable(each))
    sys.stdout.flush()


def table(head: Sequence[str], rows: Iterable[Sequence[object]]) -> None:
    """Print aligned columns, separated by two spaces.

    Piped output is plain, for `grep` and `awk`. On a terminal the table fits the window and highlights the header and
    problems.
    """
    texts = [list(head), *([printable(str(cell)) for cell in row] for row in rows)]
    if sys.stdout.isatty():
        from raftkafka.operations.terminal.table import lines

        for each in lines(texts):
            unguarded(sys.stdout).write(each + "\n")
        return
    widths = [max(len(row[column]) for row in texts) for column in range(len(head))]
    for row in texts:
        line("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip())


def say(text: str) -> None:
    """Print one line of progress or an error to stderr."""
    sys.stderr.write(f"rk: {printable(text)}\n")
    sys.stderr.flush()


def sentence(error: BaseException) -> str:
    """Format an error as one line, including the broker's error code if there is one."""
    from raftkafka.model.errors import ApiError

    lines = str(error.message if isinstance(error, ApiError) else error).split("\n")
    # Spaces within a line stay: they may belong to a name in a suggested command.
    text = printable(" ".join(filter(None, map(str.strip, lines))))
    # Kafka's protocol has no code for a refused certificate, and that of a failed login would mislead.
    # So would BROKER_NOT_AVAILABLE for a token issuer that is down.
    has_no_code = re.search(_REFUSED_CERTIFICATE, text) or _FAILED_ISSUER in text
    if isinstance(error, ApiError) and text != error.code.name and not has_no_code:
        return f"{error.code.name}: {text}"
    return text


def joined(parts: Iterable[object], separator: str = ",") -> str:
    """A list of ids or partitions, such as `1,2,3`."""
    return separator.join(map(str, parts))


def counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"


def no_partition(topic: str, partition: int, partitions: int) -> str:
    """The error message for a partition that does not exist."""
    return f"topic {topic!r} has {counted(partitions, 'partition')}, counted from 0: there is no partition {partition}"


def warn(text: str) -> None:
    """Print a warning to stderr in the log format of Kafka's tools."""
    import time

    now = time.time()
    stamp = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(now))
    sys.stderr.write(f"[{stamp},{int(now * 1000) % 1000:03d}] WARN {printable(text)}\n")
    sys.stderr.flush()
