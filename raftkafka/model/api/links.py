"""Links, which make this cluster follow another one: CheckLink, CreateLink, AlterLink, DeleteLink, DescribeLinks and
PromoteLink. The controller serves them. Repeating any of them is harmless.
"""

from __future__ import annotations

from dataclasses import field
from enum import IntEnum
from typing import Annotated, ClassVar, Final

from raftkafka.model.api import Request, Response, purposes
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, Size
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_OFFSET, Offset, PartitionIndex

QUIET_MS: Final = 1_000
"""By default, the source counts as quiet once its end offsets have not moved for this long."""


@frozen
class LinkSettings:
    """The *source* is the cluster at `bootstrap_servers`. Patterns have RE2's syntax and match whole names; a comma
    outside braces separates alternatives. Internal topics never match.

    `throttled_rate` is the number of bytes per second that all nodes together may copy, or 0 for no limit.
    """

    bootstrap_servers: str
    topics: tuple[str, ...] = (".*",)
    excluded_topics: tuple[str, ...] = ()
    groups: tuple[str, ...] = (".*",)
    excluded_groups: tuple[str, ...] = ()
    copies_acls: bool = True
    copies_quotas: bool = True
    throttled_rate: Size = 0


@frozen
class SourceTls:
    """`anchors` are the trusted certificates in DER; without any, a node trusts the authorities of its system. `key` is
    the client's private key and its chain in PEM, or empty. The other fields are Kafka's `ssl.*` settings.
    """

    anchors: tuple[bytes, ...] = ()
    key: bytes = field(default=b"", repr=False)
    verifies: bool = True
    checks_host: bool = True
    protocol: str = "TLSv1.3"
    protocols: tuple[str, ...] = ("TLSv1.2", "TLSv1.3")
    ciphers: tuple[str, ...] = ()


@frozen
class SourceTokens:
    """The HTTP request that returns a token for OAUTHBEARER (RFC 6749, section 4.4)."""

    url: str
    headers: tuple[tuple[str, str], ...] = field(default=(), repr=False)
    body: bytes = field(default=b"", repr=False)
    timeout_ms: int = 10_000
    tls: SourceTls | None = None


@frozen
class SourceAccess:
    """How the nodes connect to the source and log in. It refers to no file, and no response ever contains it. Without
    `tls` connections are not encrypted, and without `sasl_mechanism` there is no login.
    """

    tls: SourceTls | None = None
    sasl_mechanism: str | None = None
    user: str | None = None
    password: str | None = field(default=None, repr=False)
    tokens: SourceTokens | None = None


LOST_ACCESS: Final = "lost-access"
"""The kind of a finding that names users whom the source's ACLs would lock out of this cluster's own resources."""


@frozen
class LinkFinding:
    """Something that cannot move, in one sentence. A finding with an `error_code` prevents the creation of the link.

    `kind` is one of connection, topic, group, rights, config, format, acls, quotas, users, limits, replicas, room,
    schemas and promotion.
    """

    kind: str
    message: str
    error_code: ErrorCode = ErrorCode.NONE


@frozen
class CheckLink(Request["CheckLinkResponse"]):
    """Examines the source and changes nothing. Without `settings`, it checks the existing link `name`."""

    api_key: ClassVar[int] = 10_011
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.LINK_CHANGES,
    )

    name: str = ""
    settings: LinkSettings | None = None
    access: SourceAccess = SourceAccess()


@frozen
class CheckLinkResponse(Response):
    """The counts are those of the source that match the patterns.

    NETWORK_EXCEPTION, SASL_AUTHENTICATION_FAILED: the source cannot be examined. INVALID_REQUEST: the source is this
    cluster, or a setting is invalid. RESOURCE_NOT_FOUND: there is no such link.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    source_cluster_id: str = ""
    topic_count: int = 0
    partition_count: int = 0
    group_count: int = 0
    findings: tuple[LinkFinding, ...] = ()


@frozen
class CreateLink(Request["CreateLinkResponse"]):
    """Checks the source as CheckLink does, and stores the link unless a finding has an error code."""

    api_key: ClassVar[int] = 10_012
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.LINK_CHANGES,
    )

    name: str
    settings: LinkSettings
    access: SourceAccess = SourceAccess()


@frozen
class CreateLinkResponse(Response):
    """As CheckLinkResponse, with the error of the first finding that has one. DUPLICATE_RESOURCE: a different link has
    this name. TOPIC_ALREADY_EXISTS: a topic exists here with other data.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    source_cluster_id: str = ""
    topic_count: int = 0
    partition_count: int = 0
    group_count: int = 0
    findings: tuple[LinkFinding, ...] = ()


@frozen
class AlterLink(Request["AlterLinkResponse"]):
    """Changes the fields that are not None. New servers or a new `access` are tried first, and must lead to the same
    cluster. A link that logs in needs `access` with new servers. Setting `is_paused` to false also retries stopped topics.
    """

    api_key: ClassVar[int] = 10_013
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.LINK_CHANGES,
    )

    name: str
    is_paused: bool | None = None
    settings: LinkSettings | None = None
    access: SourceAccess | None = None


@frozen
class AlterLinkResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class DeleteLink(Request["DeleteLinkResponse"]):
    """Removes a link and its secrets. Promoted topics, group offsets, ACLs and quotas stay."""

    api_key: ClassVar[int] = 10_014
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.LINK_CHANGES,
    )

    name: str
    deletes_topics: bool = False


@frozen
class DeleteLinkResponse(Response):
    """POLICY_VIOLATION: the link has topics that are not promoted, and `deletes_topics` is false."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


class LinkState(IntEnum):
    ACTIVE = 0
    PAUSED = 1
    PROMOTED = 2
    """The whole link was promoted. Nothing follows any more, and its secrets are gone."""


class MirrorState(IntEnum):
    """The state of one topic of a link. Only a PROMOTED topic takes writes."""

    COPYING = 0
    STOPPED = 1
    """The source no longer continues this copy: it truncated its log, or deleted the topic."""
    PROMOTING = 2
    """Copying rests while a promotion verifies the topic. It goes on if the promotion fails."""
    FORCING = 3
    """A promotion by force has begun. It cannot be undone, because it may have aborted transactions."""
    PROMOTED = 4


@frozen
class DescribeLinks(Request["DescribeLinksResponse"]):
    """Without a `name`, it describes all links."""

    api_key: ClassVar[int] = 10_015
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.LINK_STATES,
    )

    name: str | None = None
    include_partitions: bool = False
    include_notes: Annotated[bool, LAST_UNLESS_DEFAULT] = False


@frozen
class MirroredPartition:
    """The progress of one partition of a link. `end_offset` is the high watermark here, and `source_end_offset` the
    last one seen at the source. Any of the numbers is -1 if it is unknown. `problem` comes with the notes.
    """

    partition: PartitionIndex
    end_offset: Offset = NO_OFFSET
    source_end_offset: Offset = NO_OFFSET
    lag: Size = -1
    problem: Annotated[str | None, LAST_UNLESS_DEFAULT] = None


@frozen
class MirroredTopic:
    """The progress of one topic of a link. `lag` counts offsets, and is -1 if that of any partition is unknown.
    `problem` says why the topic is stopped or makes no progress.
    """

    name: str
    state: Annotated[MirrorState, "0 copying, 1 stopped, 2 promoting, 3 forcing or 4 promoted"]
    partition_count: int
    lag: Size = -1
    problem: str | None = None
    partitions: tuple[MirroredPartition, ...] = ()


@frozen
class DescribedLink:
    """`lag` is the sum over the topics that are being copied, or -1. `silent_ms` is the time since the source last
    answered this controller, or since the controller began to ask. `problems` are those of the link as a whole.
    `notes` say what does not follow although nothing has failed.
    """

    name: str
    state: Annotated[LinkState, "0 active, 1 paused or 2 promoted"]
    settings: LinkSettings
    source_cluster_id: str
    security_protocol: str = "PLAINTEXT"
    lag: Size = -1
    silent_ms: Size = 0
    group_count: int = 0
    acl_count: int = 0
    quota_count: int = 0
    problems: tuple[str, ...] = ()
    topics: tuple[MirroredTopic, ...] = ()
    notes: Annotated[tuple[str, ...], LAST_UNLESS_DEFAULT] = ()


@frozen
class DescribeLinksResponse(Response):
    """RESOURCE_NOT_FOUND: there is no link of that name."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    links: tuple[DescribedLink, ...] = ()


@frozen
class PromoteLink(Request["PromoteLinkResponse"]):
    """Opens `topics` for writes; without any, it opens all topics and ends the link.

    The controller waits up to `wait_ms`, and at most 10 seconds, until the source has been quiet for `quiet_ms` and the
    lag is zero. With `force` it needs no source, and aborts the open transactions.
    """

    api_key: ClassVar[int] = 10_016
    facts = Facts(
        effect=Effect.OVERLAPS,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
        purpose=purposes.LINK_CHANGES,
    )

    name: str
    topics: tuple[str, ...] = ()
    force: bool = False
    quiet_ms: int = QUIET_MS
    wait_ms: int = 5_000


@frozen
class PromotedPartition:
    """New records begin at `end_offset`. `missing` counts the offsets that the source is known to have had beyond the
    copy, or is -1 if its end is unknown. The source may have taken more since it last answered.
    """

    topic: str
    partition: PartitionIndex
    end_offset: Offset
    missing: Size = 0
    aborted_transactions: int = 0


@frozen
class PromoteLinkResponse(Response):
    """If `waiting_for` is set, the promotion is not complete, and the caller asks again. Otherwise the topics are open.
    `notes` say what did not move or may be missing.

    With `force`, topics open one by one, and `partitions` has those that are open so far. An `error_message` beside
    `waiting_for`, without an error code, says that the others stay closed until an operator acts.

    RESOURCE_NOT_FOUND: there is no such link. UNKNOWN_TOPIC_OR_PARTITION: a topic is not one of the link.
    POLICY_VIOLATION: a topic is stopped or may miss tombstones, or the link is paused, so only `force` can promote it.
    """

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    waiting_for: str | None = None
    partitions: tuple[PromotedPartition, ...] = ()
    group_count: int = 0
    notes: tuple[str, ...] = ()


LinkRequest = CheckLink | CreateLink | AlterLink | DeleteLink | DescribeLinks | PromoteLink
