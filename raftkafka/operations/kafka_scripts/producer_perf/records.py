"""Payloads and keys of `kafka-producer-perf-test.sh`."""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import Final

from raftkafka._input_files import BULK, read_bounded, within_memory
from raftkafka.model.errors import RaftKafkaError

PAYLOADS_MAX: Final = 20_000_000

Of = Callable[[int], bytes]
"""Maps a 0-based record number to its key or value."""


def random_payload(size_bytes: int, dice: random.Random) -> Of:
    """One payload of capital letters for all records, as in Kafka."""
    payload = bytes(dice.choices(range(ord("A"), ord("Z") + 1), k=size_bytes))
    return lambda _: payload


def number(record: int) -> bytes:
    """--payload-monotonic."""
    return b"%d" % record


def from_file(path: str, delimiter: str, dice: random.Random) -> tuple[Of, int]:
    """Payloads drawn from a file, and how many there are. Raises OSError, RaftKafkaError."""
    text, separator = read_bounded(path, BULK), delimiter.encode()
    if text.count(separator) > PAYLOADS_MAX:
        raise RaftKafkaError(f"{path}: has more than {PAYLOADS_MAX:,} payloads, which is the limit")
    # As with Kafka's Scanner, text after the last delimiter counts only if it is not empty.
    payloads = within_memory(path, lambda: text.split(separator))
    if not payloads[-1]:
        payloads.pop()
    if not payloads:
        raise RaftKafkaError(f"File does not exist or empty file provided: {path}")
    return lambda _: dice.choice(payloads), len(payloads)


def key_of(distribution: str, key_range: int, dice: random.Random) -> Of | None:
    """None for records without a key."""
    if distribution == "range":
        return lambda record: b"%d" % (record % key_range)
    if distribution == "random":
        return lambda _: b"%d" % dice.randrange(key_range)
    return None
