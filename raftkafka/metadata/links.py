"""Links and mirrored topics, as the image has them (docs/design/links.md). Pure.

A link keeps the names of the promoted topics that were deleted, because the mirror state of a topic goes with it.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import field
from types import MappingProxyType
from typing import Annotated, Final

from raftkafka.model.api.links import LinkSettings, LinkState, MirrorState
from raftkafka.model.api.quotas import CLIENT_ID, IP, USER, QuotaEntityPart, QuotaSubject
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.encoding.fields import INT64_MAX, LAST_UNLESS_DEFAULT
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_TOPIC_ID, Offset, ProducerId, TimestampMs, TopicId
from raftkafka.model.rights import AclBinding

LINKS_MAX: Final = 100

PRODUCER_ID_RANGE: Final = 1 << 40
"""Producer ids come from ranges of this size. Kafka counts from 0, so its ids stay in the first one."""

NO_RANGE: Final = ProducerId(INT64_MAX)
"""Stands for the range after the last one. A client may put any id into a batch, but this one is never allocated."""

MISSES_TOMBSTONES: Final = (
    "the link was behind for longer than delete.retention.ms, so keys that the source has deleted may be alive here; "
    "delete the topic here to copy it again"
)

Right = AclBinding | QuotaSubject


@frozen
class Link:
    """A link to a source cluster. `sealed_access` is an encrypted `SourceAccess`. `epoch` rises with every change."""

    name: str
    settings: LinkSettings
    sealed_access: bytes = field(repr=False)
    security_protocol: str
    source_cluster_id: str
    state: LinkState = LinkState.ACTIVE
    epoch: int = 0


@frozen
class CopiedRights:
    """The ACLs and quotas that a link has brought here. It removes only these when the source drops them."""

    acls: Mapping[AclBinding, None] = field(default_factory=lambda: MappingProxyType({}))
    quotas: Mapping[QuotaSubject, None] = field(default_factory=lambda: MappingProxyType({}))

    topics: Mapping[str, None] = field(default_factory=lambda: MappingProxyType({}))
    """The names of promoted topics that were deleted here. The link does not copy them again."""


NOTHING_COPIED: Final = CopiedRights()


@frozen
class Mirror:
    """Marks a topic that a link fills or has filled. `epoch` rises with every change, and `reason` explains a stop.

    A promoted topic keeps the mark, even without its link. The records below `end_offsets`, by partition, came from the
    source, and all their producer ids are below `foreign_ids_below`. A restore sets `end_offsets` before it fills the logs.
    """

    link: str
    source_topic_id: TopicId = NO_TOPIC_ID
    state: MirrorState = MirrorState.COPYING
    epoch: int = 0
    reason: str = ""
    end_offsets: tuple[Offset, ...] = ()
    foreign_ids_below: ProducerId = ProducerId(0)
    taken_over_ms: TimestampMs = TimestampMs(0)
    """When an ordinary topic got the mark. What groups had committed until then gives way to the source's offsets."""
    created_ms: Annotated[TimestampMs, LAST_UNLESS_DEFAULT] = TimestampMs(0)
    """When the link began with an empty topic, so no record was copied earlier. 0 if that is unknown. From level 11 on."""
    misses_tombstones: Annotated[bool, LAST_UNLESS_DEFAULT] = False
    """Whether the source may have removed a tombstone before it was copied. From level 11 on."""

    @property
    def is_promoted(self) -> bool:
        return self.state is MirrorState.PROMOTED

    @property
    def is_restoring(self) -> bool:
        """Whether a restore fills the topic. It is then closed to consumers too."""
        return self.link == RESTORE_MARK

    def holds(self, topic_id: TopicId) -> bool:
        """Whether a restore has closed this ordinary topic, to replace it if it is empty. It is then its own source."""
        return self.is_restoring and self.source_topic_id == topic_id


def origin_of(cluster_id: str, founded_ms: int) -> str:
    """Names one life of a cluster, because a site may be rebuilt with its old id. `founded_ms` is 0 if it is unknown."""
    return f"{cluster_id}@{founded_ms}" if founded_ms else cluster_id


def cluster_of(origin: str) -> str:
    cluster_id, at, founded_ms = origin.rpartition("@")
    return cluster_id if at and founded_ms.isdecimal() else origin


def client_subject(user: str | None, client_id: str | None) -> QuotaSubject:
    """The arguments are those of a `QuotaEntity`."""
    named = [(kind, name) for kind, name in ((CLIENT_ID, client_id), (USER, user)) if name is not None]
    return tuple([QuotaEntityPart(entity_type=kind, entity_name=name or None) for kind, name in named])


def address_subject(address: str) -> QuotaSubject:
    return (QuotaEntityPart(entity_type=IP, entity_name=address or None),)


def read_only(topic: str, mirror: Mirror) -> ApiError:
    """The refusal of a client's change to a mirrored topic."""
    if mirror.is_restoring:
        return ApiError(ErrorCode.POLICY_VIOLATION, f"Topic '{topic}' is being restored; see rk backup status.")
    text = f"Topic '{topic}' is read-only, because link '{mirror.link}' mirrors it. Change it at the source, or promote it."
    return ApiError(ErrorCode.POLICY_VIOLATION, text)


def range_above(producer_id: int) -> ProducerId:
    """The first id of the range that follows the one of `producer_id`, or NO_RANGE."""
    return min(ProducerId((max(producer_id, 0) // PRODUCER_ID_RANGE + 1) * PRODUCER_ID_RANGE), NO_RANGE)


def follows(config: str) -> bool:
    """Whether a mirrored topic takes this config from the source. The others name brokers of this cluster."""
    return not config.endswith(".replication.throttled.replicas")
