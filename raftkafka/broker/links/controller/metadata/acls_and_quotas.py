"""Follows the ACLs and quotas of a source.

Layer 3. Invariants: a link removes only what its source has had. It changes nothing on the word of one broker, whose
rights may be out of date.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final, NamedTuple

from raftkafka.broker.access.audit import audit_acls
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.links.controller.metadata import acl_quota_messages as words
from raftkafka.broker.links.controller.metadata.lacking import is_lacking
from raftkafka.broker.links.controller.selection import Selection
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import AddAcl, Command, RemoveAcl
from raftkafka.metadata.decide import link_rights as decide
from raftkafka.metadata.decide.links import has_mirror
from raftkafka.metadata.image import Image
from raftkafka.metadata.links import NOTHING_COPIED, Right
from raftkafka.metadata.origins import own_origin
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.features import LINK_MEMORY
from raftkafka.model.rights import AclBinding, AclResourceType
from raftkafka.model.slices import sliced
from raftkafka.model.source_rights import SourceAcls, SourceQuotas

VOTERS_MAX: Final = 5
"""Of the source's brokers, those with the lowest ids are asked."""
ECHO_S: Final = 10.0

_Theirs = SourceAcls | SourceQuotas


class _Kind(NamedTuple):
    """`name` is that of the option, of the findings, of the source's method and of the field of `CopiedRights`."""

    name: str
    noun: str
    right: str


_ACLS: Final = _Kind("acls", "ACL", "Describe")
_QUOTAS: Final = _Kind("quotas", "quota", "DescribeConfigs")


class AclsAndQuotas:
    """Methods raise ApiError. Those that follow return why single ACLs or quotas differ from the source's."""

    def __init__(self, context: ControllerContext, remote: Remote, selection: Selection) -> None:
        self._context = context
        self._remote = remote
        self._selection = selection
        self._notes: dict[_Kind, list[str]] = {_ACLS: [], _QUOTAS: []}
        self._withheld_since: dict[_Kind, dict[Right, float]] = {_ACLS: {}, _QUOTAS: {}}
        self._turns = {_ACLS: asyncio.Lock(), _QUOTAS: asyncio.Lock()}

    @property
    def notes(self) -> list[str]:
        return [one for each in self._notes.values() for one in each]

    async def follow_acls(self) -> list[str]:
        return await self._follow(_ACLS)

    async def follow_quotas(self) -> list[str]:
        return await self._follow(_QUOTAS)

    async def finish(self) -> list[str]:
        """Follow once more, and return what differs."""

        async def finish(kind: _Kind) -> list[str]:
            try:
                return await self._follow(kind, is_final=True) + self._notes[kind]
            except ApiError as error:
                if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                    raise
                return [str(error)]

        return await finish(_ACLS) + await finish(_QUOTAS)

    async def findings(self) -> tuple[list[tuple[str, str]], list[str]]:
        """The warnings of a check with their kinds, and the users that the source's ACLs name."""
        found: list[tuple[str, str]] = []
        acls, cluster_id = list[AclBinding](), (await self._remote.metadata([])).cluster_id
        for kind in (_ACLS, _QUOTAS) if self._follows(_QUOTAS) else (_ACLS,):
            try:
                theirs = await self._read(kind, cluster_id)
            except ApiError as error:
                found += self._refusal(kind, error)
                continue
            if isinstance(theirs, SourceAcls):
                acls = await in_slices(list, filter(self._is_selected, sliced(theirs.acls)))
            if self._follows(kind):
                told = (await in_slices(self._planned, self._context.store.image, theirs))[1]
                for say in (words.problems, words.removals, words.extras):
                    found += [(kind.name, each) for each in await in_slices(say, kind.noun, told)]
        if acls and self._follows(_ACLS):
            if not self._context.live.file.authorizer.class_name:
                found.append(("acls", "this cluster has no authorizer, so it stores the ACLs without enforcing them"))
            if self._context.store.image.feature_level < LINK_MEMORY:
                text = (
                    f"below feature level {LINK_MEMORY} a link can bring a revoked right back; run rk cluster upgrade"
                )
                found.append(("acls", text))
        users = {each.principal[5:] for each in acls if each.principal.startswith("User:")}
        return found, sorted(users - {"*", "ANONYMOUS"})

    def _refusal(self, kind: _Kind, error: ApiError) -> list[tuple[str, str]]:
        if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            lost = [f"no {kind.noun}s follow"] * self._follows(kind)
            lost += ["groups that it may not describe go unnoticed"] * (kind is _ACLS)
            return [
                ("rights", f"the link's user lacks the right {kind.right} on the cluster, so {', and '.join(lost)}")
            ]
        if not self._follows(kind):
            return []
        if not is_lacking(error):
            return [(kind.name, f"{kind.noun}s cannot be examined now: {error}")]
        return [(kind.name, each) for each in _unlisted(kind, error)]

    def _follows(self, kind: _Kind) -> bool:
        settings = self._remote.link.settings
        return settings.copies_acls if kind is _ACLS else settings.copies_quotas

    async def _follow(self, kind: _Kind, *, is_final: bool = False) -> list[str]:
        if not self._follows(kind):
            return []
        async with self._turns[kind]:  # an earlier answer must not be committed after a later one
            link = self._remote.link
            try:
                theirs = await self._read(kind, link.source_cluster_id)
            except ApiError as error:
                if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                    text = f"{error.message}; grant the link's user {kind.right} on the source's cluster"
                    raise ApiError(error.code, f"{text}, or use rk link alter --no-{kind.name}") from error
                if not is_lacking(error):
                    raise
                has_copied = getattr(self._context.store.image.copied_rights.get(link.name, NOTHING_COPIED), kind.name)
                if has_copied and error.code is not ErrorCode.SECURITY_DISABLED:
                    text = f"the source no longer lists its {kind.noun}s; if that stays so, use rk link alter --no-{kind.name}"
                    raise ApiError(error.code, text) from error
                self._notes[kind] = _unlisted(kind, error)
                return []
            commands, told = await in_slices(self._planned, self._context.store.image, theirs)
            if commands or is_final:
                theirs = await self._agreed(kind, link.source_cluster_id)
                commands, told = await in_slices(self._planned, self._context.store.image, theirs)
            if commands:
                await self._context.commit(partial(self._audited, theirs))
        if not is_final:
            told.withheld = await in_slices(self._lasting, kind, told.withheld, theirs)
        self._notes[kind] = words.extras(kind.noun, told)
        return await in_slices(words.problems, kind.noun, told)

    def _lasting(self, kind: _Kind, withheld: list[Right], theirs: _Theirs) -> list[Right]:
        """A source that follows this cluster too needs a round of its own to take a change."""
        now, before = asyncio.get_running_loop().time(), self._withheld_since[kind]
        since = self._withheld_since[kind] = {each: before.get(each, now) for each in sliced(withheld)}
        return [
            each
            for each in sliced(withheld)
            if now - since[each] >= ECHO_S or each not in theirs.copies or each in theirs.inherited
        ]

    async def _read(self, kind: _Kind, cluster_id: str, node_id: int | None = None) -> _Theirs:
        source = await self._remote.open()
        read: Callable[..., Awaitable[_Theirs]] = source.acls if kind is _ACLS else source.quotas
        return replace(await read(own_origin(self._context.store.image), node_id=node_id), cluster_id=cluster_id)

    async def _agreed(self, kind: _Kind, cluster_id: str) -> _Theirs:
        """The answer that most brokers give. The metadata also shows that these are the link's own source."""
        voters = sorted((await self._remote.metadata([])).brokers)[:VOTERS_MAX]
        answers: list[_Theirs] = []
        agreed: list[_Theirs] = []

        async def ask(node_id: int) -> None:
            with suppress(ApiError):
                answers.append(answer := await self._read(kind, cluster_id, node_id))
                votes = await in_slices(lambda: sum([_is_same(kind, answer, each) for each in answers[:]]))
                if 2 * votes > len(voters):
                    agreed.append(answer)
                    for each in asking:
                        each.cancel()

        async with asyncio.TaskGroup() as group:
            asking = [group.create_task(ask(each)) for each in voters]
        if agreed:
            return agreed[0]
        self._remote.prefer_another_broker()
        raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"most brokers of the source do not agree on its {kind.noun}s")

    def _planned(self, image: Image, theirs: _Theirs) -> tuple[list[Command], decide.Differences[Any]]:
        told, link = decide.Differences[Any](), self._remote.link.name
        if isinstance(theirs, SourceAcls):
            return list(decide.follow_acls(image, link, theirs, self._is_selected, told)), told
        return list(decide.follow_quotas(image, link, theirs, told)), told

    def _is_selected(self, acl: AclBinding) -> bool:
        """A topic stays mirrored when the patterns change, so it keeps its ACLs too."""
        is_topic = acl.resource_type == AclResourceType.TOPIC
        image, link = self._context.store.image, self._remote.link.name
        return self._selection.has_acl(acl) or (is_topic and has_mirror(image, link, acl.resource_name))

    def _audited(self, theirs: _Theirs, image: Image) -> list[Command]:
        """ACLs are logged when they are proposed, because the outcome of a proposal may stay unknown."""
        if image.links.get(self._remote.link.name) != self._remote.link:
            return []  # it was paused, promoted or changed while this decision waited
        commands = self._planned(image, theirs)[0]
        node = RequestContext(listener="", client_address="", client_host="", node_id=self._context.live.file.node_id)
        for event, kind in (("ACLs created", AddAcl), ("ACLs deleted", RemoveAcl)):
            acls = [
                each.acl for each in sliced(commands) if isinstance(each, AddAcl | RemoveAcl) and type(each) is kind
            ]
            audit_acls(event, node, acls, link=self._remote.link.name)
        return commands


def _is_same(kind: _Kind, one: _Theirs, other: _Theirs) -> bool:
    pairs = [(getattr(one, name), getattr(other, name)) for name in (kind.name, "copies", "inherited")]
    return one is other or all(len(a) == len(b) and all(each in b for each in sliced(a)) for a, b in pairs)


def _unlisted(kind: _Kind, error: ApiError) -> list[str]:
    """A source without an authorizer has no ACLs to miss."""
    if error.code is ErrorCode.SECURITY_DISABLED:
        return []
    is_old = kind is _QUOTAS and error.code is ErrorCode.UNSUPPORTED_VERSION
    why = "as Kafka before 2.6" if is_old else error.code.name
    return [f"{kind.noun}s do not follow, because the source cannot list them ({why})"]
