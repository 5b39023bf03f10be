"""The points and ledgers of a backup, the names of its objects, and the source of a running restore."""

from __future__ import annotations

from dataclasses import replace
from typing import Any, Final

from raftkafka.metadata.image import Image
from raftkafka.model.api.backup import BackupSource, StoreAccess
from raftkafka.model.encoding import cbor
from raftkafka.model.encoding.shape import Shape
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.tiers import Head
from raftkafka.storage.backup import names, points
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Departed, Ledger, Point
from raftkafka.storage.backup.trail import ROW, Extent, Trail
from raftkafka.storage.tier import formats
from tests.compatibility.formats.kinds import Format

_LONG: Final = 5_000_000_000
_TOKEN: Final = 0xF123456789ABCDEF
_TIME_MS: Final = 1_700_000_000_000
_EXTENTS: Final = [
    Extent(at == 1, 70_001 + at, _TOKEN + at, 4_000_000_000, 70_005, 70_006, 4_000_000_007, start, start + 10, 70_008)
    for at, start in enumerate(range(_LONG, _LONG + 40, 10))
]
_HEAD: Final = Head(generation=3, manifest="0000000003-aa.manifest", start=4, end=_LONG, start_epoch=5, last_epoch=6)
_ONE, _OTHER = TopicIdPartition(b"0123456789abcdef", 70_009), TopicIdPartition(b"fedcba9876543210", 0)
_IN_LEDGER: Final = {_ONE: Trail(7, _LONG + 30, True, _TIME_MS, _HEAD, _EXTENTS[:3])}
"""In these values, `rows` lists the extents."""
_IN_POINT: Final = {
    _ONE: Trail(_LONG + 11, _LONG + 40, True, _TIME_MS + 1, _HEAD, _EXTENTS[1:]),
    _OTHER: Trail(0, 9, rows=[]),
}
_KEPT: Final = [PointId(70_010, _TIME_MS, _TOKEN, True), PointId(70_011, _TIME_MS + 1, 12, False)]
_POINT: Final = {
    "floor": 70_012,
    "kept": _KEPT,
    "departed": {b"a deleted topic.": Departed("deleted", 70_010, True)},
    "committing": [_LONG + 13],
    "ledger": ([(70_003, _TOKEN + 14)], _IN_LEDGER),
    "trails": _IN_POINT,
    "cluster_id": "cluster",
}
_POINT_NAME: Final = _KEPT[-1].name("prefix")
_LEDGER_NAME: Final = names.name_of("prefix", (70_003, _TOKEN + 14), names.LEDGER)


def _packed(trails: Any) -> Any:
    return {key: it._replace(rows=b"".join([ROW.pack(*each) for each in it.rows])) for key, it in trails.items()}


def _listed(trails: Any) -> Any:
    return {key: it._replace(rows=list(it.extents())) for key, it in trails.items()}


def _write_point(value: Any) -> bytes:
    parts, base = value["ledger"]
    image = replace(Image.empty(), cluster_id=value["cluster_id"])
    point = Point(*[value[each] for each in Point._fields[:4]], Ledger(parts), {}, image)
    return points.encode(_POINT_NAME, point, points.encode_trails(_packed(value["trails"]), _packed(base)))


def _read_point(content: bytes, expected: Any) -> Any:
    (point, trails), base = points.decode(_POINT_NAME, content), expected["ledger"][1]
    return {each: getattr(point, each) for each in Point._fields[:4]} | {
        "ledger": (point.ledger.parts, base),
        "trails": _listed(points.decode_trails(trails, _packed(base))),
        "cluster_id": point.image.cluster_id,
    }


def _write_name(value: Any) -> bytes:
    if isinstance(value, PointId):
        return value.name("prefix").encode()
    return names.name_of("prefix", value[0], getattr(names, value[1])).encode()


def _read_name(content: bytes, _: Any) -> Any:
    if point := names.parse_point(name := content.decode()):
        return point[1]
    [kind] = [each for each in _KINDS if name.endswith(getattr(names, each))]
    return names.parse_object(name), kind


_KINDS: Final = ("DATA", "LEDGER")
_SOURCE: Final = Shape(BackupSource)
_CLASSES: Final = {
    each.__name__: each
    for each in (BackupSource, Departed, Extent, Head, PointId, StoreAccess, TopicIdPartition, Trail)
}
_LOST: Final = "a backup cannot be restored"
FORMATS: Final = (
    Format(
        name="backup-points",
        head="Points of a backup (*.point, *.partial), each beside the trails of its ledger",
        effect=_LOST,
        more=lambda: {"Point": _POINT, "Point without a ledger": _POINT | {"ledger": ([], {})}},
        write=_write_point,
        read=_read_point,
        names=_CLASSES,
    ),
    Format(
        name="backup-ledgers",
        head="Ledgers of a backup, in one part (*.ledger)",
        effect=_LOST,
        more=lambda: {"Ledger": _IN_LEDGER},
        write=lambda trails: formats.seal(_LEDGER_NAME, points.encode_trails(_packed(trails), {})),
        read=lambda content, _: _listed(points.decode_trails(formats.unseal(_LEDGER_NAME, content), {})),
        names=_CLASSES,
    ),
    Format(
        name="backup-names",
        head="Names of points, and of other objects by their generation, random part and kind",
        effect="nodes do not find a backup, or the sweep takes its objects for garbage",
        more=lambda: {
            "Name, complete point": _KEPT[0],
            "Name, partial point": _KEPT[1],
            **{f"Name, {kind.lower()}": ((70_001, _TOKEN), kind) for kind in _KINDS},
        },
        write=_write_name,
        read=_read_name,
        names=_CLASSES,
    ),
    Format(
        name="backup-sources",
        head="The source of a running restore, before it is encrypted for the metadata",
        effect="a restore that runs during an upgrade does not go on",
        kinds=(BackupSource,),
        write=lambda source: cbor.encode(_SOURCE.encode(source)),
        read=lambda content, _: _SOURCE.decode(cbor.decode(content, size_max=len(content))),
        names=_CLASSES,
    ),
)
