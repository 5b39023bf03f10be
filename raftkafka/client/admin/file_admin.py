"""The requests that only `rk apply` sends."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.controller_calls import ControllerCalls

if TYPE_CHECKING:
    from raftkafka.model.api.scopes import StoredPrefix
    from raftkafka.model.api.scram import CheckedPassword, PasswordProof

_PROOFS_PER_REQUEST: Final = 500


class FileAdministration(ControllerCalls):
    """The `Admin` methods for cluster files."""

    async def differing_passwords(self, passwords: Mapping[str, str]) -> set[str]:
        """Return the users that have a SCRAM credential of another password than this one. No password is sent.

        Raises ApiError: CLUSTER_AUTHORIZATION_FAILED without ALTER on the cluster, UNSUPPORTED_VERSION from release 0.6.0.
        """
        from raftkafka.model.api.scram import PasswordProof
        from raftkafka.model.rights import ScramCredential, ScramMechanism
        from raftkafka.security.scram import password_proof, salted_password

        def proved(name: str, mechanism: ScramMechanism, known: CheckedPassword) -> PasswordProof:
            salted = salted_password(mechanism, passwords[name], known.salt, known.iterations)
            credential = ScramCredential.of(mechanism, salted_password=salted, salt=b"", iterations=known.iterations)
            return PasswordProof(name=name, mechanism=mechanism, proof=password_proof(mechanism, credential))

        differing: set[str] = set()
        keys = [(name, mechanism) for name in passwords for mechanism in ScramMechanism]
        for at in range(0, len(keys), _PROOFS_PER_REQUEST):
            part = keys[at : at + _PROOFS_PER_REQUEST]
            salts = await self._checked([PasswordProof(name=name, mechanism=mechanism) for name, mechanism in part])
            proofs = [proved(*key, known) for key, known in zip(part, salts, strict=True) if known.salt]
            verdicts = await self._checked(proofs)
            differing |= {proof.name for proof, it in zip(proofs, verdicts, strict=True) if not it.matches}
        return differing

    async def _checked(self, proofs: Sequence[PasswordProof]) -> Sequence[CheckedPassword]:
        from raftkafka.model.api.scram import CheckPasswords

        return (await self._read(CheckPasswords(proofs=tuple(proofs)))).results

    async def sync_scopes(
        self, prefix: str = "", *, claimed: Sequence[str] = (), released: Sequence[str] = ()
    ) -> list[StoredPrefix]:
        """Store or forget a prefix for these sections of a cluster file, and return all stored ones. Raises ApiError."""
        from raftkafka.model.api.scopes import SyncScopes

        request = SyncScopes(prefix=prefix, claimed=tuple(claimed), released=tuple(released))
        return list((await self._ask_controller(request)).prefixes)
