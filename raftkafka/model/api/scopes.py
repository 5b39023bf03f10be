"""SyncScopes (10043): the prefixes for which cluster files have been applied."""

from __future__ import annotations

from typing import ClassVar, Final

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen

SECTIONS: Final = ("topics", "groups", "users", "acls", "quotas")


@frozen
class SyncScopes(Request["SyncScopesResponse"]):
    """Stores `prefix` for the sections `claimed`, and forgets it for those `released`. Without either, it only reads.

    A section is `topics`, `groups`, `users`, `acls` or `quotas`. The brokers enforce nothing: only `rk apply` obeys a prefix.
    """

    api_key: ClassVar[int] = 10_043
    facts = Facts(
        effect=Effect.WRITES,
        served_by=ServedBy.CONTROLLER,
        sent_by=SentBy.ANYONE,
        rows=None,
    )

    prefix: str = ""
    claimed: tuple[str, ...] = ()
    released: tuple[str, ...] = ()


@frozen
class StoredPrefix:
    section: str
    prefix: str


@frozen
class SyncScopesResponse(Response):
    """`prefixes` are all that are stored after the change."""

    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    prefixes: tuple[StoredPrefix, ...] = ()
