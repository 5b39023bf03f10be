"""Finds the unique records whose work another record does. Pure.

Invariant (S13): a record is needless only if another one with its key is first delivered after it was enqueued. A key that
is forgotten only leads to a further run.

At a unique record's first delivery, the leader notes the partition's end offset. A record with that key below this
offset was written before the job started, so the leader finishes it. A delayed job carries the end offset from the time
of its enqueue. None of this is stored, so a new leader repeats.
"""

from __future__ import annotations

from collections import OrderedDict
from typing import Final

REMEMBERED_MAX: Final = 100_000
"""The number of keys whose last delivery a share-partition remembers."""


class Uniques:
    def __init__(self) -> None:
        self._key_at: dict[int, bytes] = {}
        """The records that wait for their first delivery. `_waiting` has their keys."""
        self._waiting: set[bytes] = set()
        self._delivered_at: OrderedDict[bytes, int] = OrderedDict()
        """For each key, the end offset at the first delivery of its latest record."""

    def __len__(self) -> int:
        return len(self._key_at)

    def is_needless(self, key: bytes, since: int) -> bool:
        return key in self._waiting or since < self._delivered_at.get(key, 0)

    def add(self, offset: int, key: bytes) -> None:
        self._key_at[offset] = key
        self._waiting.add(key)

    def delivered(self, offsets: range, end: int) -> None:
        """`end` is the end offset of the committed records."""
        for key in self.remove(offsets):
            self._delivered_at[key] = end
            self._delivered_at.move_to_end(key)
            if len(self._delivered_at) > REMEMBERED_MAX:
                self._delivered_at.popitem(last=False)

    def remove(self, offsets: range) -> list[bytes]:
        """These records no longer wait. Returns their keys."""
        keys = [self._key_at.pop(each) for each in among(offsets, self._key_at)]
        self._waiting.difference_update(keys)
        return keys


def among(offsets: range, known: dict[int, bytes]) -> list[int]:
    """The offsets that are `known`. Either of the two may be large."""
    if len(offsets) <= len(known):
        return [each for each in offsets if each in known]
    return [each for each in known if each in offsets]
