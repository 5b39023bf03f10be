"""Follows the ACLs and quotas of a source. Layer 3. Invariant: a link removes only what it has brought."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from raftkafka.broker.links.remote import Remote
from raftkafka.broker.links.selection import Selection
from raftkafka.broker.links.site import Site
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.commands import Command
from raftkafka.metadata.decide import copied_rights as decide
from raftkafka.metadata.image import Image
from raftkafka.model.api.quotas import DescribedQuota
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclBinding
from raftkafka.model.slices import sliced

_Plan = Callable[[Image, list[str]], Iterator[Command]]


class Rights:
    """Methods raise ApiError. Those that follow return why single ACLs or quotas cannot be set here."""

    def __init__(self, site: Site, remote: Remote, selection: Selection) -> None:
        self._site = site
        self._remote = remote
        self._selection = selection

    async def read_acls(self) -> list[AclBinding] | None:
        """None if the source has no authorizer."""
        try:
            found = await self._remote.source.acls()
        except ApiError as error:
            if error.code is ErrorCode.SECURITY_DISABLED:
                return None
            raise
        return await in_slices(lambda: [each for each in sliced(found) if self._selection.has_acl(each)])

    async def read_quotas(self) -> list[DescribedQuota] | None:
        """None if the source is older than Kafka 2.6, which cannot list them."""
        try:
            return await self._remote.source.quotas()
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

    async def _commit(self, plan: _Plan) -> list[str]:
        refusals: list[str] = []
        if await in_slices(list, plan(self._site.store.image, refusals)):
            await self._remote.metadata([])  # these rights must be those of the link's own source
            await self._site.commit(lambda image: plan(image, []))
        return refusals
