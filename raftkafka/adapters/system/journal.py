"""Sends structured log records to the systemd journal, using its native protocol.

Each record is one datagram to `/run/systemd/journal/socket`. A stalled journal must not block the event loop:
the first record waits WAIT_MAX_S, later ones are dropped without waiting, and the next delivered record reports the
number dropped. If the journal is unreachable, or a record is too large for a datagram, its lines go to stderr with the
`<N>` prefix of sd-daemon(3).
"""

from __future__ import annotations

import logging
import os
import socket
import struct
import sys
from collections.abc import Iterator, Mapping
from typing import Final, TextIO

from raftkafka.adapters.system.log_format import EscapingFormatter
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.escaping import printable
from raftkafka.model.ids import TopicIdPartition

JOURNAL_SOCKET: Final = "/run/systemd/journal/socket"
IDENTIFIER: Final = "raftkafka"
WAIT_MAX_S: Final = 0.05
_EXTRAS: Final = {"topic": "RAFTKAFKA_TOPIC", "partition": "RAFTKAFKA_PARTITION", "group": "RAFTKAFKA_GROUP"}


def goes_to_journal(environment: Mapping[str, str], descriptor: int) -> bool:
    """Whether `descriptor` is connected to the journal, that is, `$JOURNAL_STREAM` names its device and inode."""
    device, colon, inode = environment.get("JOURNAL_STREAM", "").partition(":")
    if not colon:
        return False
    try:
        status = os.fstat(descriptor)
    except OSError:
        return False
    return (device, inode) == (str(status.st_dev), str(status.st_ino))


class JournalHandler(logging.Handler):
    """A log handler that writes to systemd's journal. `node_id` is added to every record, once it is known."""

    def __init__(self, *, path: str = JOURNAL_SOCKET, fallback: TextIO | None = None) -> None:
        super().__init__()
        self.setFormatter(EscapingFormatter())
        self.node_id: int | None = None
        self._path = path
        self._fallback = fallback
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, struct.pack("ll", 0, int(WAIT_MAX_S * 1e6)))
        self._left_out = 0

    def emit(self, record: logging.LogRecord) -> None:
        try:
            self._send_or_print(record)
        except Exception:  # noqa: BLE001 - as in every logging handler, a bad log call must not fail the caller
            self.handleError(record)

    def close(self) -> None:
        self._socket.close()
        super().close()

    def _send_or_print(self, record: logging.LogRecord) -> None:
        message = self.format(record)
        if self._left_out:
            message += f" (and {self._left_out} records before this one were dropped because the journal was too slow)"
        datagram = b"".join(_fields(_of(record, message, self.node_id)))
        try:
            self._socket.sendto(datagram, socket.MSG_DONTWAIT if self._left_out else 0, self._path)
        except BlockingIOError:
            self._left_out += 1
        except OSError:
            # The journal has stopped or is restarting, or the record is too large.
            self._print(record, message)
        else:
            self._left_out = 0

    def _print(self, record: logging.LogRecord, message: str) -> None:
        stream = self._fallback if self._fallback is not None else sys.stderr
        level = priority(record.levelno)
        for line in message.splitlines():
            stream.write(f"<{level}>{record.name} {line}\n")
        stream.flush()


def priority(level: int) -> int:
    """syslog's number for a level of `logging`."""
    if level >= logging.CRITICAL:
        return 2
    if level >= logging.ERROR:
        return 3
    if level >= logging.WARNING:
        return 4
    return 6 if level >= logging.INFO else 7


def _of(record: logging.LogRecord, message: str, node_id: int | None) -> Iterator[tuple[str, str]]:
    yield "MESSAGE", message
    yield "PRIORITY", str(priority(record.levelno))
    yield "SYSLOG_IDENTIFIER", IDENTIFIER
    yield "LOGGER", record.name
    yield "CODE_FILE", record.pathname
    yield "CODE_LINE", str(record.lineno)
    yield "CODE_FUNC", record.funcName or ""
    if node_id is not None:
        yield "RAFTKAFKA_NODE", str(node_id)
    yield from _places(record)


def _places(record: logging.LogRecord) -> Iterator[tuple[str, str]]:
    """Yield the topic, partition and group fields of a record, taken from its arguments and from `extra`."""
    for argument in record.args if isinstance(record.args, tuple) else ():
        if isinstance(argument, Partition):
            yield "RAFTKAFKA_TOPIC", argument.topic
            argument = argument.topic_partition  # noqa: PLW2901
        if isinstance(argument, TopicIdPartition):
            yield "RAFTKAFKA_TOPIC_ID", argument.topic_id.hex()
            yield "RAFTKAFKA_PARTITION", str(argument.partition)
    for name, field in _EXTRAS.items():
        if name in record.__dict__:
            yield field, printable(str(record.__dict__[name]))


def _fields(fields: Iterator[tuple[str, str]]) -> Iterator[bytes]:
    """Encode the fields. A value that contains a line feed gets a length prefix, so it cannot inject another field."""
    for name, value in fields:
        content = value.encode("utf-8", "backslashreplace")
        if b"\n" in content:
            yield b"%b\n%b%b\n" % (name.encode(), struct.pack("<Q", len(content)), content)
        else:
            yield b"%b=%b\n" % (name.encode(), content)
