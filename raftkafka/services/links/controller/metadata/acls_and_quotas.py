"""Follows the ACLs and quotas of a source.

Invariants: a link removes only what its source has had. It changes nothing on the word of one broker, whose
ACLs and quotas may be out of date.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Any, Final, NamedTuple

from raftkafka.broker.access.audit import audit_acls
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import AddAcl, Command, RemoveAcl
from raftkafka.metadata.decide import link_rights as decide
from raftkafka.metadata.decide.links import has_mirror
from raftkafka.metadata.image import Image
from raftkafka.metadata.links import NOTHING_COPIED, Right
from raftkafka.metadata.origins import own_origin
from raftkafka.model.api.links import LOST_ACCESS
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclBinding, AclResourceType
from raftkafka.model.slices import sliced
from raftkafka.model.source_rights import SourceAcls, SourceQuotas
from raftkafka.model.topics import SCHEMAS_TOPIC, SUBJECT_PREFIX
from raftkafka.services.links.controller.metadata import acl_quota_messages as messages
from raftkafka.services.links.controller.metadata.lost_access import lost_access
from raftkafka.services.links.controller.selection import Selection
from raftkafka.services.links.source_cluster import Remote, is_unsupported

VOTERS_MAX: Final = 5
"""Of the source's brokers, those with the lowest ids are asked."""
ECHO_S: Final = 10.0
"""A source that follows this cluster too needs a round of its own to take a change, and may show the old value so long."""

_Theirs = SourceAcls | SourceQuotas
_Finding = tuple[str, str]
"""The kind of a warning, and its text."""


class _Kind(NamedTuple):
    """ACLs or quotas."""

    name: str
    """The name of the option, of the findings, of the source's method and of the field of `CopiedRights`."""
    noun: str
    operation: str
    """What the link's user must be allowed on the source's cluster."""


_ACLS: Final = _Kind(name="acls", noun="ACL", operation="Describe")
_QUOTAS: Final = _Kind(name="quotas", noun="quota", operation="DescribeConfigs")


class AclsAndQuotas:
    """Keeps the ACLs and quotas here in line with one link's source. Its methods raise ApiError."""

    def __init__(self, context: ControllerContext, remote: Remote, selection: Selection) -> None:
        self._context = context
        self._remote = remote
        self._selection = selection
        self._notes: dict[_Kind, list[str]] = {_ACLS: [], _QUOTAS: []}
        self._withheld_since: dict[_Kind, dict[Right, float]] = {_ACLS: {}, _QUOTAS: {}}
        """Since when the source has had each entry that was removed or changed here."""
        self._locks = {_ACLS: asyncio.Lock(), _QUOTAS: asyncio.Lock()}

    @property
    def notes(self) -> list[str]:
        return [*self._notes[_ACLS], *self._notes[_QUOTAS]]

    async def follow_acls(self) -> list[str]:
        """Follow once, and return why single ACLs differ from the source's."""
        return await self._follow(_ACLS)

    async def follow_quotas(self) -> list[str]:
        """Follow once, and return why single quotas differ from the source's."""
        return await self._follow(_QUOTAS)

    async def finish(self) -> list[str]:
        """For a promotion: follow once more, and return what differs. It fails if a list cannot be read."""
        differences = []
        for kind in (_ACLS, _QUOTAS):
            differences += await self._follow(kind, is_final=True)
            differences += self._notes[kind]
        return differences

    def _follows(self, kind: _Kind) -> bool:
        settings = self._remote.link.settings
        return settings.copies_acls if kind is _ACLS else settings.copies_quotas

    async def _follow(self, kind: _Kind, *, is_final: bool = False) -> list[str]:
        if not self._follows(kind):
            return []
        cluster_id = self._remote.link.source_cluster_id
        async with self._locks[kind]:  # An earlier answer must not be committed after a later one.
            try:
                theirs = await self._read(kind, cluster_id)
            except ApiError as error:
                self._note_unless_failure(kind, error, is_final=is_final)
                return []
            commands, differences = await in_slices(self._planned, self._context.store.image, theirs)
            # One broker's answer is enough only to see that nothing changes.
            if commands or is_final:
                theirs = await self._agreed(kind, cluster_id)
                commands, differences = await in_slices(self._planned, self._context.store.image, theirs)
            if commands:
                await self._context.commit(partial(self._audited, theirs))
        if not is_final:
            differences.withheld = await in_slices(self._without_echoes, kind, differences.withheld, theirs)
        self._notes[kind] = messages.extras(kind.noun, differences)
        return await in_slices(messages.problems, kind.noun, differences)

    def _note_unless_failure(self, kind: _Kind, error: ApiError, *, is_final: bool) -> None:
        """Make a note if `error` means that the source does not offer the list. Otherwise raise it, with a remedy."""
        opt_out = f"rk link alter --no-{kind.name}"
        if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            text = f"{error.message}; grant the link's user {kind.operation} on the source's cluster, or use {opt_out}"
            raise ApiError(error.code, text) from error
        if not is_final and error.code in (ErrorCode.NETWORK_EXCEPTION, ErrorCode.SASL_AUTHENTICATION_FAILED):
            raise error  # All duties have this cause, and the status shows it once.
        if not _is_lacking(kind, error):
            text = f"the {kind.noun}s do not follow: {error}; to promote without them, use {opt_out}"
            raise ApiError(error.code, text) from error
        copied = self._context.store.image.copied_rights.get(self._remote.link.name, NOTHING_COPIED)
        if getattr(copied, kind.name) and error.code is not ErrorCode.SECURITY_DISABLED:
            text = f"the source no longer lists its {kind.noun}s; if that stays so, use {opt_out}"
            raise ApiError(error.code, text) from error
        self._notes[kind] = _unlisted(kind, error)

    def _without_echoes(self, kind: _Kind, withheld: list[Right], theirs: _Theirs) -> list[Right]:
        """Leave out, for ECHO_S, the entries that the source has only copied from this cluster."""
        now = asyncio.get_running_loop().time()
        before = self._withheld_since[kind]
        since = {each: before.get(each, now) for each in sliced(withheld)}
        self._withheld_since[kind] = since
        return [
            each
            for each in sliced(withheld)
            if now - since[each] >= ECHO_S or each not in theirs.copies or each in theirs.inherited
        ]

    async def _read(self, kind: _Kind, cluster_id: str, node_id: int | None = None) -> _Theirs:
        source = await self._remote.open()
        read: Callable[..., Awaitable[_Theirs]] = source.acls if kind is _ACLS else source.quotas
        theirs = await read(own_origin(self._context.store.image), node_id=node_id)
        return replace(theirs, cluster_id=cluster_id)

    async def _agreed(self, kind: _Kind, cluster_id: str) -> _Theirs:
        """The answer that most brokers give. The metadata also shows that these are the link's own source."""
        cluster = await self._remote.metadata([])
        voters = sorted(cluster.brokers)[:VOTERS_MAX]
        answers: list[_Theirs] = []
        agreed: list[_Theirs] = []

        async def ask(node_id: int) -> None:
            with suppress(ApiError):
                answer = await self._read(kind, cluster_id, node_id)
                answers.append(answer)
                votes = await in_slices(lambda: sum([_is_same(kind, answer, each) for each in answers.copy()]))
                if 2 * votes > len(voters):
                    agreed.append(answer)
                    for task in asking:  # A broker that is away must not delay the round.
                        task.cancel()

        async with asyncio.TaskGroup() as group:
            asking = [group.create_task(ask(each)) for each in voters]
        if agreed:
            return agreed[0]
        self._remote.prefer_another_broker()
        text = f"most brokers of the source do not agree on its {kind.noun}s"
        raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE, f"{text}; if that stays so, use rk link alter --no-{kind.name}")

    def _planned(self, image: Image, theirs: _Theirs) -> tuple[list[Command], decide.Differences[Any]]:
        """The commands that bring `image` in line with the source, and how the two differ. May pause."""
        differences = decide.Differences[Any]()
        link = self._remote.link.name
        if isinstance(theirs, SourceAcls):
            return list(decide.follow_acls(image, link, theirs, self._is_selected, differences)), differences
        return list(decide.follow_quotas(image, link, theirs, differences)), differences

    def _is_selected(self, acl: AclBinding) -> bool:
        """A topic stays mirrored when the patterns change, so it keeps its ACLs too."""
        if self._selection.has_acl(acl):
            return True
        is_topic = acl.resource_type == AclResourceType.TOPIC
        topic = SCHEMAS_TOPIC if acl.resource_name.startswith(SUBJECT_PREFIX) else acl.resource_name
        return is_topic and has_mirror(self._context.store.image, self._remote.link.name, topic)

    def _audited(self, theirs: _Theirs, image: Image) -> list[Command]:
        """The commands to commit. ACLs are logged when they are proposed, because the outcome may stay unknown."""
        link = self._remote.link
        if image.links.get(link.name) != link:
            return []  # It was paused, promoted or changed while this decision waited.
        commands, _ = self._planned(image, theirs)
        node = RequestContext(listener="", client_address="", client_host="", node_id=self._context.live.file.node_id)
        created = [each.acl for each in sliced(commands) if isinstance(each, AddAcl)]
        audit_acls("ACLs created", node, created, link=link.name)
        deleted = [each.acl for each in sliced(commands) if isinstance(each, RemoveAcl)]
        audit_acls("ACLs deleted", node, deleted, link=link.name)
        return commands

    # For a check of the link

    async def findings(self, topics: Collection[str]) -> tuple[list[_Finding], list[str]]:
        """The warnings about what following would do, and the users that the source's ACLs name.

        `topics` are those of the source that the link selects.
        """
        found: list[_Finding] = []
        acls: list[AclBinding] = []
        cluster = await self._remote.metadata([])
        # The ACLs are read even if they do not follow, because they name the users.
        kinds = (_ACLS, _QUOTAS) if self._follows(_QUOTAS) else (_ACLS,)
        for kind in kinds:
            try:
                theirs = await self._read(kind, cluster.cluster_id)
            except ApiError as error:
                found += self._refusal(kind, error)
                continue
            if isinstance(theirs, SourceAcls):
                acls = await in_slices(list, filter(self._is_selected, sliced(theirs.acls)))
            if self._follows(kind):
                image = self._context.store.image
                commands, differences = await in_slices(self._planned, image, theirs)
                found += await in_slices(self._lost_access, image, commands, topics)
                for describe in (messages.problems, messages.removals, messages.extras):
                    found += [(kind.name, each) for each in await in_slices(describe, kind.noun, differences)]
        if acls and self._follows(_ACLS):
            found += [(_ACLS.name, each) for each in self._limits_of_this_cluster()]
        users = {each.principal.removeprefix("User:") for each in acls if each.principal.startswith("User:")}
        return found, sorted(users - {"*", "ANONYMOUS"})

    def _lost_access(self, image: Image, commands: list[Command], topics: Collection[str]) -> list[_Finding]:
        """May pause."""
        added = [each.acl for each in sliced(commands) if isinstance(each, AddAcl)]
        losses = lost_access(image, added, followed=topics, settings=self._context.live.file.authorizer)
        return [(LOST_ACCESS, each) for each in sliced(losses)]

    def _limits_of_this_cluster(self) -> list[str]:
        if self._context.live.file.authorizer.class_name:
            return []
        return ["this cluster has no authorizer, so it stores the ACLs without enforcing them"]

    def _refusal(self, kind: _Kind, error: ApiError) -> list[_Finding]:
        if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            effects = []
            if self._follows(kind):
                effects.append(f"no {kind.noun}s follow, a promotion is refused without --no-{kind.name}")
            if kind is _ACLS:
                effects.append("groups that it may not describe go unnoticed")
            text = f"the link's user lacks the permission {kind.operation} on the cluster, so {', and '.join(effects)}"
            return [("rights", text)]
        if not self._follows(kind):
            return []
        if not _is_lacking(kind, error):
            text = (
                f"{kind.noun}s cannot be examined now, and a promotion waits for them unless you use --no-{kind.name}"
            )
            return [(kind.name, f"{text}: {error}")]
        return [(kind.name, each) for each in _unlisted(kind, error)]


def _is_lacking(kind: _Kind, error: ApiError) -> bool:
    """Whether the source itself says that it has no such list."""
    return is_unsupported(error) or (kind is _ACLS and error.code is ErrorCode.SECURITY_DISABLED)


def _is_same(kind: _Kind, one: _Theirs, other: _Theirs) -> bool:
    """Whether two brokers have the same entries, in any order. May pause."""
    if one is other:
        return True
    for field in (kind.name, "copies", "inherited"):
        entries = getattr(one, field)
        other_entries = getattr(other, field)
        if len(entries) != len(other_entries) or not all(each in other_entries for each in sliced(entries)):
            return False
    return True


def _unlisted(kind: _Kind, error: ApiError) -> list[str]:
    """A source without an authorizer has no ACLs to miss."""
    if error.code is ErrorCode.SECURITY_DISABLED:
        return []
    is_old = kind is _QUOTAS and error.code is ErrorCode.UNSUPPORTED_VERSION
    why = "as Kafka before 2.6" if is_old else error.code.name
    return [f"{kind.noun}s do not follow, because the source cannot list them ({why})"]
