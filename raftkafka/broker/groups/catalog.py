"""The topics as the groups of one node see them: their ids and sizes, and the names that match a regex. Layer 3."""

from __future__ import annotations

from collections import OrderedDict
from dataclasses import dataclass, field
from typing import Final

from raftkafka.broker.groups.regexes import TopicRegex, compile_regex
from raftkafka.group.consumer.partitions import TopicShape
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import pause

CACHE_BYTES_MAX: Final = 128 * 1024 * 1024
"""For the most that the cached regexes and their results could use. That is over 3,000 usual ones."""
RECENT_NAMES_MAX: Final = 10_000
_BYTES_PER_MATCH: Final = 64


@dataclass(slots=True)
class _Matches:
    """The names that match one regex. Callers that pause share `unchecked`, so no name is checked twice.

    `position` counts the changed names that are taken into account. `flipped` must be added to or removed from `names`.
    """

    regex: TopicRegex
    position: int = -1
    names: frozenset[str] = frozenset()
    unchecked: list[str] = field(default_factory=list)
    flipped: set[str] = field(default_factory=set)
    charged_bytes: int = 0


class TopicCatalog:
    """`version` rises when a topic is created or deleted, or gains partitions. `match_version` rises when a regex
    subscription may resolve to other topics: the names or the ACLs have changed.
    """

    def __init__(self, image: Image) -> None:
        self.image = image
        self.version = 0
        self.match_version = 0
        self._cache: OrderedDict[str, _Matches] = OrderedDict()
        self._cache_bytes = 0
        self._recent: list[str] = []
        """The last names that were created or deleted, of `_position` in all."""
        self._position = 0

    def follow(self, image: Image, changes: Changes) -> None:
        before, self.image = self.image, image
        names_differ = bool(changes.topics_created or changes.topics_deleted)
        if names_differ or before.topic_index().partition_count != image.topic_index().partition_count:
            self.version += 1
        if names_differ or changes.acls:
            self.match_version += 1
        if names_differ:
            self._note_names(before, changes)

    def shape(self, name: str) -> TopicShape | None:
        topic = self.image.topic_by_name(name)
        return None if topic is None else TopicShape(topic.topic_id, len(topic.partitions))

    def name_of(self, topic_id: TopicId) -> str | None:
        topic = self.image.topics.get(topic_id)
        return None if topic is None else topic.name

    def matching(self, regex: str) -> frozenset[str]:
        """The topics whose whole name matches. May pause; the result is then at least as new as the call.

        While the result does not change and the regex stays in the cache, it is the same object.

        Raises:
            ApiError: INVALID_REGULAR_EXPRESSION.
        """
        found = self._cache.get(regex) or self._cache.setdefault(regex, _Matches(compile_regex(regex)))
        self._charge(regex, found)
        if missed := self._position - found.position:
            if missed <= len(self._recent):
                found.unchecked += self._recent[-missed:]
            else:
                found.unchecked = [*self.image.topic_ids, *found.names, *found.flipped]
            found.position = self._position
        while found.unchecked:
            name = found.unchecked.pop()
            matches = name in self.image.topic_ids and found.regex.fullmatch(name.encode()) is not None
            if matches == (name in found.names):
                found.flipped.discard(name)
            else:
                found.flipped.add(name)
            pause()
        if found.flipped:
            found.names, found.flipped = found.names ^ found.flipped, set()
            self._charge(regex, found)
        return found.names

    def _note_names(self, before: Image, changes: Changes) -> None:
        """A regex that has missed more than the recent names checks all topics."""
        count = len(changes.topics_created) + len(changes.topics_deleted)
        self._position += count
        if count > RECENT_NAMES_MAX:
            self._recent.clear()
            return
        for topic_id in (*changes.topics_created, *changes.topics_deleted):
            topic = self.image.topics.get(topic_id) or before.topics.get(topic_id)
            self._recent.append("" if topic is None else topic.name)
        del self._recent[:-RECENT_NAMES_MAX]

    def _charge(self, regex: str, found: _Matches) -> None:
        """Count the memory of an entry, and drop the least recently used others that exceed the limit."""
        if self._cache.get(regex) is not found:
            return  # dropped during a pause
        self._cache.move_to_end(regex)
        size = len(regex) + found.regex.memory_bytes + _BYTES_PER_MATCH * len(found.names)
        self._cache_bytes += size - found.charged_bytes
        found.charged_bytes = size
        while self._cache_bytes > CACHE_BYTES_MAX and len(self._cache) > 1:
            self._cache_bytes -= self._cache.popitem(last=False)[1].charged_bytes
