"""The names of a cluster's objects. Layer 2, pure.

    PREFIX/owner                                       the token of the cluster that owns the prefix
    PREFIX/topics/TOPIC-ID/PARTITION/STEM.manifest     the chunks and pages of one generation
    PREFIX/topics/TOPIC-ID/PARTITION/STEM.page         older chunks
    PREFIX/topics/TOPIC-ID/PARTITION/STEM.index        the blocks of one chunk, whose batches are in STEM.0, STEM.1, ...
    PREFIX/garbage/TIME-RANDOM                         objects that nothing referred to at that time

A stem is the generation for which the object was written, and a random part. So no name is used twice (O1), and an object
that a later generation does not reach can never be reached again (O9).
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

_NAME: Final = re.compile(rf"[^/]+/{TOPICS}/([0-9a-f]{{32}})/([0-9]+)/(([0-9]+)-[0-9a-f]+)\.[a-z0-9]+")


class Parsed(NamedTuple):
    key: TopicIdPartition
    stem: str
    generation: int


def directory_of(prefix: str, key: TopicIdPartition) -> str:
    return f"{prefix}/{TOPICS}/{key.topic_id.hex()}/{key.partition}"


def new_stem(number: int, random_bits: Callable[[int], int]) -> str:
    return f"{number:010d}-{random_bits(80):020x}"


def stem_of(name: str) -> str:
    return name.rpartition(".")[0]


def parse(name: str) -> Parsed | None:
    """None for a name that no partition's object has."""
    found = _NAME.fullmatch(name)
    if found is None:
        return None
    return Parsed(
        TopicIdPartition(TopicId(bytes.fromhex(found[1])), PartitionIndex(int(found[2]))), found[3], int(found[4])
    )
