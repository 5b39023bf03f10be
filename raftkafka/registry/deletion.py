"""Handlers that delete. A soft delete hides a version but keeps its id readable; a permanent delete must follow a soft one. Layer 4."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.registry import records
from raftkafka.registry.call import Call
from raftkafka.registry.state import State
from raftkafka.registry.values import LATEST, Version
from raftkafka.schemas.errors import Code, RegistryError


def delete_subject(state: State, call: Call) -> list[int]:
    return remove_subject(state, call.subject(state), permanent=call.flag("permanent"))


def remove_subject(state: State, subject: str, *, permanent: bool) -> list[int]:
    stored, active = state.existing(subject, deleted=True), state.versions(subject)
    state.check_writable(subject)
    if state.associated(subject):
        raise RegistryError(Code.SUBJECT_ASSOCIATED, f"Subject '{subject}' has an association; delete that first")
    if permanent and active:
        raise RegistryError(
            Code.SUBJECT_NOT_SOFT_DELETED,
            f"Subject '{subject}' was not deleted first; soft delete it before permanent=true",
        )
    if not permanent and not active:
        raise RegistryError(
            Code.SUBJECT_SOFT_DELETED, f"Subject '{subject}' was soft deleted; use permanent=true to remove it"
        )
    versions = stored if permanent else active
    check_unreferenced(state, versions, permanent=permanent)
    if permanent:
        _purge(state, subject, versions)
    else:
        state.propose(records.of_subject("DELETE_SUBJECT", subject, {"version": versions[-1].number}))
    return [each.number for each in versions]


def delete_version(state: State, call: Call) -> int:
    subject, permanent = call.subject(state), call.flag("permanent")
    version = state.version(subject, call.version, deleted=permanent or call.version != LATEST)
    state.check_writable(subject)
    name = f"Subject '{subject}' Version {version.number}"
    if permanent and not version.deleted:
        raise RegistryError(
            Code.VERSION_NOT_SOFT_DELETED, f"{name} was not deleted first; soft delete it before permanent=true"
        )
    if version.deleted and not permanent:
        raise RegistryError(Code.VERSION_SOFT_DELETED, f"{name} was soft deleted; use permanent=true to remove it")
    if state.associated(subject) and state.versions(subject) == [version]:
        raise RegistryError(Code.NO_ACTIVE_VERSION, f"Subject '{subject}' has an association and must keep a version")
    check_unreferenced(state, [version], permanent=permanent)
    if permanent:
        _purge(state, subject, [version])
    else:
        state.propose(records.of_version(replace(version, deleted=True)))
    return version.number


def check_unreferenced(state: State, versions: list[Version], *, permanent: bool) -> None:
    """A soft-deleted schema is still served by id, so its references block a permanent delete."""
    for version in versions:
        if ids := sorted({each.id for each in state.referrers(version, deleted=permanent) if each not in versions}):
            message = (
                f"One or more references exist to version {version.number} of subject '{version.subject}': ids {ids}"
            )
            raise RegistryError(Code.REFERENCE_EXISTS, message)


def _purge(state: State, subject: str, versions: list[Version]) -> None:
    for version in versions:
        state.propose(records.tombstone(version))
    if not state.versions(subject, deleted=True):
        for keytype, table in (("CONFIG", state.configs), ("MODE", state.modes)):
            if subject in table:
                state.propose(records.of_subject(keytype, subject, None))
