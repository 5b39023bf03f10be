"""Finds and records the *gaps* of a restore: the offsets whose records are in missing or damaged objects.

Runs on the controller. Invariants: a gap is left only with the operator's consent, and only if the controller has seen
the damage itself. A leader skips it only once the metadata names it, so that a failover cannot hide it. The name is kept
as the `reason` of the topic's mirror state. A later controller reads that text, so its form must never change.

A transaction that is open where a gap begins is aborted there, so only `read_uncommitted` shows its earlier records.
Its records after the gap end with its own marker, and may be committed without the earlier ones. A lost index, page or
manifest of a tiered partition makes a gap of all the records that it has listed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import aclosing, suppress
from typing import Final, NamedTuple

from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import closed_topics, restoring_topics
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.api.backup_steps import Piece
from raftkafka.model.ids import Offset, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, Content, StoreError
from raftkafka.record.header import iter_headers
from raftkafka.services.backup.downloads import downloaded
from raftkafka.services.backup.reader import BackupReader, LostListingError
from raftkafka.storage.backup.trail import Trail

PROBLEM: Final = ProblemKey(TaskKind.RESTORE)
REMEDY: Final = "to do without what the object has, repeat the restore with --partial"
"""The end of each problem that the operator's consent would solve."""
LIST_CHARS_MAX: Final = 20_000
_SEPARATOR: Final = ", "
_UNTIL: Final = " to "
"""No topic's name has a space, so these two split a stored text in only one way."""
_MORE: Final = "and more in the logs of the controllers"


class Gap(NamedTuple):
    """The offsets from `start` up to `end` of one partition, which the backup has lost."""

    start: Offset
    end: Offset
    cause: str
    """A sentence that names the first of the objects."""

    def text(self, partition_name: str) -> str:
        return f"{partition_name} offsets {self.start}{_UNTIL}{self.end - 1}"


def awaits_consent() -> bool:
    """Whether the running restore stands still at damage that it could skip."""
    problem = node_problems().get(PROBLEM)
    return problem is not None and REMEDY in problem.causes[0]


async def verified(reader: BackupReader, piece: Piece) -> Content:
    """Download one piece, and check it. Raises StoreError."""
    async with aclosing(downloaded(reader, [(None, piece)])) as arriving:
        _, _, content = await anext(arriving)
    if isinstance(content, StoreError):
        raise content
    return content


async def gap_at(reader: BackupReader, prefix: str, key: TopicIdPartition, trail: Trail, offset: Offset) -> Gap | None:
    """What the backup has lost from `offset` on, up to its next sound records. Raises StoreError if the store fails."""
    gap = None
    end = offset
    while end < trail.saved_end:
        lost = await _first_if_lost(reader, prefix, key, trail, end)
        if lost is None:
            break
        end = min(lost.end, trail.saved_end)
        gap = (gap or lost)._replace(end=end)
    return gap


async def widened(reader: BackupReader, prefix: str, key: TopicIdPartition, trail: Trail, gap: Gap) -> Gap:
    """The gap with the batch that follows it, whose offsets the leader needs for abort markers. Raises StoreError."""
    lost = await gap_at(reader, prefix, key, trail, gap.end)
    if lost is not None:
        return gap._replace(end=lost.end)
    async with aclosing(reader.pieces(prefix, key, trail, gap.end)) as pieces:
        piece = await anext(pieces, None)
    if piece is None:
        return gap._replace(end=trail.saved_end)
    content = await verified(reader, piece)
    end = await in_slices(_end_of_batch_at, content, gap.end, piece)
    return gap._replace(end=min(end, trail.saved_end))


def _end_of_batch_at(batches: Content, offset: Offset, piece: Piece) -> Offset:
    """May pause."""
    for _, header in sliced(iter_headers(batches)):
        if header.next_offset > offset:
            return Offset(header.next_offset)
    return piece.end


async def confirm_store(reader: BackupReader, point_name: str) -> None:
    """Raises StoreError if the restore point is missing. A store that is unmounted has lost no object in particular."""
    await reader.get(point_name, range(1))


async def _first_if_lost(
    reader: BackupReader, prefix: str, key: TopicIdPartition, trail: Trail, offset: Offset
) -> Gap | None:
    async with aclosing(reader.pieces(prefix, key, trail, offset)) as pieces:
        try:
            first = await anext(pieces, None)
        except LostListingError as error:
            return Gap(start=offset, end=error.end, cause=str(error))
        if first is None:
            return None
        try:
            await verified(reader, first)
        except BadObjectError as error:
            end = first.end
            with suppress(LostListingError):
                # After a repair of a remote log, the next piece may have the last of these records too.
                following = await anext(pieces, None)
                if following is not None and offset < following.start < end:
                    end = following.start
            return Gap(start=offset, end=end, cause=str(error))
    return None


def record(image: Image, gaps: Mapping[TopicIdPartition, Gap]) -> list[Command]:
    """The commands that add these gaps to those which their topics name. May pause."""
    by_topic: dict[TopicId, list[str]] = {}
    for key, gap in sliced(gaps.items()):
        topic = image.topics.get(key.topic_id)
        if topic is not None and restoring_topics.is_restoring(topic):
            by_topic.setdefault(key.topic_id, []).append(gap.text(f"{topic.name}-{key.partition}"))

    commands: list[Command] = []
    for topic_id, texts in sliced(by_topic.items()):
        topic = image.topics[topic_id]
        assert topic.mirror is not None
        commands.append(closed_topics.moved(topic, topic.mirror.state, _listed([*of_topic(topic), *texts])))
    return commands


def is_recorded(image: Image, key: TopicIdPartition, gap: Gap) -> bool:
    """Whether the topic names this gap, or says that it has more than it names. May pause."""
    topic = image.topics.get(key.topic_id)
    if topic is None:
        return False
    named = of_topic(topic)
    if _MORE in named:
        return True
    start, last = _split(gap.text(f"{topic.name}-{key.partition}"))
    return _last_offsets(named).get(start, -1) >= last


def of_topic(topic: Topic) -> list[str]:
    """The texts of the gaps that a restore has left in this topic."""
    if topic.mirror is None or not topic.mirror.reason:
        return []
    return topic.mirror.reason.split(_SEPARATOR)


def summary(topics: Iterable[Topic]) -> str:
    """The gaps of all these topics, or an empty text. May pause."""
    return _listed([text for topic in sliced(topics) for text in of_topic(topic)])


def _split(text: str) -> tuple[str, int]:
    """A gap's text up to its first offset, and its last offset."""
    start, _, last = text.rpartition(_UNTIL)
    return start, int(last)


def _last_offsets(texts: Sequence[str]) -> dict[str, int]:
    """The last offset of each gap, by the start of its text. Of the gaps with the same start, the widest counts. May pause."""
    found: dict[str, int] = {}
    for start, last in sliced(_split(each) for each in texts if each != _MORE):
        found[start] = max(last, found.get(start, last))
    return found


def _listed(texts: Sequence[str]) -> str:
    """Each gap once, as far as they fit into a note. May pause."""
    listed = _SEPARATOR.join([f"{start}{_UNTIL}{last}" for start, last in _last_offsets(texts).items()])
    if len(listed) > LIST_CHARS_MAX:
        listed, _, _ = listed[:LIST_CHARS_MAX].rpartition(_SEPARATOR)
    elif _MORE not in texts:
        return listed
    return f"{listed}{_SEPARATOR}{_MORE}"
