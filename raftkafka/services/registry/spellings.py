"""What the parser has found out about stored versions, with an index for the search.

This is a cache: it is filled by requests, differs between nodes, and is never stored.
"""

from __future__ import annotations

from bisect import insort
from typing import NamedTuple


class Reading(NamedTuple):
    """The outcome of parsing a stored version."""

    keys: tuple[int, ...] = ()
    """A hash for each way in which another spelling can equal it. It is valid in this process only."""
    fault: str | None = None
    """Why it does not parse here."""


class Spellings:
    """The readings of versions by subject and number, and the numbers by subject and key."""

    def __init__(self) -> None:
        self._readings: dict[str, dict[int, Reading]] = {}
        self._numbers: dict[tuple[str, int], list[int]] = {}

    def get(self, subject: str, number: int) -> Reading | None:
        readings = self._readings.get(subject)
        return readings.get(number) if readings else None

    def count(self, subject: str) -> int:
        """How many versions of the subject have a reading."""
        return len(self._readings.get(subject, ()))

    def numbers(self, subject: str, key: int) -> list[int]:
        """The versions with this key, newest first."""
        return self._numbers.get((subject, key), [])[::-1]

    def put(self, subject: str, number: int, reading: Reading) -> None:
        self.forget(subject, number)
        self._readings.setdefault(subject, {})[number] = reading
        for key in set(reading.keys):
            insort(self._numbers.setdefault((subject, key), []), number)

    def forget(self, subject: str, number: int) -> None:
        if self.get(subject, number) is None:
            return
        for key in set(self._readings[subject].pop(number).keys):
            self._numbers[subject, key].remove(number)
            if not self._numbers[subject, key]:
                del self._numbers[subject, key]
        if not self._readings[subject]:
            del self._readings[subject]
