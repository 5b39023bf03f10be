"""The serial records of one share-partition, in one line for each key. Pure.

The first unfinished record of a key is its *head*. Invariant (S11): a key has one head, and the others follow by offset.
"""

from __future__ import annotations

from array import array
from collections.abc import Callable
from dataclasses import dataclass

from raftkafka.coordinators.rules.shares.uniques import among


@dataclass(slots=True)
class _Lane:
    """The records behind a head. The first `passed` of the `offsets` have left."""

    offsets: array[int]
    passed: int = 0

    def pop(self) -> int | None:
        if self.passed == len(self.offsets):
            return None
        offset, self.passed = self.offsets[self.passed], self.passed + 1
        if 2 * self.passed > len(self.offsets):
            del self.offsets[: self.passed]
            self.passed = 0
        return offset


class Lanes:
    def __init__(self) -> None:
        self._heads: dict[int, bytes] = {}
        self._lanes: dict[bytes, _Lane] = {}

    def add(self, offset: int, key: bytes) -> bool:
        """Offsets must ascend. Returns whether the record is the head of its key."""
        if (lane := self._lanes.get(key)) is not None:
            lane.offsets.append(offset)
            return False
        self._heads[offset], self._lanes[key] = key, _Lane(array("q"))
        return True

    def heads(self, offsets: range) -> list[int]:
        return among(offsets, self._heads)

    def advance(self, head: int, is_unfinished: Callable[[int], bool]) -> int | None:
        """The head has ended. Returns its successor."""
        key = self._heads.pop(head)
        lane = self._lanes[key]
        while (offset := lane.pop()) is not None:
            if is_unfinished(offset):
                self._heads[offset] = key
                return offset
        del self._lanes[key]
        return None
