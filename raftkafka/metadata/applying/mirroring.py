"""Applies the commands of links. Layer 1, pure. Total, like `apply`.

Invariant: the link of a topic that is not promoted exists, and is not promoted either.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from types import MappingProxyType
from typing import TypeVar

from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.commands import NoteCopiedRights, RemoveLink, SetLink, SetMirror, SkipProducerIds
from raftkafka.metadata.image import Topic
from raftkafka.metadata.links import NO_RANGE, NOTHING_COPIED, CopiedRights, Mirror
from raftkafka.model.api.links import LinkState
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import RaftIndex
from raftkafka.model.slices import sliced

_K = TypeVar("_K")
_V = TypeVar("_V")


def set_link(draft: Draft, _: RaftIndex, command: SetLink) -> ErrorCode:
    link = command.link
    known = draft.links.get(link.name)
    if link.epoch != (0 if known is None else known.epoch + 1):
        return ErrorCode.INVALID_UPDATE_VERSION
    if link.state is LinkState.PROMOTED and any(each.is_mirrored for each in _topics_of(draft, link.name)):
        return ErrorCode.POLICY_VIOLATION
    draft.links = _changed(draft.links, {link.name: link}, ())
    return ErrorCode.NONE


def remove_link(draft: Draft, _: RaftIndex, command: RemoveLink) -> ErrorCode:
    if command.name not in draft.links:
        return ErrorCode.RESOURCE_NOT_FOUND
    topics = _topics_of(draft, command.name)
    if any(each.is_mirrored for each in topics):
        return ErrorCode.POLICY_VIOLATION
    for topic in sliced(topics):
        assert topic.mirror is not None
        draft.set_mirror(topic.topic_id, replace(topic.mirror, link="", epoch=topic.mirror.epoch + 1))
    draft.links = _changed(draft.links, {}, [command.name])
    draft.copied_rights = _changed(draft.copied_rights, {}, [command.name])
    return ErrorCode.NONE


def set_mirror(draft: Draft, _: RaftIndex, command: SetMirror) -> ErrorCode:
    topic = draft.topics.get(command.topic_id)
    if topic is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if command.mirror.epoch != (0 if topic.mirror is None else topic.mirror.epoch + 1):
        return ErrorCode.INVALID_UPDATE_VERSION
    if not has_link(draft, command.mirror):
        return ErrorCode.RESOURCE_NOT_FOUND
    epochs = command.leader_epochs
    if epochs and epochs != tuple([each.leader_epoch for each in draft.partitions(command.topic_id)]):
        return ErrorCode.FENCED_LEADER_EPOCH
    mirror = command.mirror if topic.is_mirrored else replace(command.mirror, taken_over_ms=draft.time_ms)
    draft.set_mirror(command.topic_id, mirror)
    return ErrorCode.NONE


def has_link(draft: Draft, mirror: Mirror) -> bool:
    link = draft.links.get(mirror.link)
    return link is not None and link.state is not LinkState.PROMOTED


def note_rights(draft: Draft, _: RaftIndex, command: NoteCopiedRights) -> ErrorCode:
    if command.link not in draft.links:
        return ErrorCode.RESOURCE_NOT_FOUND
    before = draft.copied_rights.get(command.link, NOTHING_COPIED)
    if command.are_copied:
        acls = _changed(before.acls, dict.fromkeys(command.acls), ())
        quotas = _changed(before.quotas, dict.fromkeys(command.quotas), ())
    else:
        acls, quotas = _changed(before.acls, {}, command.acls), _changed(before.quotas, {}, command.quotas)
    after = {command.link: CopiedRights(acls=acls, quotas=quotas)}
    draft.copied_rights = _changed(draft.copied_rights, after, () if acls or quotas else after)
    return ErrorCode.NONE


def skip_producer_ids(draft: Draft, _: RaftIndex, command: SkipProducerIds) -> ErrorCode:
    if command.below >= NO_RANGE:
        # No id would be left. Release 0.3.0 could commit this, but not read it, so no node has ever applied it.
        return ErrorCode.INVALID_REQUEST
    draft.next_producer_id = max(draft.next_producer_id, command.below)
    return ErrorCode.NONE


def _topics_of(draft: Draft, link: str) -> list[Topic]:
    return [each for each in sliced(draft.topics.values()) if each.mirror is not None and each.mirror.link == link]


def _changed(before: Mapping[_K, _V], added: Mapping[_K, _V], removed: Iterable[_K]) -> Mapping[_K, _V]:
    after = before.copy() if isinstance(before, MappingProxyType) else dict(before)
    after.update(added)
    for key in removed:
        after.pop(key, None)
    return MappingProxyType(after)
