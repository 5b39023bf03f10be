"""Compares the demo's input with its output. Pure.

Without idempotence, a lost acknowledgement can leave a line in the log twice. The check therefore uses the acknowledged
offsets: each must hold the line that was sent, in order. Other lines count as extra copies. As a check independent of
the producer's report, the lines read at those offsets must together equal the input.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Sequence
from typing import Any

from raftkafka.model.frozen import frozen


@frozen
class PartitionVerdict:
    partition: int
    lines_in: int
    lines_out: int
    extra_copies: int
    sha256_in: str
    sha256_out: str
    in_order: bool

    @property
    def equal(self) -> bool:
        """Whether every acknowledged line was read back at its acknowledged offset."""
        return self.in_order and self.lines_in == self.lines_out and self.sha256_in == self.sha256_out


class PartitionCheck:
    """One partition, line by line: `delivered` is its entry in the report of `rk produce`; found lines go into `found`."""

    def __init__(self, delivered: dict[str, Any], found: Counter[bytes]) -> None:
        self._delivered = delivered
        self._ranges: Sequence[Sequence[int]] = delivered["ranges"]
        self._range = 0
        self._found = found
        self._digest = hashlib.sha256()
        self._lines_out = 0
        self._extra_copies = 0
        self._in_order = True
        self._previous = -1

    def take(self, offset: int, line: bytes) -> None:
        """The next line that was read."""
        if offset <= self._previous:
            self._in_order = False
        self._previous = offset
        ranges = self._ranges
        while self._range < len(ranges) and offset > ranges[self._range][1]:
            self._range += 1
        if self._range == len(ranges) or offset < ranges[self._range][0]:
            self._extra_copies += 1
            return
        self._lines_out += 1
        self._digest.update(line + b"\n")
        self._found[line] += 1

    def verdict(self) -> PartitionVerdict:
        return PartitionVerdict(
            partition=self._delivered["partition"],
            lines_in=self._delivered["lines"],
            lines_out=self._lines_out,
            extra_copies=self._extra_copies,
            sha256_in=self._delivered["sha256"],
            sha256_out=self._digest.hexdigest(),
            in_order=self._in_order,
        )


def failover_ms(acks: Sequence[Sequence[float]], killed_at_ms: float) -> float | None:
    """The time from the kill to the new leader's first acknowledgement; None if there was none.

    A response from the dead leader may still be in a socket buffer, so this uses the acknowledgement that ends the
    longest pause rather than the first one after the kill.
    """
    times = [at_ms for at_ms, _, _ in acks]
    pauses = [
        (later - earlier, later)
        for earlier, later in zip([killed_at_ms, *times], times, strict=False)
        if later > killed_at_ms
    ]
    return max(pauses)[1] - killed_at_ms if pauses else None
