"""Finds the segments that lack bytes which the write journal of their log directory has.

It writes nothing, so the node may run. A running node changes its journal and its segments between two reads, so a
finding counts only if a second comparison repeats it. It also has the end of a segment only in its write cache.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator
from contextlib import closing, suppress
from pathlib import Path

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.escaping import shell_command
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import PartitionIndex, TopicIdPartition
from raftkafka.operations.offline.kafka_files import is_locked
from raftkafka.storage.directory.log_directory import LOCK_FILE, PARTITION_METADATA_FILE, decode_topic_id
from raftkafka.storage.directory.state_format import STATE_FILES
from raftkafka.storage.journal.layout import EXPECTED_FILE, JOURNAL_FILE
from raftkafka.storage.journal.replay import Piece, read_journal
from raftkafka.storage.segment.segment import file_name


@frozen
class Gap:
    """A replay would change the segment `file` from `position` on, where a batch begins.

    Without a position, `file` is damaged in a way that no replay mends. It may then be the journal itself.
    """

    file: str
    position: int | None
    text: str


def journal_gaps(paths: Iterable[str]) -> list[Gap]:
    """At most one gap for each segment among `paths`, and one for each of their journals. Other paths are ignored."""
    by_directory: dict[Path, list[str]] = {}
    for path in paths:
        if path.endswith(".log"):
            by_directory.setdefault(Path(os.path.abspath(path)).parent.parent, []).append(path)
    gaps: list[Gap] = []
    for directory, segments in by_directory.items():
        may_have_journal = any(os.path.exists(directory / name) for name in (JOURNAL_FILE, EXPECTED_FILE, *STATE_FILES))
        if may_have_journal and (first := set(_compare(directory, segments))):
            gaps += [each for each in _compare(directory, segments) if each in first]
    return gaps


def _compare(directory: Path, segments: list[str]) -> Iterator[Gap]:
    logs = {path: Path(os.path.abspath(path)).parent for path in segments}
    keys = {log: key for log in set(logs.values()) if (key := _key_of(log)) is not None}
    journal = str(directory / JOURNAL_FILE)
    try:
        with closing(OsDisk(threads=1)) as disk:
            left = read_journal(disk, str(directory), {key: str(log) for log, key in keys.items()})
    except RaftKafkaError as error:
        yield Gap(file=journal, position=None, text=str(error))
        return
    if left is None:
        return
    if left.damage is not None:
        yield Gap(file=journal, position=None, text=f"records may be missing: {left.damage}")
    for path, log in logs.items():
        of_log = left.pieces.get(keys[log], []) if log in keys else []
        pieces = [each for each in of_log if file_name(each.base_offset) == os.path.basename(path)]
        with suppress(OSError):  # the caller reports a segment that cannot be read
            if pieces and (gap := _gap(path, pieces, directory)) is not None:
                yield gap


def _key_of(log: Path) -> TopicIdPartition | None:
    """None unless a node would replay into this directory."""
    with suppress(OSError):
        text = read_bounded(log / PARTITION_METADATA_FILE, SETTINGS).decode("ascii", "replace")
        named = re.search(r"topic_id:\s*(\S+)", text)
        topic_id, number = decode_topic_id(named[1]) if named else None, log.name.rpartition("-")[2]
        if topic_id is not None and number.isdecimal():
            return TopicIdPartition(topic_id, PartitionIndex(int(number)))
    return None


def _gap(path: str, pieces: list[Piece], directory: Path) -> Gap | None:
    lacking, is_only_short = [], True
    with open(path, "rb") as file:
        size = os.fstat(file.fileno()).st_size
        for _, position, content in pieces:
            if position > size:
                return Gap(file=path, position=None, text=f"bytes {size} to {position} are lost, also in the journal")
            size = max(size, position + len(content))
            file.seek(position)
            if (stored := file.read(len(content))) != content:
                lacking.append(position)
                is_only_short = is_only_short and content.startswith(stored)
    if not lacking or (is_only_short and is_locked(str(directory / LOCK_FILE))):
        return None
    remedy = shell_command("rk log replay", str(directory))
    text = f"lacks bytes that are safe in the write journal: start the node, or run {remedy}"
    return Gap(file=path, position=min(lacking), text=text)
