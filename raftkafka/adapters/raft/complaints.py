"""Logs why this node closes a Raft connection.

A stalled voter, or one with a different secret, is redialled several times a second. Without a limit, the
other nodes would fill their disks with the same line.
"""

from __future__ import annotations

import logging
from typing import Final

from raftkafka.model.limited_log import KEYS_MAX, LimitedLog

AGAIN_S: Final = 30.0


class Complaints:
    """The log of one node's Raft connections. It has at most one line per subject and reason in AGAIN_S seconds."""

    def __init__(self, log: logging.Logger) -> None:
        # Every line that the log can remember gets its turn, so that a few strangers do not hide a voter's line.
        self._log = LimitedLog(log, again_s=AGAIN_S, burst=KEYS_MAX, every_s=AGAIN_S / KEYS_MAX)

    def say(self, subject: str, reason: str, now: float, *, address: str | None = None) -> None:
        """`now` is the loop time in seconds. `address` is logged instead of `subject` but does not affect the limit,
        because each attempt of a peer comes from a different port.
        """
        text = f"closing the Raft connection to {address or subject}: {reason}"
        self._log.write(logging.WARNING, text, now=now, key=(subject, reason))
