"""The bytes of the file `write-journal`. Pure.

All numbers are big-endian. The first page has two copies of the *head*, at positions 0 and 2048. *Commits* fill the rest
as a ring. The file is reused, so it also holds old commits and parts of them.

    head    "RKWJ" | version u16 = 1 | journal id, 16 bytes | first live sequence u64 | CRC32C of these u32
    commit  journal id | sequence u64 | first unsynced sequence u64 | size u32 | CRC32C u32 | entries of that size
    entry   topic id, 16 bytes | partition u32 | segment's base offset u64 | position u32 | size u32 | the segment's bytes

A commit's checksum covers its two sequences and its entries. All commits before the second were durable when it was written.
The id is random and no client learns it, so the content of a record cannot pass for a commit.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from struct import Struct
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.model.errors import StartupError

JOURNAL_FILE: Final = "write-journal"
EXPECTED_FILE: Final = "journal-expected"
"""Below feature level 14, it exists while the logs may rely on a journal. Its lines are version 0, and a size that the
journal has durably reached."""
PAGE_BYTES: Final = 4096
ENTRY: Final = Struct(">16sIQII")
ENTRY_KEY: Final = Struct(">16sI")
ENTRY_PLACE: Final = Struct(">QII")
"""The two halves of `ENTRY`."""
COMMIT: Final = Struct(">16sQQII")

_MAGIC: Final = b"RKWJ"
_VERSION: Final = 1
_HEAD: Final = Struct(">4sH16sQ")
_SEQUENCES: Final = Struct(">QQ")
_CRC: Final = Struct(">I")
_COPY_BYTES: Final = PAGE_BYTES // 2


class Head(NamedTuple):
    """The commits from `first_live` on may be the only durable copy of their bytes. The older ones are ignored."""

    journal_id: bytes
    first_live: int


def encode_head(head: Head) -> bytes:
    """The first page. The copies lie in different sectors, so a torn write leaves at least one whole."""
    fields = _HEAD.pack(_MAGIC, _VERSION, *head)
    return (fields + _CRC.pack(crc32c(fields))).ljust(_COPY_BYTES, b"\0") * 2


def decode_head(content: bytes, path: str) -> Head | None:
    """The newer valid copy, or None if both are damaged.

    Raises:
        StartupError: a later release wrote the file.
    """
    heads = []
    for at in (0, _COPY_BYTES):
        fields, checksum = content[at : at + _HEAD.size], content[at + _HEAD.size : at + _HEAD.size + _CRC.size]
        if fields.startswith(_MAGIC) and checksum == _CRC.pack(crc32c(fields)):
            _, version, journal_id, first_live = _HEAD.unpack(fields)
            if version != _VERSION:
                raise StartupError(
                    f"{path} has version {version}: start the release that wrote it, and stop it cleanly"
                )
            heads.append(Head(journal_id, first_live))
    return max(heads, default=None)


def encode_expected(size_bytes: int) -> bytes:
    return f"0\n{size_bytes}\n".encode("ascii")


def decode_expected(content: bytes) -> int:
    """The size, or 0 if it cannot be read."""
    match = re.fullmatch(rb"0\n([0-9]{1,19})\n", content)
    return 0 if match is None else int(match[1])


def commit_header(journal_id: bytes, sequence: int, unsynced_from: int, entries: memoryview) -> bytes:
    return COMMIT.pack(journal_id, sequence, unsynced_from, len(entries), _checksum(sequence, unsynced_from, entries))


def live_commits(content: bytes, head: Head) -> tuple[dict[int, memoryview], int]:
    """The entries of each valid live commit by sequence, and the sequence below which all commits have been durable.

    The search is by id, so damage hides no later commit.
    """
    found, durable_below, view = {}, head.first_live, memoryview(content)
    at = content.find(head.journal_id, PAGE_BYTES)
    while 0 <= at <= len(content) - COMMIT.size:
        _, sequence, unsynced_from, size, checksum = COMMIT.unpack_from(content, at)
        start, at = at + COMMIT.size, at + 1
        if sequence >= head.first_live:
            entries = view[start : start + size]
            if _checksum(sequence, unsynced_from, entries) == checksum:
                found[sequence], durable_below, at = entries, max(durable_below, unsynced_from), start + size
        at = content.find(head.journal_id, at)
    return found, durable_below


def topics_of_damaged(content: bytes, head: Head, sequence: int) -> set[bytes] | None:
    """The topic ids in a commit that fails its checksum. None unless its entries still fill it exactly."""
    at = content.find(head.journal_id + sequence.to_bytes(8), PAGE_BYTES)
    if not 0 <= at <= len(content) - COMMIT.size:
        return None
    _, _, _, size, _ = COMMIT.unpack_from(content, at)
    at += COMMIT.size
    end, topics = at + size, set()
    while at + ENTRY.size <= end <= len(content):
        topic_id, _, _, _, size = ENTRY.unpack_from(content, at)
        topics.add(topic_id)
        at += ENTRY.size + size
    # The size itself may be damaged. A true end is followed by the next commit, or by zeros up to the end of the page.
    following = content[end : end + min(len(head.journal_id), -end % PAGE_BYTES or PAGE_BYTES)]
    return topics if at == end and (head.journal_id.startswith(following) or not any(following)) else None


def entries_of(commit: memoryview) -> Iterator[tuple[tuple[bytes, int], int, int, memoryview]]:
    """The topic id and partition, base offset, position and bytes of each entry."""
    at, end = 0, len(commit)
    while at < end:
        topic_id, partition, base_offset, position, size = ENTRY.unpack_from(commit, at)
        at += ENTRY.size + size
        yield (topic_id, partition), base_offset, position, commit[at - size : at]


def _checksum(sequence: int, unsynced_from: int, entries: memoryview) -> int:
    return crc32c(entries, crc32c(_SEQUENCES.pack(sequence, unsynced_from)))
