"""A point, and its bytes. Layer 2, pure; the functions have marks.

A point is sealed like a manifest: `[floor, [point...], [[topic id, name, number, is tiered]...], [producer id...],
[ledger part...], trails, image]`. `trails` is the CBOR of `[[topic id, partition, start, end, is whole, since, head, first,
last, rows]...]`. Each trail has the rows from `first` to `last` of the ledger's trail, and then its own `rows`. A ledger has
the same form and refers to nothing. It is cut into sealed parts.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType
from typing import Final, NamedTuple

from raftkafka.metadata import snapshot
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.metadata.znodes.tree import INITIAL
from raftkafka.model import cbor
from raftkafka.model.backup import NO_BACKUP
from raftkafka.model.cbor_stream import Stream, array_head
from raftkafka.model.ids import ProducerId, TopicId, TopicIdPartition
from raftkafka.model.shape import Shape
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.ports.object_store import Content
from raftkafka.storage.backup.names import ObjectId, PointId
from raftkafka.storage.backup.trail import Trail, overlap
from raftkafka.storage.tier.formats import seal, unseal

Trails = Mapping[TopicIdPartition, Trail]

NO_TRAIL: Final = Trail()
_HEAD: Final = Shape(Head)


class Ledger(NamedTuple):
    """The trails of an earlier point. Later points store only how theirs differ."""

    parts: Sequence[ObjectId] = ()
    trails: Trails = MappingProxyType({})


class Departed(NamedTuple):
    """A deleted topic, and the last point that has it."""

    name: str
    number: int
    is_tiered: bool


class Point(NamedTuple):
    """`kept` lists the points of the backup, oldest first, and ends with this one. No later point refers to an object with a
    generation below `floor`, unless this one does (O9).
    """

    floor: int
    kept: Sequence[PointId]
    departed: Mapping[TopicId, Departed]
    committing: Sequence[ProducerId]
    ledger: Ledger
    trails: Trails
    image: Image

    @property
    def id(self) -> PointId:
        return self.kept[-1]


def encode_trails(trails: Trails, base: Trails) -> bytes:
    pieces = [array_head(len(trails))]
    for key, trail in sliced(trails.items()):
        first, last = overlap(base.get(key, NO_TRAIL).rows, trail.rows)
        head = None if trail.head == NO_HEAD else _HEAD.encode(trail.head)
        pieces.append(cbor.encode([*key, *trail[:4], head, first, last, trail.between(last - first, trail.length)]))
    return b"".join(pieces)


def decode_trails(content: bytes, base: Trails) -> Trails:
    trails = {}
    for topic_id, index, start, end, is_whole, since_ms, head, first, last, own in Stream(content).items():
        key = TopicIdPartition(topic_id, index)
        rows = base.get(key, NO_TRAIL).between(first, last) + own
        trails[key] = Trail(start, end, is_whole, since_ms, NO_HEAD if head is None else _HEAD.decode(head), rows)
    return trails


def encode(name: str, point: Point, trails: bytes) -> bytes:
    """`trails` is from `encode_trails`. The image loses what no restore uses, and so the secrets of links and listeners."""
    image = replace(
        point.image,
        broker_configs={ALL_BROKERS: point.image.broker_configs.get(ALL_BROKERS, {})},
        links={name: replace(each, sealed_access=b"") for name, each in point.image.links.items()},
        znodes=INITIAL,
        backup=NO_BACKUP,
    )
    departed = [(topic_id, *each) for topic_id, each in point.departed.items()]
    packed_image = b"".join(sliced(snapshot.pieces(image)))
    return seal(name, [point.floor, point.kept, departed, point.committing, point.ledger.parts, trails, packed_image])


def decode(name: str, content: Content) -> tuple[Point, bytes]:
    """The point without the trails of its ledger and its own, and the bytes of its own. Raises as `snapshot.decode`."""
    floor, kept, departed, committing, parts, trails, image = unseal(name, content)
    return Point(
        floor=floor,
        kept=[PointId(*each) for each in kept],
        departed={topic_id: Departed(*each) for topic_id, *each in departed},
        committing=committing,
        ledger=Ledger([(generation, token) for generation, token in parts]),
        trails={},
        image=snapshot.decode(image),
    ), trails
