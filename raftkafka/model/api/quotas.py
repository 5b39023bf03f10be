"""DescribeClientQuotas (key 48) and AlterClientQuotas (key 49), KIP-546."""

from __future__ import annotations

from collections.abc import Iterable
from enum import IntEnum
from typing import Annotated, ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, Rows, SentBy, ServedBy
from raftkafka.model.encoding.fields import KAFKA_ONLY, LAST_UNLESS_DEFAULT, Int8
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen

USER: Final = "user"
CLIENT_ID: Final = "client-id"
IP: Final = "ip"


class QuotaMatch(IntEnum):
    """How a filter component matches: an exact name, the default, or any entity of its type."""

    EXACT = 0
    DEFAULT = 1
    ANY = 2


@frozen
class QuotaEntityPart:
    """`entity_type` is `user`, `client-id` or `ip`. If `entity_name` is None, the quota is the default for that type."""

    entity_type: str
    entity_name: str | None = None


QuotaSubject = tuple[QuotaEntityPart, ...]
"""The parts of a quota's entity, sorted by their types."""


def subject_of(parts: Iterable[QuotaEntityPart]) -> QuotaSubject:
    return tuple(sorted(parts, key=lambda each: each.entity_type))


@frozen
class QuotaOperation:
    """Sets `key` to `value`, or removes it. Byte rates are in bytes per second."""

    key: Annotated[
        str,
        "`producer_byte_rate`, `consumer_byte_rate`, `request_percentage`, `controller_mutation_rate`; "
        "`connection_creation_rate` of an `ip`",
    ]
    value: float = 0.0
    remove: bool = False


@frozen
class QuotaAlteration:
    """The entity is a user, a client id, a combination of both, or an IP address."""

    entity: tuple[QuotaEntityPart, ...]
    operations: tuple[QuotaOperation, ...]


@frozen
class AlterClientQuotas(Request["AlterClientQuotasResponse"]):
    api_key: ClassVar[int] = 49
    facts = Facts(
        effect=Effect.WRITES,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="entries", answered="entries"),
    )

    entries: tuple[QuotaAlteration, ...]
    validate_only: bool = False
    timeout_ms: int = 30_000
    allows_lockout: Annotated[bool, LAST_UNLESS_DEFAULT] = False


@frozen
class AlteredQuota:
    entity: tuple[QuotaEntityPart, ...]
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class AlterClientQuotasResponse(Response):
    entries: tuple[AlteredQuota, ...]
    throttle_time_ms: int = 0


@frozen
class QuotaFilter:
    """A condition on a quota's entity. `match_type` is a `QuotaMatch`. For an exact match, `match` is the name."""

    entity_type: Annotated[str, "`user`, `client-id` or `ip`"]
    match_type: Annotated[Int8, "0 this name, 1 the default, 2 any"]
    match: str | None = None


@frozen
class DescribeClientQuotas(Request["DescribeClientQuotasResponse"]):
    """Lists the quotas whose entity matches every filter. `strict` excludes entities that have additional components."""

    api_key: ClassVar[int] = 48
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    components: tuple[QuotaFilter, ...] = ()
    strict: bool = False
    follower: Annotated[str, KAFKA_ONLY] = ""
    """Names the cluster of a link that asks for the origins too (`model/source_rights.py`)."""


@frozen
class QuotaValue:
    key: str
    value: float


@frozen
class DescribedQuota:
    entity: tuple[QuotaEntityPart, ...]
    values: tuple[QuotaValue, ...]


@frozen
class DescribeClientQuotasResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    entries: tuple[DescribedQuota, ...] = ()
    throttle_time_ms: int = 0
    copies: Annotated[tuple[QuotaSubject, ...], KAFKA_ONLY] = ()
    inherited: Annotated[tuple[QuotaSubject, ...], KAFKA_ONLY] = ()
    founded_ms: Annotated[int, KAFKA_ONLY] = 0
