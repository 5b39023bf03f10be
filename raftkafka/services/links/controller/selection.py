"""Which topics, groups and ACLs the patterns of a link select."""

from __future__ import annotations

import re
from collections.abc import Callable
from functools import cached_property
from typing import Final

from raftkafka.coordinators.groups.regexes import compile_plain_regex
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.queues import queue_topic_of
from raftkafka.model.retry_topics import source_of
from raftkafka.model.rights import AclBinding, AclResourceType, PatternType
from raftkafka.model.schedules import HIDDEN_PREFIXES, owner_of
from raftkafka.model.topics import INTERNAL_TOPICS, SCHEMAS_TOPIC, SUBJECT_PREFIX, why_illegal
from raftkafka.ports.source import SourceTopic

PATTERN_CHARS_MAX: Final = 20_000
"""Of all patterns of one kind together."""

_INTERNAL: Final = INTERNAL_TOPICS | {"__share_group_state", "__cluster_metadata", "__remote_log_metadata"}
_SEPARATOR: Final = re.compile(r"(\\.|\{[^{}]*\}|\[[^\]]*\])|\s*,\s*")
_NAME: Final = re.compile(r"[\w.-]+", re.ASCII)


class Selection:
    """The patterns of a link. They are compiled on first use, which raises ApiError (INVALID_REGULAR_EXPRESSION).

    A stored pattern that this node cannot compile thus fails the link's tasks, and the link can still be altered.
    """

    def __init__(self, settings: LinkSettings) -> None:
        self._settings = settings

    def check(self) -> None:
        """Compile the patterns now."""
        _ = self._topics, self.has_group

    @cached_property
    def _topics(self) -> Callable[[str], bool]:
        """A default schedule, a retry topic and the state of a queue follow with their topic, unless they are excluded."""
        matches = _matcher(self._settings.topics, self._settings.excluded_topics)
        is_excluded = self.excludes_topic
        return lambda name: any(map(matches, _followed_with(name))) and not is_excluded(name)

    @cached_property
    def has_group(self) -> Callable[[str], bool]:
        return _matcher(self._settings.groups, self._settings.excluded_groups)

    @property
    def named_topics(self) -> list[str]:
        """The patterns that may be plain names."""
        return [each for each in _names(self._settings.topics) if why_illegal(each) is None and self._topics(each)]

    @property
    def named_groups(self) -> list[str]:
        return [each for each in _names(self._settings.groups) if self.has_group(each)]

    @property
    def names_all_groups(self) -> bool:
        """Whether all patterns for groups are plain names, so that no list of the source's groups is needed."""
        return all(_NAME.fullmatch(part) for each in self._settings.groups for part in _joined(each).split("|"))

    @cached_property
    def excludes_topic(self) -> Callable[[str], bool]:
        """Whether the operator has expressly left out a topic. One that no pattern matches does not count."""
        matches = _matcher(self._settings.excluded_topics, ())
        return lambda name: any(map(matches, _followed_with(name)))

    def has_topic(self, topic: SourceTopic) -> bool:
        # A default schedule or a retry topic is marked as internal only to hide it from the patterns of consumers.
        is_internal = topic.name in _INTERNAL or (topic.is_internal and not topic.name.startswith(HIDDEN_PREFIXES))
        return not is_internal and self._topics(topic.name)

    def has_acl(self, acl: AclBinding) -> bool:
        """All ACLs follow, except those that name one topic, subject or group that the link leaves behind."""
        if acl.pattern_type != PatternType.LITERAL or acl.resource_name == "*":
            return True
        if acl.resource_type == AclResourceType.TOPIC:
            return self._topics(SCHEMAS_TOPIC if acl.resource_name.startswith(SUBJECT_PREFIX) else acl.resource_name)
        return acl.resource_type != AclResourceType.GROUP or self.has_group(acl.resource_name)


def _followed_with(name: str) -> set[str]:
    """The topic's name, and those of the topics that it serves."""
    owner = owner_of(name)
    return {name, owner, source_of(owner), queue_topic_of(name) or name}


def _matcher(included: tuple[str, ...], excluded: tuple[str, ...]) -> Callable[[str], bool]:
    if sum(map(len, included + excluded)) > PATTERN_CHARS_MAX:
        text = f"the patterns have more than {PATTERN_CHARS_MAX} characters"
        raise ApiError(ErrorCode.INVALID_REGULAR_EXPRESSION, text)
    wanted = [compile_plain_regex(_joined(each)) for each in included]
    unwanted = [compile_plain_regex(_joined(each)) for each in excluded]

    def matches(name: str) -> bool:
        encoded = name.encode()
        return any(each(encoded) for each in wanted) and not any(each(encoded) for each in unwanted)

    return matches


def _joined(pattern: str) -> str:
    """Turn the commas of a list into alternatives. An escaped comma, or one within braces or brackets, stays."""
    return _SEPARATOR.sub(lambda found: found[1] or "|", pattern)


def _names(patterns: tuple[str, ...]) -> list[str]:
    return [part for each in patterns for part in _joined(each).split("|") if _NAME.fullmatch(part)]
