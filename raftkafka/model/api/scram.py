"""DescribeUserScramCredentials (key 50) and AlterUserScramCredentials (51), KIP-554, and our CheckPasswords (10042).

These APIs concern the users that log in with a password.
"""

from __future__ import annotations

from dataclasses import field
from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, Rows, SentBy, ServedBy
from raftkafka.model.api.refusals import refused_rows
from raftkafka.model.encoding.fields import LAST_UNLESS_DEFAULT, Int8, Int32
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen


@frozen
class DescribeUserScramCredentials(Request["DescribeUserScramCredentialsResponse"]):
    """If `users` is None, the response lists all users."""

    api_key: ClassVar[int] = 50
    facts = Facts(
        effect=Effect.READS,
        served_by=ServedBy.RECEIVER,
        sent_by=SentBy.ANYONE,
        rows=Rows(asked="users", answered="results"),
    )

    users: tuple[str, ...] | None = None


@frozen
class ScramCredentialInfo:
    """Reveals only the mechanism and the iteration count, nothing about the password."""

    mechanism: Annotated[Int8, "1 SCRAM-SHA-256 or 2 SCRAM-SHA-512"]
    iterations: int


@frozen
class DescribedUser:
    """RESOURCE_NOT_FOUND: the user has no credentials."""

    user: str
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    credential_infos: tuple[ScramCredentialInfo, ...] = ()


@frozen
class DescribeUserScramCredentialsResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None
    results: tuple[DescribedUser, ...] = ()
    throttle_time_ms: int = 0


@frozen
class ScramDeletion:
    name: str
    mechanism: Int8


@frozen
class ScramUpsertion:
    """A credential to set. `salted_password` is the PBKDF2 hash of the password. The password itself is never sent."""

    name: str
    mechanism: Int8
    iterations: Int32
    salt: bytes
    salted_password: bytes = field(repr=False)


@frozen
class AlterUserScramCredentials(Request["AlterUserScramCredentialsResponse"]):
    api_key: ClassVar[int] = 51
    facts = Facts(effect=Effect.WRITES, served_by=ServedBy.CONTROLLER, sent_by=SentBy.ANYONE, rows=None)

    deletions: tuple[ScramDeletion, ...] = ()
    upsertions: tuple[ScramUpsertion, ...] = ()
    timeout_ms: int = 30_000
    allows_lockout: Annotated[bool, LAST_UNLESS_DEFAULT] = False

    def refusal(
        self, code: ErrorCode, message: str | None = None, *, in_every_row: bool = False
    ) -> AlterUserScramCredentialsResponse:
        """One result for each user, however many changes name it."""
        names = [each.name for changes in (self.deletions, self.upsertions) for each in changes]
        return AlterUserScramCredentialsResponse(
            results=refused_rows(AlteredUser, [*dict.fromkeys(names)], code, message)
        )


@frozen
class AlteredUser:
    user: str
    error_code: ErrorCode = ErrorCode.NONE
    error_message: str | None = None


@frozen
class AlterUserScramCredentialsResponse(Response):
    """One result per user. The changes to one user are atomic."""

    results: tuple[AlteredUser, ...]
    throttle_time_ms: int = 0


@frozen
class PasswordProof:
    """`proof` is an HMAC of the text "Password Check" under the credential's StoredKey. An empty one only asks for the salt."""

    name: str
    mechanism: Int8
    proof: bytes = field(default=b"", repr=False)


@frozen
class CheckPasswords(Request["CheckPasswordsResponse"]):
    """Compares passwords with the stored credentials, for a caller that may also set them."""

    api_key: ClassVar[int] = 10_042
    facts = Facts(effect=Effect.READS, served_by=ServedBy.RECEIVER, sent_by=SentBy.ANYONE, rows=None)

    proofs: tuple[PasswordProof, ...] = ()


@frozen
class CheckedPassword:
    """A credential that does not exist has no salt, and matches nothing."""

    salt: bytes = b""
    iterations: int = 0
    matches: bool = False


@frozen
class CheckPasswordsResponse(Response):
    """One result for each proof, in their order."""

    results: tuple[CheckedPassword, ...] = ()
