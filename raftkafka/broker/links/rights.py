"""Follows the ACLs and quotas of a source. Layer 3. Invariant: a link removes only what its source has had."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from raftkafka.broker.access.audit import audit_acls
from raftkafka.broker.links.remote import Remote
from raftkafka.broker.links.selection import Selection
from raftkafka.broker.links.site import Site
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import AddAcl, Command, RemoveAcl
from raftkafka.metadata.decide import copied_rights as decide
from raftkafka.metadata.decide.links import has_mirror
from raftkafka.metadata.image import Image
from raftkafka.model.api.quotas import DescribedQuota
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclBinding, AclResourceType
from raftkafka.model.slices import sliced

_Plan = Callable[[Image, list[str]], Iterator[Command]]


class Rights:
    """Methods raise ApiError. Those that follow return why single ACLs or quotas cannot be set here."""

    def __init__(self, site: Site, remote: Remote, selection: Selection) -> None:
        self.notes: list[str] = []
        self._site = site
        self._remote = remote
        self._selection = selection

    async def read_acls(self) -> list[AclBinding] | None:
        """None if the source has no authorizer."""
        try:
            found = await (await self._remote.open()).acls()
        except ApiError as error:
            if error.code is ErrorCode.SECURITY_DISABLED:
                return None
            raise
        return await in_slices(lambda: [each for each in sliced(found) if self._is_selected(each)])

    def _is_selected(self, acl: AclBinding) -> bool:
        """A topic stays mirrored when the patterns change, so it keeps its ACLs too."""
        is_topic = acl.resource_type == AclResourceType.TOPIC
        image, link = self._site.store.image, self._remote.link.name
        return self._selection.has_acl(acl) or (is_topic and has_mirror(image, link, acl.resource_name))

    async def read_quotas(self) -> list[DescribedQuota] | None:
        """None if the source is older than Kafka 2.6, which cannot list them."""
        try:
            return await (await self._remote.open()).quotas()
        except ApiError as error:
            if error.code is ErrorCode.UNSUPPORTED_VERSION:
                return None
            raise

    async def follow_acls(self) -> list[str]:
        link = self._remote.link
        if not link.settings.copies_acls or (acls := await self.read_acls()) is None:
            return []
        return await self._commit(lambda image, refusals: decide.follow_acls(image, link.name, acls, refusals))

    async def follow_quotas(self) -> list[str]:
        link = self._remote.link
        if not link.settings.copies_quotas or (quotas := await self.read_quotas()) is None:
            return []
        return await self._commit(lambda image, refusals: decide.follow_quotas(image, link.name, quotas, refusals))

    async def finish(self) -> list[str]:
        """Follow once more, and return what has not moved."""
        notes = []
        for work in (self.follow_acls, self.follow_quotas):
            try:
                notes += await work()
            except ApiError as error:
                if error.code is not ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
                    raise
                notes.append(str(error))
        return notes

    async def _commit(self, plan: _Plan) -> list[str]:
        refusals: list[str] = []
        if await in_slices(list, plan(self._site.store.image, refusals)):
            await self._remote.metadata([])  # these rights must be those of the link's own source
            await self._site.commit(lambda image: self._audited(plan(image, [])))
        return refusals

    def _audited(self, planned: Iterator[Command]) -> list[Command]:
        """ACLs are logged when they are proposed, because the outcome of a proposal may stay unknown."""
        commands = list(planned)
        node = RequestContext(listener="", client_address="", client_host="", node_id=self._site.live.file.node_id)
        for event, kind in (("ACLs created", AddAcl), ("ACLs deleted", RemoveAcl)):
            acls = [
                each.acl for each in sliced(commands) if isinstance(each, AddAcl | RemoveAcl) and type(each) is kind
            ]
            audit_acls(event, node, acls, link=self._remote.link.name)
        return commands
