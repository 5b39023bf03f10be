"""The topics that a question or a plan is about.

Another client may delete a topic and create it again before the change is made. Invariant: the change spares the new topic.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.model.api.cluster import TopicMetadata


class AskedTopics:
    """A request that can carry a topic's id takes it from `described`. For the others, `check_same` is the only guard."""

    def __init__(self, described: Iterable[TopicMetadata] = ()) -> None:
        self.described = {each.name: each for each in described}

    async def note(self, admin: Admin, names: Iterable[str]) -> None:
        self.described |= {each.name: each for each in await admin.known_topics(names)}

    async def check_same(self, admin: Admin, names: Iterable[str] | None = None) -> None:
        """Raises ApiError if a noted topic, or one among `names`, has another id now. Without any, it sends no request."""
        noted = [each for each in (self.described if names is None else names) if each in self.described]
        for each in await admin.known_topics(noted) if noted else ():
            if each.topic_id != self.described[each.name].topic_id:
                message = f"topic {each.name} was deleted and created again after the question or the plan, and stays as it is"
                raise ApiError(ErrorCode.INCONSISTENT_TOPIC_ID, message)
