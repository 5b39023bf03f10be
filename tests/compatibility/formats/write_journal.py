"""The write journal of a log directory, and the voids of a log."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.storage.journal import layout
from raftkafka.storage.journal.layout import Head
from raftkafka.storage.journal.voids import VOIDS_FILE, Void, add_void, load_voids
from tests.compatibility.formats.kinds import Format

_HEAD: Final = Head(b"a journal's id..", 5_000_000_001)
_LOG: Final = (b"a topic's id....", 70_002)


def _journals() -> dict[str, Any]:
    """`commits` has the entries by sequence. Each commit was written while those from `durable_below` on were unsynced."""
    commits = {
        5_000_000_001: [
            (_LOG, 5_000_000_003, 70_004, b"bytes of a segment"),
            ((b"another topic...", 0), 0, 0, b"\0"),
        ],
        5_000_000_002: [(_LOG, 5_000_000_003, 70_022, b"and the next ones")],
        5_000_000_003: [(_LOG, 5_000_000_009, 0, b"those of a new segment")],
    }
    return {"Three commits": {"head": _HEAD, "commits": commits, "durable_below": 5_000_000_002}}


def _write_journal(journal: dict[str, Any]) -> bytes:
    head = journal["head"]
    content = layout.encode_head(head)
    for sequence, entries in journal["commits"].items():
        body = b"".join(
            layout.ENTRY_KEY.pack(*log) + layout.ENTRY_PLACE.pack(base_offset, position, len(piece)) + piece
            for log, base_offset, position, piece in entries
        )
        unsynced_from = min(sequence, journal["durable_below"])
        content += layout.commit_header(head.journal_id, sequence, unsynced_from, memoryview(body)) + body
    return content


def _read_journal(content: bytes, _: Any) -> Any:
    head = layout.decode_head(content, layout.JOURNAL_FILE)
    assert head is not None, "the head is refused"
    commits, durable_below = layout.live_commits(content, head)
    entries = {sequence: list(layout.entries_of(commit)) for sequence, commit in commits.items()}
    return {"head": head, "commits": entries, "durable_below": durable_below}


def _write_voids(value: tuple[Head, list[Void]]) -> bytes:
    with TemporaryDirectory() as directory, closing(OsDisk(threads=1)) as disk:
        for void in value[1]:
            add_void(disk, directory, value[0], void)
        return Path(directory, VOIDS_FILE).read_bytes()


def _read_voids(content: bytes, like: tuple[Head, list[Void]]) -> Any:
    with TemporaryDirectory() as directory, closing(OsDisk(threads=1)) as disk:
        Path(directory, VOIDS_FILE).write_bytes(content)
        return like[0], load_voids(disk, directory, like[0])


FORMATS: Final = (
    Format(
        name="write-journal",
        head="The write journal of a log directory (write-journal): its head, and commits with their entries",
        effect="a node that is upgraded after a power loss loses acknowledged records",
        more=_journals,
        write=_write_journal,
        read=_read_journal,
        names={"Head": Head},
    ),
    Format(
        name="journal-voids",
        head="The ranges of a log into which the write journal must not be replayed (journal-voids)",
        effect="a node that is upgraded after a crash loses acknowledged records, or brings back removed ones",
        more=lambda: {
            "A truncation and a compaction": (
                _HEAD,
                [Void(5_000_000_002, 5_000_000_003, 70_004, (1 << 63) - 1), Void(5_000_000_005, 0, 0, 5_000_000_003)],
            )
        },
        write=_write_voids,
        read=_read_voids,
        names={"Head": Head, "Void": Void},
    ),
)
