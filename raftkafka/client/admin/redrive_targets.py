"""The retry topics to which a redrive sends.

Invariant: nothing is sent while the group's members read a topic without its retry topic, as Kafka's clients do unless
they are told to, or while the group might skip what is sent. The letters would be passed, and their jobs would not run.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from raftkafka.client.admin.job_topics import provide_retry_topic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.retry_topics import retry_topic

if TYPE_CHECKING:
    from raftkafka.client.admin.admin_calls import AdminCalls


class Targets:
    """Those of one run."""

    def __init__(self, admin: AdminCalls, group_id: str) -> None:
        self._admin = admin
        self._group_id = group_id
        self._prepared: set[str] = set()

    def name(self, source: str) -> str:
        return retry_topic(self._group_id, source)

    async def prepare(self, source: str, *, creates: bool) -> None:
        """Raises ApiError."""
        if source in self._prepared:
            return
        subscribed = await self._subscribed()
        name = self.name(source)
        if source in subscribed and name not in subscribed:
            text = f"the members of group {self._group_id!r} would not get the records: let them subscribe to {name}"
            raise ApiError(ErrorCode.INVALID_REQUEST, f"{text}. A Python worker does so if it may read that topic")
        if creates:
            topic = await provide_retry_topic(self._admin, self._group_id, source)
            if topic.names_group is False and name not in subscribed:
                text = f"the group {self._group_id!r} might begin behind the records in {name}. First start its workers"
                raise ApiError(ErrorCode.INVALID_REQUEST, f"{text}, or run `rk cluster upgrade` and `{topic.keeping}`")
        self._prepared.add(source)

    async def _subscribed(self) -> set[str]:
        """Empty if the caller may not know. The retry topic then keeps the records until a member reads them."""
        try:
            (group,) = await self._admin.describe_share_groups([self._group_id])
        except ApiError as error:
            if error.code not in (ErrorCode.GROUP_AUTHORIZATION_FAILED, ErrorCode.TOPIC_AUTHORIZATION_FAILED):
                raise
            return set()
        return {name for member in group.members for name in member.topics}
