"""The topics as the groups of one node see them: their ids and sizes, and the names that match a regex. Layer 3."""

from __future__ import annotations

from raftkafka.group.consumer.partitions import TopicShape
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicId
from raftkafka.model.slices import sliced


class TopicCatalog:
    """`version` rises when a topic is created or deleted, or gains partitions. `match_version` rises when a regex
    subscription may resolve to other topics: the names or the ACLs have changed.
    """

    def __init__(self, image: Image) -> None:
        self.image = image
        self.version = 0
        self.match_version = 0

    def follow(self, image: Image, changes: Changes) -> None:
        before, self.image = self.image, image
        names_differ = bool(changes.topics_created or changes.topics_deleted)
        if names_differ or before.topic_index().partition_count != image.topic_index().partition_count:
            self.version += 1
        if names_differ or changes.acls:
            self.match_version += 1

    def shape(self, name: str) -> TopicShape | None:
        topic = self.image.topic_by_name(name)
        return None if topic is None else TopicShape(topic.topic_id, len(topic.partitions))

    def name_of(self, topic_id: TopicId) -> str | None:
        topic = self.image.topics.get(topic_id)
        return None if topic is None else topic.name

    def matching(self, regex: str) -> frozenset[str]:
        """The topics whose whole name matches. May pause; the result is then at least as new as the call.

        Raises:
            ApiError: INVALID_REGULAR_EXPRESSION.
        """
        import re2

        try:
            pattern = re2.compile(regex)
        except re2.error as error:
            raise ApiError(ErrorCode.INVALID_REGULAR_EXPRESSION, str(error)) from None
        return frozenset([name for name in sliced(self.image.topic_ids) if pattern.fullmatch(name)])
