"""DescribeAcls (key 29), CreateAcls (30) and DeleteAcls (31): access control lists."""

from __future__ import annotations

from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, Rows, SentBy, ServedBy
from raftkafka.model.encoding.fields import KAFKA_ONLY, LAST_UNLESS_DEFAULT
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclBinding, AclFilter


@frozen
class DescribeAcls(Request["DescribeAclsResponse"]):
    api_key: ClassVar[int] = 29
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    filter: AclFilter
    follower: Annotated[str, KAFKA_ONLY] = ""
    """Names the cluster of a link that asks for the origins too (`model/source_rights.py`)."""


@frozen
class DescribeAclsResponse(Response):
    """SECURITY_DISABLED: `authorizer.class.name` is not set."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    acls: tuple[AclBinding, ...] = ()
    throttle_time_ms: int = 0
    copies: Annotated[tuple[AclBinding, ...], KAFKA_ONLY] = ()
    inherited: Annotated[tuple[AclBinding, ...], KAFKA_ONLY] = ()
    founded_ms: Annotated[int, KAFKA_ONLY] = 0
    has_taken_over: Annotated[bool, KAFKA_ONLY] = False


@frozen
class CreateAcls(Request["CreateAclsResponse"]):
    api_key: ClassVar[int] = 30
    facts = Facts(
        effect=Effect.WRITES,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="creations", answered="results"),
    )

    creations: tuple[AclBinding, ...]
    timeout_ms: int = 30_000
    allows_lockout: Annotated[bool, LAST_UNLESS_DEFAULT] = False


@frozen
class AclCreation:
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class CreateAclsResponse(Response):
    """One result per ACL, in request order. Creating an ACL that already exists is not an error."""

    results: tuple[AclCreation, ...]
    throttle_time_ms: int = 0


@frozen
class DeleteAcls(Request["DeleteAclsResponse"]):
    api_key: ClassVar[int] = 31
    facts = Facts(
        effect=Effect.WRITES,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="filters", answered="filter_results"),
    )

    filters: tuple[AclFilter, ...]
    timeout_ms: int = 30_000
    allows_lockout: Annotated[bool, LAST_UNLESS_DEFAULT] = False


@frozen
class AclDeletion:
    """The ACLs that one filter matched and deleted."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    matching_acls: tuple[AclBinding, ...] = ()


@frozen
class DeleteAclsResponse(Response):
    filter_results: tuple[AclDeletion, ...]
    throttle_time_ms: int = 0
