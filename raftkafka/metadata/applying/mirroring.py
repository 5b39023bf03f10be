"""Applies the commands of links. Pure. Total, like `apply`.

Invariant: the link of a topic that is not promoted exists, and is not promoted either.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from types import MappingProxyType

from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.commands import (
    ForgetInherited,
    NoteCopiedRights,
    NoteOrigin,
    RemoveLink,
    SetLink,
    SetMirror,
    SkipProducerIds,
)
from raftkafka.metadata.image import Topic
from raftkafka.metadata.links import (
    LINKS_MAX,
    NO_RANGE,
    NOTHING_COPIED,
    CopiedRights,
    Mirror,
    Right,
    cluster_of,
    origin_of,
)
from raftkafka.model.api.links import LinkState
from raftkafka.model.api.quotas import QuotaSubject
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import LINK_MEMORY
from raftkafka.model.ids import RaftIndex
from raftkafka.model.rights import AclBinding
from raftkafka.model.slices import sliced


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
    link, copied = draft.links[command.name], draft.copied_rights.get(command.name, NOTHING_COPIED)
    if draft.feature_level >= LINK_MEMORY and (link.state is LinkState.PROMOTED or topics or copied.topics):
        _inherit(draft, link.source_cluster_id, copied)
    else:
        _forget_origins(draft, link.name, (*copied.acls, *copied.quotas))
    draft.links = _changed(draft.links, {}, [command.name])
    draft.copied_rights = _changed(draft.copied_rights, {}, [command.name])
    return ErrorCode.NONE


def set_mirror(draft: Draft, _: RaftIndex, command: SetMirror) -> ErrorCode:
    topic = draft.topics.get(command.topic_id)
    if topic is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if command.mirror.epoch != (0 if topic.mirror is None else topic.mirror.epoch + 1):
        return ErrorCode.INVALID_UPDATE_VERSION
    # A restored topic opens with a mark that names no link.
    was = topic.mirror if topic.mirror is not None and topic.mirror.is_restoring else command.mirror
    if not has_link(draft, was):
        return ErrorCode.RESOURCE_NOT_FOUND
    epochs = command.leader_epochs
    if epochs and epochs != tuple([each.leader_epoch for each in draft.partitions(command.topic_id)]):
        return ErrorCode.FENCED_LEADER_EPOCH
    mirror = command.mirror if topic.is_mirrored else replace(command.mirror, taken_over_ms=draft.time_ms)
    draft.set_mirror(command.topic_id, mirror)
    return ErrorCode.NONE


def has_link(draft: Draft, mirror: Mirror) -> bool:
    if mirror.is_restoring:
        return draft.backup.running is not None
    link = draft.links.get(mirror.link)
    return link is not None and link.state is not LinkState.PROMOTED


def note_rights(draft: Draft, _: RaftIndex, command: NoteCopiedRights) -> ErrorCode:
    if command.link not in draft.links:
        return ErrorCode.RESOURCE_NOT_FOUND
    before = draft.copied_rights.get(command.link, NOTHING_COPIED)
    if command.are_copied:
        after = _with(before, command.acls, command.quotas)
    else:
        after = _without(before, command.acls, command.quotas)
        _forget_origins(draft, command.link, (*command.acls, *command.quotas))
    draft.copied_rights = _stored(draft.copied_rights, command.link, after)
    return ErrorCode.NONE


def note_origin(draft: Draft, _: RaftIndex, command: NoteOrigin) -> ErrorCode:
    if (link := draft.links.get(command.link)) is None:
        return ErrorCode.RESOURCE_NOT_FOUND
    after = _with(draft.copied_rights.get(link.name, NOTHING_COPIED), command.acls, command.quotas)
    draft.copied_rights = _stored(draft.copied_rights, link.name, after)
    rights: list[Right] = [*command.acls, *command.quotas]
    for each in sliced(rights):
        draft.set_origin(each, origin_of(link.source_cluster_id, command.founded_ms))
    return ErrorCode.NONE


def forget_inherited(draft: Draft, _: RaftIndex, command: ForgetInherited) -> ErrorCode:
    after = _without(draft.inherited_rights.get(command.cluster_id, NOTHING_COPIED), command.acls, command.quotas)
    draft.inherited_rights = _stored(draft.inherited_rights, command.cluster_id, after)
    return ErrorCode.NONE


def remember_handed_over(draft: Draft, deleted: Topic) -> None:
    """The mark of a promoted topic goes with it, so its link has to keep the name."""
    mirror = deleted.mirror
    if mirror is not None and mirror.is_promoted and has_link(draft, mirror) and draft.feature_level >= LINK_MEMORY:
        before = draft.copied_rights.get(mirror.link, NOTHING_COPIED)
        after = replace(before, topics=_changed(before.topics, {deleted.name: None}, ()))
        draft.copied_rights = _stored(draft.copied_rights, mirror.link, after)


def _inherit(draft: Draft, source: str, copied: CopiedRights) -> None:
    """An entry without rights still shows the promotion. The sources that were inherited from longest ago are forgotten."""
    merged = _with(draft.inherited_rights.get(source, NOTHING_COPIED), copied.acls, copied.quotas)
    others = [each for each in draft.inherited_rights if each != source]
    kept = _changed(draft.inherited_rights, {}, [source, *others[: 1 - LINKS_MAX]])
    draft.inherited_rights = _changed(kept, {source: merged}, ())


def _forget_origins(draft: Draft, link: str, rights: Iterable[Right]) -> None:
    source = draft.links[link].source_cluster_id
    for each in sliced(rights):
        if each in draft.origins and cluster_of(draft.origins[each]) == source:
            draft.set_origin(each, None)


def _with(rights: CopiedRights, acls: Iterable[AclBinding], quotas: Iterable[QuotaSubject]) -> CopiedRights:
    return replace(
        rights,
        acls=_changed(rights.acls, dict.fromkeys(sliced(acls)), ()),
        quotas=_changed(rights.quotas, dict.fromkeys(sliced(quotas)), ()),
    )


def _without(rights: CopiedRights, acls: Iterable[AclBinding], quotas: Iterable[QuotaSubject]) -> CopiedRights:
    return replace(rights, acls=_changed(rights.acls, {}, acls), quotas=_changed(rights.quotas, {}, quotas))


def _stored(table: Mapping[str, CopiedRights], key: str, rights: CopiedRights) -> Mapping[str, CopiedRights]:
    return _changed(table, {key: rights}, () if rights.acls or rights.quotas or rights.topics else [key])


def skip_producer_ids(draft: Draft, _: RaftIndex, command: SkipProducerIds) -> ErrorCode:
    if command.below >= NO_RANGE:
        # No id would be left. Release 0.3.0 could commit this, but not read it, so no node has ever applied it.
        return ErrorCode.INVALID_REQUEST
    draft.next_producer_id = max(draft.next_producer_id, command.below)
    return ErrorCode.NONE


def _topics_of(draft: Draft, link: str) -> list[Topic]:
    return [each for each in sliced(draft.topics.values()) if each.mirror is not None and each.mirror.link == link]


def _changed[K, V](before: Mapping[K, V], added: Mapping[K, V], removed: Iterable[K]) -> Mapping[K, V]:
    after = before.copy() if isinstance(before, MappingProxyType) else dict(before)
    after.update(added)
    for key in removed:
        after.pop(key, None)
    return MappingProxyType(after)
