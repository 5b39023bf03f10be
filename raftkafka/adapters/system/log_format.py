"""The formatter of every log.

Log calls pass users' text as it is. Only this module escapes it, so that it cannot pass for a record of its own.
"""

from __future__ import annotations

import logging
import sys
import threading
import traceback
from collections.abc import Iterable, Iterator

from raftkafka.model.escaping import printable


class EscapingFormatter(logging.Formatter):
    """Writes a message as one line. The lines of a traceback are indented below its heading."""

    def format(self, record: logging.LogRecord) -> str:
        record.message = record.getMessage()
        if self.usesTime():
            record.asctime = self.formatTime(record, self.datefmt)
        parts = [printable(self.formatMessage(record))]
        # Not `record.exc_text`, which another handler's formatter may have filled.
        if record.exc_info:
            parts.append(_indented(_lines(traceback.format_exception(*record.exc_info))))
        if record.stack_info:
            parts.append(_indented(record.stack_info.split("\n")))
        return "\n".join(parts)


def stderr_handler(layout: str, time_layout: str | None = None) -> logging.Handler:
    """The arguments are those of `logging.Formatter`."""
    handler = logging.StreamHandler()
    handler.setFormatter(EscapingFormatter(layout, time_layout))
    return handler


def log_uncaught_errors(log: logging.Logger) -> None:
    """Log the exceptions that Python would print to stderr unescaped."""
    sys.excepthook = lambda _, error, __: log.critical("the process ends with an exception", exc_info=error)
    threading.excepthook = lambda failure: log.error("a thread ends with an exception", exc_info=failure.exc_value)


def _lines(parts: Iterable[str]) -> Iterator[str]:
    for part in parts:
        # Frames begin with a space and have several lines. An exception's message begins with its class.
        yield from part.strip("\n").split("\n") if part.startswith(" ") else [part.strip("\n")]


def _indented(lines: Iterable[str]) -> str:
    return "\n  ".join([printable(each) for each in lines])
