"""Tells what `rk link delete` would lose, for its question."""

from __future__ import annotations

from raftkafka.cli.commands.topic.losses import of_topics
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.asked_topics import AskedTopics
from raftkafka.model.api.links import MirrorState


async def losses_of(admin: Admin, name: str, asked: AskedTopics, *, with_topics: bool) -> list[str]:
    """Raises ApiError, as the deletion would, if the link is missing or hidden."""
    (link,) = await admin.describe_links(name)
    copies = [each.name for each in link.topics if with_topics and each.state is not MirrorState.PROMOTED]
    await asked.note(admin, copies)
    return [f"link {name} with its credentials", *(await of_topics(admin, copies) if copies else ())]
