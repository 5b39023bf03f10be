"""Frees the names that a running restore needs, if empty topics have them.

Runs on the controller. Invariant: a topic is deleted only after all its leaders have confirmed, under the hold, that
it is empty. A topic with records stays open, and the restore waits for the operator.

An empty topic is closed before it is replaced. A deletion right after a check could lose a write in between. A leader
that knows of the closing takes no more writes, so its report of an empty log is final.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

from raftkafka.broker.controller.context import ControllerContext, Plan
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.apply import apply_all
from raftkafka.metadata.commands import Command, DeleteTopic
from raftkafka.metadata.decide import restores
from raftkafka.metadata.decide.replaced_topics import hold, is_held, release
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.backup import Restore
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import RaftIndex
from raftkafka.model.slices import sliced
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.services.backup.controller.empty_topics import confirmed_empty, seemingly_empty
from raftkafka.services.backup.controller.restore_start import TOPICS_AT_ONCE, create_missing_topics

Commit = Callable[[Plan], Awaitable[None]]


async def clear_names(context: ControllerContext, commit: Commit, saved: Image, restore: Restore) -> None:
    """Take the topics that have needed names one step further. Raises ApiError if one of them cannot be replaced."""
    occupants = await in_slices(restores.occupants, context.store.image, saved, restore)

    def replace_topics(image: Image, topics: Sequence[Topic]) -> list[Command]:
        deletions = [DeleteTopic(topic_id=each.topic_id) for each in _unchanged(image, topics)]
        # In one decision, so that no client takes a name in between. These commands do not depend on their index.
        after = apply_all(image, RaftIndex(0), deletions).image
        freed = {each.name for each in topics}
        return [*deletions, *create_missing_topics(context, after, saved, restore, only=freed)]

    held = [each for each in occupants if is_held(each)][:TOPICS_AT_ONCE]
    if held:
        confirmed = await confirmed_empty(context, held, restore.restore_id)
        written = [each for each in held if each.topic_id not in confirmed]
        if written:
            await commit(lambda image: [release(each) for each in _unchanged(image, written)])
            raise _in_the_way(written[0])
        await commit(lambda image: replace_topics(image, held))

    still_open = [each for each in occupants if not is_held(each)]
    if still_open:
        empty = await seemingly_empty(context, still_open)
        for topic in still_open:
            if topic.topic_id not in empty:
                raise _in_the_way(topic)
        await commit(lambda image: [hold(each) for each in _unchanged(image, still_open)])


def _unchanged(image: Image, topics: Sequence[Topic]) -> list[Topic]:
    """Those of these topics that still exist, with the same mirror state. May pause."""
    return [each for each in sliced(topics) if (now := image.topics.get(each.topic_id)) and now.mirror == each.mirror]


def _in_the_way(topic: Topic) -> ApiError:
    remedy = "run rk schema delete-all" if topic.name == SCHEMAS_TOPIC else "delete it"
    text = f"a client has created topic {topic.name!r} meanwhile, or written to it; {remedy}, or run rk backup cancel"
    return ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, text)
