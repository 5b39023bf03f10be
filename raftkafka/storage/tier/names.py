"""The names of a cluster's objects in the store. Pure.

    PREFIX/owner                                       the token of the cluster that owns the prefix
    PREFIX/topics/TOPIC-ID/PARTITION/STEM.manifest     the list of the partition's remote segments and pages
    PREFIX/topics/TOPIC-ID/PARTITION/STEM.page         a list of older remote segments
    PREFIX/topics/TOPIC-ID/PARTITION/STEM.index        the index of one remote segment
    PREFIX/topics/TOPIC-ID/PARTITION/STEM.0, STEM.1    the parts of that remote segment, which have its batches
    PREFIX/garbage/TIME-RANDOM                         a garbage list: the objects that nothing referred to at that time

Each upload writes a new manifest, with the next *generation* of its partition. A *stem* is the generation for which an object
was written, and a random number. So no name is used twice (O1). A manifest adds only objects of its own generation to those
of the manifest before, so an object that a later generation does not reach can never be reached again (O9).

The index of a remote segment has the checksums of its 2 MB *blocks*, every aborted transaction that overlaps it, and
the producers at its end.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import Final, NamedTuple

from raftkafka.model.ids import PartitionIndex, TopicId, TopicIdPartition

OWNER: Final = "owner"
TOPICS: Final = "topics"
GARBAGE: Final = "garbage"
MANIFEST: Final = ".manifest"
PAGE: Final = ".page"
INDEX: Final = ".index"

_OBJECT_OF_PARTITION: Final = re.compile(
    rf"[^/]+/{TOPICS}/(?P<topic_id>[0-9a-f]{{32}})/(?P<partition>[0-9]+)/"
    r"(?P<stem>(?P<generation>[0-9]+)-[0-9a-f]+)\.[a-z0-9]+"
)


class Parsed(NamedTuple):
    """What the name of a partition's object says."""

    key: TopicIdPartition
    stem: str
    generation: int


def directory_of(prefix: str, key: TopicIdPartition) -> str:
    """The directory with all objects of a partition."""
    return f"{prefix}/{TOPICS}/{key.topic_id.hex()}/{key.partition}"


def new_stem(number: int, random_bits: Callable[[int], int]) -> str:
    """A unique stem that begins with `number`, which is usually a generation."""
    return f"{number:010d}-{random_bits(80):020x}"


def stem_of(name: str) -> str:
    """The name without its suffix."""
    return name.rpartition(".")[0]


def last_part(name: str) -> str:
    """The name without its directory."""
    return name.rpartition("/")[2]


def part_name(stem: str, part: int) -> str:
    """The object with some batches of a remote segment. Parts count from 0."""
    return f"{stem}.{part}"


def parse(name: str) -> Parsed | None:
    """Read a full name. None for a name that no partition's object has."""
    found = _OBJECT_OF_PARTITION.fullmatch(name)
    if found is None:
        return None
    key = TopicIdPartition(TopicId(bytes.fromhex(found["topic_id"])), PartitionIndex(int(found["partition"])))
    return Parsed(key=key, stem=found["stem"], generation=int(found["generation"]))


def new_garbage_list(prefix: str, now_ms: int, random_bits: Callable[[int], int]) -> str:
    """A unique name for a garbage list that is written now."""
    return f"{prefix}/{GARBAGE}/{new_stem(now_ms, random_bits)}"


def time_of_garbage_list(name: str) -> int | None:
    """When a garbage list was written, in milliseconds since the epoch. None if the name has no time."""
    digits, _, _ = last_part(name).partition("-")
    if not digits.isdecimal():
        return None
    return int(digits)
