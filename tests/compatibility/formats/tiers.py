"""The objects of tiered partitions, and their names."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.ids import TopicIdPartition
from raftkafka.storage.replica.aborted import ROW, Aborted
from raftkafka.storage.replica.epochs import EpochEntry, EpochHistory
from raftkafka.storage.tier import formats, names
from raftkafka.storage.tier.formats import Block, Entry, Manifest
from tests.compatibility.formats.kinds import Format

_LONG: Final = 5_000_000_000
_STEM: Final = "5000000001-0123456789abcdef0123"
_NAME: Final = f"prefix/topics/{b'0123456789abcdef'.hex()}/70001/{_STEM}"
_EPOCHS: Final = (EpochEntry(3, _LONG), EpochEntry(70_005, _LONG + 15))
_ENTRIES: Final = [
    Entry("0000000007-aa.page", _LONG, _LONG + 10, _LONG + 1, _LONG + 2, _LONG + 3),
    Entry("0000000008-bb.index", _LONG + 10, _LONG + 20, 61, -1, _LONG + 4),
]
_INDEX: Final = {
    "blocks": [
        Block(0, 0, _LONG, _LONG + 10, 70_001, -1, 4_000_000_000),
        Block(1, 70_002, _LONG + 12, _LONG + 20, 70_003, _LONG + 5, 6),
    ],
    "epochs": _EPOCHS,
    "aborted": [Aborted(_LONG + 6, _LONG - 1, _LONG + 21, _LONG + 22)],
    "producers": b"a snapshot, as in producers.txt",
}


def _write_manifest(value: Any) -> bytes:
    return formats.encode_manifest(_NAME + names.MANIFEST, Manifest(value["entries"], EpochHistory(value["epochs"])))


def _read_manifest(content: bytes, _: Any) -> Any:
    found = formats.decode_manifest(_NAME + names.MANIFEST, content)
    return {"entries": list(found.entries), "epochs": found.epochs.entries()}


def _write_index(value: Any) -> bytes:
    aborted = b"".join([ROW.pack(*each) for each in value["aborted"]])
    return formats.encode_index(_NAME + names.INDEX, value["blocks"], value["epochs"], aborted, value["producers"])


def _read_index(content: bytes, _: Any) -> Any:
    found = formats.decode_index(_NAME + names.INDEX, content)
    rows = {"blocks": list(found.blocks), "epochs": found.epochs.entries(), "aborted": list(found.aborted)}
    return rows | {"producers": formats.decode_producers(_NAME + names.INDEX, content)}


def _write_name(value: Any) -> bytes:
    topic_id, partition, generation, kind = value
    stem = names.new_stem(generation, lambda bits: 0x0123456789ABCDEF0123)
    return (
        f"{names.directory_of('prefix', TopicIdPartition(topic_id, partition))}/{stem}{getattr(names, kind)}".encode()
    )


def _read_name(content: bytes, _: Any) -> Any:
    key, _, generation = names.parse(content.decode())
    [kind] = [each for each in _KINDS if content.decode().endswith(getattr(names, each))]
    return *key, generation, kind


_KINDS: Final = ("MANIFEST", "PAGE", "INDEX")
_LIST: Final = "prefix/garbage/1700000000000-0123456789abcdef0123"
_CLASSES: Final = {each.__name__: each for each in (Aborted, Block, Entry, EpochEntry)}
_LOST: Final = "the records that only the object store has cannot be read"
FORMATS: Final = (
    Format(
        name="tier-manifests",
        head="Manifests and pages of tiered partitions (*.manifest, *.page)",
        effect=_LOST,
        more=lambda: {
            "Manifest": {"entries": _ENTRIES, "epochs": _EPOCHS},
            "Page": {"entries": _ENTRIES[1:], "epochs": ()},
        },
        write=_write_manifest,
        read=_read_manifest,
        names=_CLASSES,
    ),
    Format(
        name="tier-indexes",
        head="Indexes of the chunks of tiered partitions (*.index)",
        effect=_LOST,
        more=lambda: {"Index": _INDEX, "Index without transactions": _INDEX | {"aborted": []}},
        write=_write_index,
        read=_read_index,
        names=_CLASSES,
    ),
    Format(
        name="tier-names",
        head="Names of objects: the topic id, the partition, the generation and the kind",
        effect="nodes do not find the objects of a partition, or the sweep takes them for another's",
        more=lambda: {f"Name, {kind.lower()}": (b"0123456789abcdef", 70_001, 7, kind) for kind in _KINDS},
        write=_write_name,
        read=_read_name,
        names={},
    ),
    Format(
        name="tier-garbage",
        head="Lists of the objects that a sweep has found unreferenced",
        effect="garbage stays for another grace period",
        more=lambda: {"Names": [f"{_NAME}.0", _NAME + names.INDEX]},
        write=lambda listed: formats.seal(_LIST, listed),
        read=lambda content, _: formats.unseal(_LIST, content),
        names={},
    ),
)
