"""A restore point, and its bytes in the store. Pure.

A *restore point* describes the cluster at one moment: its metadata, and for each partition a *trail*, which lists where its
batches are in the store. Most of a trail is the same from one restore point to the next. So all trails are written now and
then as a *ledger*, and later restore points store only how theirs differ from it.

A restore point is sealed with a checksum, like a manifest of tiered storage:

    [floor, [point id...], [[topic id, name, number, is tiered]...], [producer id...], [ledger part...], trails, image]

`trails` is the CBOR of `[[topic id, partition, start, end, is whole, since, head, first, last, rows]...]`. Each trail has the
rows from `first` to `last` of the ledger's trail, and then its own `rows`. A ledger has the same form and refers to nothing.
It is split into sealed parts.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from types import MappingProxyType
from typing import Final, NamedTuple

from raftkafka.metadata import snapshot
from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.metadata.znodes.tree import INITIAL
from raftkafka.model.backup import NO_BACKUP
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.cbor_stream import Stream, array_head
from raftkafka.model.encoding.shape import Shape
from raftkafka.model.ids import ProducerId, TopicId, TopicIdPartition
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
    """The trails of an earlier restore point. Later ones store only how theirs differ."""

    parts: Sequence[ObjectId] = ()
    """The objects that hold the ledger, in order. A young backup has none."""
    trails: Trails = MappingProxyType({})


class Departed(NamedTuple):
    """A deleted topic that older restore points still have."""

    name: str
    number: int
    """The last restore point that has the topic."""
    is_tiered: bool


class Point(NamedTuple):
    """A restore point: all that is needed to bring back the cluster as it was at one moment."""

    floor: int
    """No later restore point refers to an object with a lower generation, unless this one does too (O9)."""
    kept: Sequence[PointId]
    """The restore points of the backup, oldest first. The last is this one."""
    departed: Mapping[TopicId, Departed]
    committing: Sequence[ProducerId]
    """The producers whose transactions are committed, but may lack markers in the saved logs."""
    ledger: Ledger
    trails: Trails
    image: Image
    """The cluster's metadata."""

    @property
    def id(self) -> PointId:
        return self.kept[-1]


def encode_trails(trails: Trails, base: Trails) -> bytes:
    """The trails as a difference to `base`, which is a ledger's trails or empty. May pause."""
    encoded = [array_head(len(trails))]
    for key, trail in sliced(trails.items()):
        first, last = overlap(base.get(key, NO_TRAIL).rows, trail.rows)
        own_rows = trail.between(last - first, trail.length)
        head = None if trail.head == NO_HEAD else _HEAD.encode(trail.head)
        fields = [*key, trail.start, trail.end, trail.is_whole, trail.since_ms, head, first, last, own_rows]
        encoded.append(cbor.encode(fields))
    return b"".join(encoded)


def decode_trails(content: bytes, base: Trails) -> Trails:
    """The reverse of `encode_trails`, with the same `base`. May pause."""
    trails = {}
    for topic_id, index, start, end, is_whole, since_ms, head, first, last, own_rows in Stream(content).items():
        key = TopicIdPartition(topic_id, index)
        trails[key] = Trail(
            start=start,
            end=end,
            is_whole=is_whole,
            since_ms=since_ms,
            head=NO_HEAD if head is None else _HEAD.decode(head),
            rows=base.get(key, NO_TRAIL).between(first, last) + own_rows,
        )
    return trails


def encode(name: str, point: Point, trails: bytes) -> bytes:
    """The content of the object `name`. `trails` is from `encode_trails`. May pause."""
    departed = [(topic_id, *each) for topic_id, each in point.departed.items()]
    image = b"".join(sliced(snapshot.pieces(_restorable_part(point.image))))
    return seal(name, [point.floor, point.kept, departed, point.committing, point.ledger.parts, trails, image])


def _restorable_part(image: Image) -> Image:
    """The image without what no restore uses. This keeps the secrets of links and listeners out of the store."""
    return replace(
        image,
        broker_configs={ALL_BROKERS: image.broker_configs.get(ALL_BROKERS, {})},
        links={name: replace(link, sealed_access=b"") for name, link in image.links.items()},
        znodes=INITIAL,
        backup=NO_BACKUP,
    )


def decode(name: str, content: Content) -> tuple[Point, bytes]:
    """The restore point without any trails, and the bytes of its trails. May pause, and raises as `snapshot.decode` does.

    The caller reads the ledger's parts, and then passes the bytes to `decode_trails`.
    """
    floor, kept, departed, committing, parts, trails, image = unseal(name, content)
    point = Point(
        floor=floor,
        kept=[PointId(*each) for each in kept],
        departed={topic_id: Departed(*fields) for topic_id, *fields in departed},
        committing=committing,
        ledger=Ledger(parts=[(generation, token) for generation, token in parts]),
        trails={},
        image=snapshot.decode(image),
    )
    return point, trails
