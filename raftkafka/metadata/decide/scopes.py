"""Decides SyncScopes. Pure.

Each prefix of each section is an empty znode. Nodes of every release replicate and keep these, so they need no feature
level, and no ZooKeeper client can write below /cluster.
"""

from __future__ import annotations

from typing import Final
from urllib.parse import quote, unquote

from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes.commands import ChangeZnodes
from raftkafka.model.api.scopes import SECTIONS, StoredPrefix, SyncScopes, SyncScopesResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper.acl import READ_ACL
from raftkafka.model.zookeeper.ops import Create, Delete

PREFIXES_MAX: Final = 5_000
"""A prefix counts once for each section."""
PREFIX_CHARS_MAX: Final = 249

_SCOPES: Final = "/cluster/scopes"


def decide_sync_scopes(image: Image, request: SyncScopes) -> Decision[SyncScopesResponse]:
    """INVALID_REQUEST, or POLICY_VIOLATION if there is no room."""
    named = [*request.claimed, *request.released]
    if len(named) > len(SECTIONS) or len({*named} & {*SECTIONS}) < len(named):
        return _refusal(ErrorCode.INVALID_REQUEST, f"the sections are {', '.join(SECTIONS)}, each at most once")
    if named and not 0 < len(request.prefix) <= PREFIX_CHARS_MAX:
        return _refusal(ErrorCode.INVALID_REQUEST, f"a prefix has 1 to {PREFIX_CHARS_MAX} characters")
    paths = {each: f"{_SCOPES}/{each}:{quote(request.prefix, safe='')}" for each in named}
    claimed = [paths[each] for each in request.claimed]
    added = [each for each in ([_SCOPES, *claimed] if claimed else []) if image.znodes.get(each) is None]
    removed = [paths[each] for each in request.released if image.znodes.get(paths[each]) is not None]
    no_room = ErrorCode.POLICY_VIOLATION, f"the cluster has no room for another prefix; it stores up to {PREFIXES_MAX}"
    if added and image.znodes.below(_SCOPES) + len(added) > PREFIXES_MAX:
        return _refusal(*no_room)

    def respond(after: Image) -> SyncScopesResponse:
        if any(after.znodes.get(each) is None for each in added):
            return request.refusal(*no_room)
        names = [each.partition(":") for each in sliced(after.znodes.children(_SCOPES))]
        stored = [StoredPrefix(section=section, prefix=unquote(prefix)) for section, _, prefix in sliced(names)]
        return SyncScopesResponse(prefixes=tuple(stored))

    creations = [ChangeZnodes(operation=Create(path=each, data=None, acl=READ_ACL)) for each in added]
    deletions = [ChangeZnodes(operation=Delete(path=each)) for each in removed]
    return Decision(commands=(*creations, *deletions), respond=respond)


def _refusal(code: ErrorCode, text: str) -> Decision[SyncScopesResponse]:
    return Decision(respond=lambda _: SyncScopesResponse(error_code=code, error_message=text))
