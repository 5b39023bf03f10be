"""The prefixes that cluster files have stored in the cluster, so that no file deletes what another one owns.

Invariant: a run stores its prefixes before its first change, and reads those of others after the cluster's contents. So a
plan knows the prefix of each item that another run has created.
"""

from __future__ import annotations

from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.model.api.scopes import SECTIONS
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.operations.cluster_file.contents import Contents
from raftkafka.operations.cluster_file.scope import Prefixes
from raftkafka.operations.terminal.output import say

_REFUSALS: Final = (ErrorCode.CLUSTER_AUTHORIZATION_FAILED, ErrorCode.INVALID_REQUEST, ErrorCode.POLICY_VIOLATION)
_NEEDED_RIGHT: Final = "your user may not change all that it covers"


async def stored_prefixes(admin: Admin) -> Prefixes | None:
    """None if the broker or the controller runs release 0.6.0, which stores none. Raises ApiError."""
    try:
        found = await admin.sync_scopes()
    except ApiError as error:
        if error.code is not ErrorCode.UNSUPPORTED_VERSION:
            raise
        return None
    return {section: tuple([each.prefix for each in found if each.section == section]) for section in SECTIONS}


def updates(wanted: Contents, stored: Prefixes) -> dict[str, tuple[list[str], list[str]]]:
    """For each prefix, the sections to claim and those to release. A section that the file lacks is neither."""
    found: dict[str, tuple[list[str], list[str]]] = {}
    for section in [each for each in SECTIONS if getattr(wanted, each) is not None]:
        for prefix in filter(None, dict.fromkeys(wanted.scope.prefixes[section])):
            is_released = wanted.scope.takes_over(section, prefix)
            if is_released == (prefix in stored[section]):
                claimed, released = found.setdefault(prefix, ([], []))
                (released if is_released else claimed).append(section)
    return found


async def store_prefixes(admin: Admin, wanted: Contents, stored: Prefixes) -> None:
    """Each section needs its own right. A user that lacks one may still apply a file. Raises ApiError."""
    for prefix, (claimed, released) in updates(wanted, stored).items():
        refused: dict[str, list[str]] = {}
        for section in (*claimed, *released):
            try:
                await admin.sync_scopes(prefix, **{"claimed" if section in claimed else "released": [section]})
            except ApiError as error:
                if error.code not in _REFUSALS:
                    raise
                why = _NEEDED_RIGHT if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED else error.message
                refused.setdefault(why, []).append(section)
        for why, sections in refused.items():
            say(f"the cluster does not record that this file owns the prefix {prefix} in {', '.join(sections)}: {why}")
