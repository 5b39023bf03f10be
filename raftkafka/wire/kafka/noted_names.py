"""Notes whether a request names a topic that this node does not know."""

from __future__ import annotations

from typing import Any

from raftkafka.model.ids import TopicId
from raftkafka.wire.kafka.api import TopicNames


class NotedNames:
    """Wraps the `TopicNames` for one request. `missed` is True once a name or an id has not been found."""

    __slots__ = ("_names", "missed")

    def __init__(self, names: TopicNames) -> None:
        self._names = names
        self.missed = False

    def topic_id(self, name: str) -> TopicId | None:
        found = self._names.topic_id(name)
        if found is None:
            self.missed = True
        return found

    def topic_name(self, topic_id: TopicId) -> str | None:
        found = self._names.topic_name(topic_id)
        if found is None:
            self.missed = True
        return found

    def __getattr__(self, name: str) -> Any:
        return getattr(self._names, name)
