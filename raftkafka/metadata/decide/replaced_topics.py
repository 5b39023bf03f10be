"""How a restore replaces an empty topic that has a name it needs, such as one that an early client has created.

Pure. Invariant: no write is lost. The topic is first *held*, which closes it like a topic of the restore. Only
a leader that knows of the hold can confirm that its log is empty, and only then is the topic deleted. A held topic that
has records after all, or whose restore is cancelled, is released with all that it had.
"""

from __future__ import annotations

from raftkafka.metadata.commands import SetMirror
from raftkafka.metadata.image import Topic
from raftkafka.metadata.links import Mirror
from raftkafka.model.api.links import MirrorState
from raftkafka.model.backup import RESTORE_MARK


def may_hold(topic: Topic) -> bool:
    """Whether the metadata allows a hold. The topic of a link does not, because the link needs its mirror state."""
    return topic.mirror is None or not topic.mirror.link


def is_held(topic: Topic) -> bool:
    return topic.mirror is not None and topic.mirror.holds(topic.topic_id)


def hold(topic: Topic) -> SetMirror:
    """The command that closes an ordinary topic. A restore must be running."""
    return _marked(topic, RESTORE_MARK, MirrorState.COPYING)


def release(topic: Topic) -> SetMirror:
    """The command that opens a held topic again. Its restore must still be running."""
    return _marked(topic, "", MirrorState.PROMOTED)


def _marked(topic: Topic, link: str, state: MirrorState) -> SetMirror:
    epoch = 0 if topic.mirror is None else topic.mirror.epoch + 1
    mirror = Mirror(link=link, source_topic_id=topic.topic_id, state=state, epoch=epoch)
    return SetMirror(topic_id=topic.topic_id, mirror=mirror)
