"""Chooses a record's partition as the Java client does. Pure: randomness is an argument."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from random import Random

from raftkafka.client.producer.appending import Sticky, partition_by_key

__all__ = ["Partitioner", "StickyChoice", "partition_by_key"]

Partitioner = Callable[[bytes, int], int]
"""`(key, partition count) -> partition`, for records that have a key."""


class StickyChoice(Sticky):
    """Sends keyless records to one partition until it has received `switch_bytes`, then switches (KIP-794).

    A few full batches cost less than many small ones. Partitions that have a leader are preferred.
    """

    __slots__ = ("_random",)

    def __init__(self, *, switch_bytes: int, random: Random) -> None:
        super().__init__(switch_bytes)
        self._random = random

    def choose(self, size_bytes: int, partitions: int, available: Callable[[], Sequence[int]]) -> int:
        """Return the partition for the next `size_bytes`. `available` lists those with a leader; only a switch calls
        it.
        """
        if not self.stays(partitions):
            candidates = available() or range(partitions)
            others = [partition for partition in candidates if partition != self.current]
            self.current = self._random.choice(others or candidates)
            self.given_bytes = 0
        self.given_bytes += size_bytes
        return self.current
