"""Keeps two clusters from writing under one prefix (O10).

Layer 3. Copies of a cluster's disks have its prefix, and their older image would take newer objects for garbage. So the
controller keeps storing a fresh token in Raft and swapping it into the object `owner`. A cluster that finds an unknown
token there commits no upload and deletes nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from random import Random
from typing import Final

from raftkafka.broker.controller.queue import Decide
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.commands import Command, SetClaim
from raftkafka.metadata.decide import Decision
from raftkafka.model.api import Response
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.tiers import Claim
from raftkafka.ports.object_store import ObjectStore, StoreError
from raftkafka.storage.tier import names

UNCONFIRMED: Final = "the controller has not confirmed yet that this cluster owns its objects"
MISSING: Final = "none"
"""Stands for the token in `object.store.takeover` if there is no object `owner`."""
CHECK_S: Final = 30.0
"""A node that uploads looks at `owner` this often, and after a failure once a second."""


class Owner:
    def __init__(
        self,
        objects: ObjectStore,
        store: MetadataStore,
        submit: Callable[[Decide], Awaitable[Response]],
        random: Random,
    ) -> None:
        self._objects = objects
        self._store = store
        self._submit = submit
        self._random = random
        self._now = asyncio.get_running_loop().time
        self._renewing, self._checking = asyncio.Lock(), asyncio.Lock()
        self._verdict: tuple[int, str | None] = (-1, UNCONFIRMED)
        """The controller epoch, and why the cluster is not the owner."""
        self._checked: tuple[float, str | None] = (float("-inf"), None)

    def why_not(self) -> str | None:
        """None if this controller has swapped a token of its own, and has met no other since."""
        epoch, why = self._verdict
        return why if epoch == self._store.image.controller_epoch else UNCONFIRMED

    async def renew(self) -> None:
        """As the controller, replace the token. The image is then at least as new as this call.

        Raises:
            StoreError: the store has failed, or the cluster is not the owner.
            ApiError: as `ControllerQueue.submit`.
        """
        async with self._renewing:
            epoch = self._store.image.controller_epoch
            if not self._store.image.claim.prefix:
                await self.set_claim(Claim(prefix=self.new_token(), token=self.new_token()), replaces="")
            # A copy may know the stored token too, so only a new one proves anything.
            claim = self._store.image.claim
            version = await self._settle(claim, epoch)
            claim = Claim(prefix=claim.prefix, token=self.new_token(), previous=claim.token)
            await self.set_claim(claim, replaces=claim.previous)
            if not await self._objects.swap(_name(claim), claim.token.encode(), version):
                await self._settle(claim, epoch)
            self._verdict = epoch, None

    async def confirm(self) -> None:
        """Renew the claim unless this controller has done so. Raises as `renew`."""
        if self.why_not() is not None:
            await self.renew()

    def new_token(self) -> str:
        return f"{self._random.getrandbits(128):032x}"

    async def commit(self, command: Command) -> None:
        await self._submit(lambda _: Decision(commands=(command,), respond=lambda _: Response()))

    async def set_claim(self, claim: Claim, *, replaces: str) -> None:
        await self.commit(SetClaim(claim=claim, replaces=replaces))
        if self._store.image.claim != claim:
            raise ApiError(ErrorCode.NOT_CONTROLLER, "another controller has changed the claim")

    async def _settle(self, claim: Claim, epoch: int) -> object:
        """Finish the swap of the claim's token, because a late request could do so at any time. Return the version."""
        for _ in range(3):
            token, version = await self.read(claim)
            if token == claim.token:
                return version
            if token != claim.previous:
                self._verdict = epoch, (why := self._foreign(claim, token))
                await self.set_claim(claim, replaces=claim.token)  # fails if the token is only that of a successor
                raise StoreError(why)
            await self._objects.swap(_name(claim), claim.token.encode(), version)
        raise StoreError(f"the store refuses to replace {self._objects.describe(_name(claim))}")

    async def check_store(self) -> None:
        """Raise StoreError unless this node's store is the controller's, and the cluster seems to own the prefix.

        A node with another URL, or with a directory of its own, would upload where no other node can read.
        """
        async with self._checking:
            checked_at, why = self._checked
            if self._now() - checked_at > (CHECK_S if why is None else 1):
                try:
                    why = await self._why_not_shared()
                except StoreError as error:
                    why = str(error)
                self._checked = self._now(), why
        if why is not None:
            raise StoreError(why)

    async def _why_not_shared(self) -> str | None:
        await self._store.wait_for(lambda image: bool(image.claim.previous), timeout_s=CHECK_S)
        if not (before := self._store.image.claim).previous:
            return UNCONFIRMED
        token, _ = await self.read(before)
        is_known = token in (before.token, before.previous) or await self._store.wait_for(
            lambda image: token in (image.claim.token, image.claim.previous), timeout_s=1
        )
        return None if is_known else self._foreign(before, token)

    async def read(self, claim: Claim) -> tuple[str, object]:
        """The token in the store, or "" if there is none, and its version."""
        found = await self._objects.get_versioned(_name(claim))
        return ("", None) if found is None else (found.content.decode(errors="replace"), found.version)

    def _foreign(self, claim: Claim, token: str) -> str:
        name = self._objects.describe(_name(claim))
        if not token:
            text = "is missing; all nodes need the same object.store.url, and it must have the cluster's objects"
            return f"{name} {text}; if that object is lost, set object.store.takeover=keep:{MISSING}"
        text = "names another cluster with the same origin; if that is gone for good, set object.store.takeover"
        return f"{name} {text} to adopt:{token} to continue its history, or to keep:{token} to continue this one's"


def _name(claim: Claim) -> str:
    return f"{claim.prefix}/{names.OWNER}"
