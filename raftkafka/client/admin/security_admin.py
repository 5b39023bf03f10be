"""Users and access control lists, for administrators."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Any

from raftkafka.client.admin.refusals import check
from raftkafka.model.api import Request, Response
from raftkafka.model.errors import ErrorCode

if TYPE_CHECKING:
    from raftkafka.model.api.scram import DescribedUser, ScramDeletion, ScramUpsertion
    from raftkafka.model.rights import AclBinding, AclFilter, ScramMechanism


class SecurityAdministration(ABC):
    """The `Admin` methods for users and access control lists."""

    allows_lockout = False
    """Whether this client's changes of users, ACLs and quotas may lock out the cluster's last administrator."""

    @property
    @abstractmethod
    def _timeout_ms(self) -> int: ...

    @abstractmethod
    async def _read[Reply: Response](
        self, request: Request[Reply], error_of: Callable[[Reply], ErrorCode] = ...
    ) -> Reply: ...

    @abstractmethod
    async def _change[Reply: Response](
        self, request: Request[Reply], error_of: Callable[[Reply], ErrorCode]
    ) -> Reply: ...

    async def _change_access[Reply: Response](
        self, request: Request[Reply], rows_of: Callable[[Reply], Sequence[Any]]
    ) -> Sequence[Any]:
        """The rows of the response. `allows_lockout` is sent only after a refusal, because older brokers cannot read it."""
        from raftkafka.model.rights import is_lockout

        rows = rows_of(await self._change(request, lambda it: _first(rows_of(it))))
        if self.allows_lockout and rows and is_lockout(rows[0].error_message):
            insisting = replace(request, allows_lockout=True)  # type: ignore[type-var]
            return rows_of(await self._change(insisting, lambda it: _first(rows_of(it))))
        return rows

    # Access control lists

    async def describe_acls(self, wanted: AclFilter | None = None) -> list[AclBinding]:
        """Return the matching ACLs, or all. Raises ApiError (SECURITY_DISABLED) without `authorizer.class.name`."""
        from raftkafka.model.api.acls import DescribeAcls
        from raftkafka.model.rights import AclFilter

        response = await self._read(DescribeAcls(filter=wanted or AclFilter()))
        check(response.error_code, response.error_message)
        return list(response.acls)

    async def create_acls(self, acls: Iterable[AclBinding]) -> None:
        """Create ACLs; duplicates are accepted. Raises ApiError for the first refused ACL; the others are created."""
        from raftkafka.model.api.acls import CreateAcls

        request = CreateAcls(creations=tuple(acls), timeout_ms=self._timeout_ms)
        for each in await self._change_access(request, lambda it: it.results):
            check(each.error_code, each.error_message)

    async def delete_acls(self, filters: Iterable[AclFilter]) -> list[AclBinding]:
        """Delete and return the ACLs that match any filter. Raises ApiError."""
        from raftkafka.model.api.acls import DeleteAcls

        request = DeleteAcls(filters=tuple(filters), timeout_ms=self._timeout_ms)
        results = await self._change_access(request, lambda it: it.filter_results)
        for each in results:
            check(each.error_code, each.error_message)
        return list(dict.fromkeys([acl for each in results for acl in each.matching_acls]))

    # Users

    async def describe_user_scram_credentials(self, users: Iterable[str] | None = None) -> list[DescribedUser]:
        """Return the SCRAM mechanisms of these users, or of all. An unknown user has the code RESOURCE_NOT_FOUND."""
        from raftkafka.model.api.scram import DescribeUserScramCredentials

        request = DescribeUserScramCredentials(users=None if users is None else tuple(users))
        response = await self._read(request)
        check(response.error_code, response.error_message)
        return list(response.results)

    async def alter_user_scram_credentials(
        self, *, deletions: Iterable[ScramDeletion] = (), upsertions: Iterable[ScramUpsertion] = ()
    ) -> None:
        """Change credentials (KIP-554). Raises ApiError for the first refused user; the others are changed."""
        from raftkafka.model.api.scram import AlterUserScramCredentials

        request = AlterUserScramCredentials(
            deletions=tuple(deletions), upsertions=tuple(upsertions), timeout_ms=self._timeout_ms
        )
        for each in await self._change_access(request, lambda it: it.results):
            check(each.error_code, each.error_message)

    async def set_password(
        self, user: str, password: str, *, mechanisms: Iterable[ScramMechanism] | None = None, iterations: int = 0
    ) -> None:
        """Set a user's password, by default for all mechanisms. The password itself is never sent to the broker.

        Raises ApiError, or ValueError for an empty password.
        """
        from raftkafka.client.admin.passwords import upsertion
        from raftkafka.model.rights import ITERATIONS_MIN, ScramMechanism

        wanted = tuple(ScramMechanism if mechanisms is None else mechanisms)
        await self.alter_user_scram_credentials(
            upsertions=[upsertion(user, password, each, iterations or ITERATIONS_MIN) for each in wanted]
        )

    async def delete_user(self, user: str) -> None:
        """Delete the user's password credentials. Its ACLs and quotas stay.

        Raises ApiError: RESOURCE_NOT_FOUND, or POLICY_VIOLATION for the last administrator.
        """
        from raftkafka.model.api.scram import ScramDeletion

        [found] = await self.describe_user_scram_credentials([user])
        check(found.error_code, found.error_message)
        await self.alter_user_scram_credentials(
            deletions=[ScramDeletion(name=user, mechanism=each.mechanism) for each in found.credential_infos]
        )


def _first(rows: Sequence[object]) -> ErrorCode:
    """A node that cannot reach the controller returns the same error for every row."""
    return ErrorCode(getattr(rows[0], "error_code")) if rows else ErrorCode.NONE  # noqa: B009
