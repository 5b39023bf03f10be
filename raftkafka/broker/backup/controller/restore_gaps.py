"""Finds and records the *gaps* of a restore: the offsets whose records are in missing or damaged objects.

Layer 3, on the controller. Invariants: a gap is left only with the operator's consent, and only if the controller has seen
the damage itself. A leader skips it only once the metadata names it, so that a failover cannot hide it. The name is kept
as the `reason` of the topic's mirror state, which is a text for the operator.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import aclosing, suppress
from typing import Final, NamedTuple

from raftkafka.broker.backup.downloads import downloaded
from raftkafka.broker.backup.reader import BackupReader, LostListingError
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import closed_topics, restoring_topics
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.api.backup_steps import Piece
from raftkafka.model.ids import Offset, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, Content, StoreError
from raftkafka.storage.backup.trail import Trail

PROBLEM: Final = ProblemKey(TaskKind.RESTORE)
REMEDY: Final = "to do without what the object has, repeat the restore with --partial"
"""The end of each problem that the operator's consent would solve."""
LIST_CHARS_MAX: Final = 20_000
_SEPARATOR: Final = ", "
_MORE: Final = "and more in the logs of the controllers"


class Gap(NamedTuple):
    """The offsets from `start` up to `end` of one partition, which the backup has lost."""

    start: Offset
    end: Offset
    cause: str
    """A sentence that names the first of the objects."""

    def text(self, partition_name: str) -> str:
        return f"{partition_name} offsets {self.start} to {self.end - 1}"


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
    """Whether the topic names this gap, or says that it has more than it names."""
    topic = image.topics.get(key.topic_id)
    if topic is None:
        return False
    named = of_topic(topic)
    return _MORE in named or gap.text(f"{topic.name}-{key.partition}") in named


def of_topic(topic: Topic) -> list[str]:
    """The texts of the gaps that a restore has left in this topic."""
    if topic.mirror is None or not topic.mirror.reason:
        return []
    return topic.mirror.reason.split(_SEPARATOR)


def summary(topics: Iterable[Topic]) -> str:
    """The gaps of all these topics, or an empty text. May pause."""
    return _listed([text for topic in sliced(topics) for text in of_topic(topic)])


def _listed(texts: Iterable[str]) -> str:
    """Each text once, as far as they fit into a note."""
    unique = dict.fromkeys(texts)
    listed = _SEPARATOR.join([each for each in unique if each != _MORE])
    if len(listed) > LIST_CHARS_MAX:
        listed, _, _ = listed[:LIST_CHARS_MAX].rpartition(_SEPARATOR)
    elif _MORE not in unique:
        return listed
    return f"{listed}{_SEPARATOR}{_MORE}"
