"""The notes of a restore's plan: what will be missing or different, and who gets access.

Runs on the controller. The functions read only metadata, and may pause. `image` is that of this cluster.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.metadata.decide.mirror_replicas import broker_count, fewest_replicas
from raftkafka.metadata.decide.restored_access import without_revoked
from raftkafka.metadata.decide.restored_configs import cluster_configs
from raftkafka.metadata.decide.restores import config_notes, restorable
from raftkafka.metadata.decide.tiered_configs import why_not_tiered
from raftkafka.metadata.image import Image, Topic
from raftkafka.model.api.backup import RestoreBackup
from raftkafka.model.backup import ACLS_NOTE, CHANGED_USERS_NOTE, REVOKED_ACLS_NOTE, REVOKED_USERS_NOTE, USERS_NOTE
from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.listing import some
from raftkafka.model.rights import ANY_NAME, AclBinding, AclOperation, AclPermission, AclResourceType, PatternType
from raftkafka.model.schedules import target_of
from raftkafka.model.slices import sliced
from raftkafka.services.backup.controller.point_choice import NAMES_MAX
from raftkafka.storage.backup.points import Point

ACCESS_NAMES_MAX: Final = 50
"""The most users or ACLs that a note lists. The operator must be able to find one that was revoked."""
_LEFT_OUT: Final = "and need --include-revoked"


def on_topics(context: ControllerContext, point: Point, topics: Sequence[Topic]) -> list[str]:
    """How the restored topics will differ from the saved ones."""
    image = context.store.image
    brokers = broker_count(image)
    incomplete = {key.topic_id for key, trail in sliced(point.trails.items()) if not trail.is_whole}

    def cannot_be_tiered(topic: Topic) -> bool:
        return why_not_tiered(image, context.live.file, topic.name, topic.configs) is not None

    def names_of(applies: Callable[[Topic], bool]) -> list[str]:
        return [topic.name for topic in sliced(topics) if applies(topic)]

    return notes_of(
        {
            "topics that lack their newest records": names_of(lambda topic: topic.topic_id in incomplete),
            f"topics that get only {brokers} of their replicas": names_of(lambda it: fewest_replicas(it) > brokers),
            "topics that cannot be tiered here, and need room on the disks": names_of(cannot_be_tiered),
            "mirrors that become ordinary topics": names_of(lambda topic: topic.is_mirrored),
        }
    )


def on_schedules(saved: Image, topics: Sequence[Topic], request: RestoreBackup) -> list[str]:
    """What becomes of waiting records."""
    restored = [each.name for each in sliced(topics) if target_of(each.configs)]
    if request.new_name not in ("", request.topic):
        return notes_of({"schedules whose copy is an ordinary topic, and delivers nothing": restored})
    left_out = [
        each.name
        for each in sliced(saved.topics.values())
        if request.topic and target_of(each.configs) == request.topic
    ]
    return notes_of(
        {
            "schedules that deliver again what was delivered or cancelled after this point": restored,
            "schedules of this topic, whose waiting records need a restore of their own": left_out,
        }
    )


def on_request(image: Image, request: RestoreBackup) -> list[str]:
    """What a new name and the operator's configs change."""
    notes = config_notes(request)
    if request.new_name not in ("", request.topic) and image.acls:
        notes += _on_readers(image, request.topic, request.new_name)
    return notes


def _on_readers(image: Image, old_name: str, new_name: str) -> list[str]:
    """ACLs go by name, so a copy may be open to users who could not read the topic."""
    matching = [acl for acl in sliced(image.acls) if _matches(acl, new_name)]
    if not matching:
        return [f"no ACL matches {new_name}: only super users may read it, or all with allow.everyone.if.no.acl.found"]
    of_old_name = [acl for acl in sliced(image.acls) if _matches(acl, old_name)]
    readers = _readers(matching, AclPermission.ALLOW)
    if not readers:
        return [f"no ACL allows reading {new_name}: only super users may read it"]
    no_longer_denied = _readers(of_old_name, AclPermission.DENY) - _readers(matching, AclPermission.DENY)
    return notes_of(
        {
            f"ACLs allow reading {new_name} to": sorted(readers),
            f"ACLs deny reading {old_name}, but not {new_name}, to": sorted(no_longer_denied),
        },
        ACCESS_NAMES_MAX,
    )


def _matches(acl: AclBinding, topic: str) -> bool:
    if acl.resource_type != AclResourceType.TOPIC:
        return False
    if acl.pattern_type == PatternType.PREFIXED:
        return topic.startswith(acl.resource_name)
    return acl.resource_name in (topic, ANY_NAME)


def _readers(acls: Sequence[AclBinding], permission: AclPermission) -> set[str]:
    reading = (AclOperation.READ, AclOperation.ALL)
    return {acl.principal for acl in sliced(acls) if acl.permission_type == permission and acl.operation in reading}


def on_cluster(image: Image, point: Point, newest: Image) -> list[str]:
    """What a restore of everything leaves out, and which configs it brings back. `newest` is the backup's last metadata."""
    saved = point.image
    restored = {each.name for each in sliced(restorable(saved))}
    deleted = {each.name for each in sliced(point.departed.values())} - restored
    later = {each.name for each in sliced(restorable(newest))} - restored
    existing_users = {each.user for each in sliced(image.credentials) if each in saved.credentials}
    ours = cluster_configs(image)
    configs = [f"{name}={value}" for name, value in cluster_configs(saved).items() if name not in ours]
    notes = notes_of(
        {
            "topics that were deleted before this point, and need --topic": sorted(deleted),
            "topics that only later points have": sorted(later),
            "links that are not restored": list(saved.links),
            "users who exist here, and keep their passwords": sorted(existing_users),
        }
    )
    return notes + notes_of({"cluster-wide configs that return": configs}, ACCESS_NAMES_MAX)


def on_access(image: Image, saved: Image, wanted: Image, later: Sequence[Image]) -> list[str]:
    """Which users and ACLs of `saved` return. `wanted` has those that the request selects, and `later` what is known since.

    What was revoked after the restore point has its own notes, so that a long list does not hide it.
    """
    valid = without_revoked(saved, later)
    keys = [key for key in sliced(wanted.credentials) if key not in image.credentials]
    revoked_users = {key.user for key in sliced(keys) if valid.credentials.get(key) != wanted.credentials[key]}
    changed_users = {key.user for key in sliced(keys) if saved.credentials[key] != wanted.credentials[key]}
    other_users = {key.user for key in sliced(keys)} - revoked_users - changed_users
    left_out_users = {key.user for key in sliced(saved.credentials)} - {key.user for key in sliced(wanted.credentials)}
    acls = [acl for acl in sliced(wanted.acls) if acl not in image.acls]
    left_out_acls = [acl for acl in sliced(saved.acls) if acl not in wanted.acls and acl not in image.acls]
    return notes_of(
        {
            f"users who were deleted after this point, {_LEFT_OUT}": sorted(left_out_users),
            REVOKED_USERS_NOTE: sorted(revoked_users),
            CHANGED_USERS_NOTE: sorted(changed_users),
            USERS_NOTE: sorted(other_users),
            f"ACLs that were deleted after this point, {_LEFT_OUT}": [_acl_text(acl) for acl in sliced(left_out_acls)],
            REVOKED_ACLS_NOTE: [_acl_text(acl) for acl in sliced(acls) if acl not in valid.acls],
            ACLS_NOTE: [_acl_text(acl) for acl in sliced(acls) if acl in valid.acls],
        },
        ACCESS_NAMES_MAX,
    )


def _acl_text(acl: AclBinding) -> str:
    resource = f"{AclResourceType(acl.resource_type).name.lower()} {acl.resource_name}"
    if acl.pattern_type == PatternType.PREFIXED:
        resource += "*"
    return f"{AclPermission(acl.permission_type).name} {acl.principal} {AclOperation(acl.operation).name} on {resource}"


def notes_of(names_by_text: Mapping[str, Sequence[str]], most: int = NAMES_MAX) -> list[str]:
    """One note for each text that applies to any name."""
    return [fitted(f"{text}: {some(names, most)}") for text, names in names_by_text.items() if names]
