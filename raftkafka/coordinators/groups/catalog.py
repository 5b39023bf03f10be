"""The topics as the groups of one node see them: their ids and sizes, and the names that match a regex."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from raftkafka.coordinators.groups.regexes import TopicRegex, compile_regex
from raftkafka.coordinators.rules.groups.added_partitions import Growth
from raftkafka.coordinators.rules.groups.consumer.partitions import TopicShape
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.ids import TopicId
from raftkafka.model.schedules import is_hidden
from raftkafka.model.slices import pause

CACHE_BYTES_MAX: Final = 128 * 1024 * 1024
"""For the most that the cached regexes and their results could use. That is over 3,000 usual ones."""
RECENT_NAMES_MAX: Final = 10_000
_BYTES_PER_MATCH: Final = 64
_ENTRY_BYTES: Final = 2_048


Test = Callable[[str], bool]
_Key = str | tuple[str, Test]


@dataclass(slots=True)
class _Selection:
    """The names that pass a test. Callers that pause share `unchecked`, so no name is checked twice.

    `position` counts the changes that are taken into account: of names for a regex, and of ACLs for a user, whose names
    are among `matched`. `flipped` must be added to or removed from `names`.
    """

    regex: TopicRegex | None = None
    position: int = -1
    matched: frozenset[str] = frozenset()
    names: frozenset[str] = frozenset()
    unchecked: list[str] = field(default_factory=list)
    flipped: set[str] = field(default_factory=set)
    charged_bytes: int = 0

    def check(self, test: Test) -> None:
        """May pause, also in `test`."""
        while unchecked := self.unchecked:
            name, count = unchecked[-1], len(unchecked)
            passes = test(name)
            if unchecked is self.unchecked and len(unchecked) == count and unchecked[-1] is name:
                unchecked.pop()
                if passes == (name in self.names):
                    self.flipped.discard(name)
                else:
                    self.flipped.add(name)
            pause()
        if self.flipped:
            self.names, self.flipped = self.names ^ self.flipped, set()


class TopicCatalog:
    """The topics as groups see them. `version` rises when a topic is created or deleted, or gains partitions.
    `match_version` rises when a regex subscription may resolve to other topics: the names or the ACLs have changed.
    """

    def __init__(self, image: Image) -> None:
        self.image = image
        self.version = 0
        self.match_version = 0
        self._cache: OrderedDict[_Key, _Selection] = OrderedDict()
        self._cache_bytes = 0
        self._recent: list[str] = []
        """The last names that were created or deleted, of `_position` in all."""
        self._position = 0
        self._acl_changes = 0

    def follow(self, image: Image, changes: Changes) -> None:
        before, self.image = self.image, image
        names_differ = bool(changes.topics_created or changes.topics_deleted)
        if names_differ or before.topic_index().partition_count != image.topic_index().partition_count:
            self.version += 1
        if names_differ or changes.acls:
            self.match_version += 1
        self._acl_changes += changes.acls
        if names_differ:
            self._note_names(before, changes)

    def shape(self, name: str) -> TopicShape | None:
        topic = self.image.topic_by_name(name)
        return None if topic is None else TopicShape(topic.topic_id, len(topic.partitions))

    def growth_of(self, name: str) -> Growth | None:
        """None unless the topic has gained partitions."""
        topic = self.image.topic_by_name(name)
        if topic is None or len(topic.growth) < 2:
            return None
        steps = [(each.stamp.time_ms, each.first) for each in topic.growth[1:]]
        return Growth(topic.topic_id, len(topic.partitions), steps)

    def name_of(self, topic_id: TopicId) -> str | None:
        topic = self.image.topics.get(topic_id)
        return None if topic is None else topic.name

    def matching(self, regex: str, may_describe: Test | None = None) -> frozenset[str]:
        """The topics whose whole name matches, and that the user may describe. Equal tests share their results.

        May pause; the result is then at least as new as the call. While it does not change and stays in the cache, it is
        the same object.

        Raises:
            ApiError: INVALID_REGULAR_EXPRESSION.
        """
        matched = self._matched(regex)
        if may_describe is None:
            return matched
        key = regex, may_describe
        found = self._cache.setdefault(key, _Selection())
        if found.position != self._acl_changes:
            found.unchecked = [*matched, *found.names, *found.flipped]
        elif matched is not found.matched:
            found.unchecked += matched ^ found.matched
        found.position, found.matched = self._acl_changes, matched
        return self._checked(key, found, lambda name: may_describe(name) and name in found.matched)

    def _matched(self, regex: str) -> frozenset[str]:
        found = self._cache.get(regex) or self._cache.setdefault(regex, _Selection(compile_regex(regex)))
        assert found.regex is not None
        fullmatch = found.regex.fullmatch
        if missed := self._position - found.position:
            if missed <= len(self._recent):
                found.unchecked += self._recent[-missed:]
            else:
                found.unchecked = [*self.image.topic_ids, *found.names, *found.flipped]
            found.position = self._position

        def matches(name: str) -> bool:
            topic = self.image.topic_by_name(name)
            if topic is None or is_hidden(name, topic.configs):
                return False
            return fullmatch(name.encode()) is not None

        return self._checked(regex, found, matches)

    def _checked(self, key: _Key, found: _Selection, test: Test) -> frozenset[str]:
        self._charge(key, found)
        found.check(test)
        self._charge(key, found)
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

    def _charge(self, key: _Key, found: _Selection) -> None:
        """Count the memory of an entry, and drop the least recently used others that exceed the limit."""
        if self._cache.get(key) is not found:
            return  # dropped during a pause
        self._cache.move_to_end(key)
        size = len(key if isinstance(key, str) else key[0]) + _BYTES_PER_MATCH * len(found.names)
        size += _ENTRY_BYTES if found.regex is None else found.regex.memory_bytes
        self._cache_bytes += size - found.charged_bytes
        found.charged_bytes = size
        while self._cache_bytes > CACHE_BYTES_MAX and len(self._cache) > 1:
            self._cache_bytes -= self._cache.popitem(last=False)[1].charged_bytes
