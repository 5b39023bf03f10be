"""Sends notifications to the service manager: datagrams to `$NOTIFY_SOCKET`, as in sd_notify(3).

Sending never blocks. If it fails, the newest value of each variable is kept and sent with the next message, so
a slow or restarting service manager never stalls the event loop.
"""

from __future__ import annotations

import os
import socket
from collections.abc import Mapping
from typing import Final, Self

STATUS_CHARS_MAX: Final = 400
"""systemd drops messages longer than 4096 bytes."""
_PATH_BYTES_MAX: Final = 107
"""The capacity of `sun_path`."""


class ServiceManager:
    """`watchdog_s` is how long the service may be silent before it is restarted, or None without a watchdog."""

    def __init__(self, address: str, *, watchdog_s: float | None) -> None:
        self.watchdog_s = watchdog_s
        self._address = _socket_address(address)
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self._socket.setblocking(False)
        self._unsent: dict[str, str] = {}

    @classmethod
    def from_environment(cls, environment: Mapping[str, str], *, process_id: int) -> Self | None:
        """Return None if `$NOTIFY_SOCKET` is unset or is not the address of a Unix socket."""
        address = environment.get("NOTIFY_SOCKET", "")
        if address[:1] not in {"/", "@"} or len(os.fsencode(address)) > _PATH_BYTES_MAX:
            return None
        return cls(address, watchdog_s=_watchdog_s(environment, process_id))

    def tell(self, **variables: str) -> bool:
        """Send these and any unsent variables as `KEY=value`. Return False if they must wait for the next call."""
        self._unsent.update({key: _one_line(value) for key, value in variables.items()})
        if not self._unsent:
            return True
        message = "\n".join([f"{key}={value}" for key, value in self._unsent.items()])
        try:
            self._socket.sendto(message.encode("utf-8", "replace"), self._address)
        except OSError:
            # The socket is full or temporarily closed. systemd reopens the same socket after re-executing itself.
            return False
        self._unsent.clear()
        return True

    def close(self) -> None:
        self._socket.close()


def _socket_address(address: str) -> bytes:
    """A leading @ stands for the zero byte of an abstract socket address."""
    encoded = os.fsencode(address)
    return b"\0" + encoded[1:] if encoded.startswith(b"@") else encoded


def _watchdog_s(environment: Mapping[str, str], process_id: int) -> float | None:
    """Read the timeout like sd_watchdog_enabled(3), ignoring variables that were meant for a parent process."""
    microseconds = environment.get("WATCHDOG_USEC", "")
    wanted = environment.get("WATCHDOG_PID", str(process_id))
    if not microseconds.isascii() or not microseconds.isdigit() or wanted != str(process_id):
        return None
    return int(microseconds) / 1e6 or None


def _one_line(value: str) -> str:
    return " ".join(value.split())[:STATUS_CHARS_MAX]
