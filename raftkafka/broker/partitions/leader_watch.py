"""Ends the wait for another broker's write once that broker no longer leads the partition.

A frozen or unreachable broker keeps its connections open, and a timeout cannot tell it from one whose disk is slow.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Mapping

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.ids import LeaderEpoch, TopicIdPartition
from raftkafka.ports.peer import PeerUnavailableError

Leaderships = Mapping[TopicIdPartition, LeaderEpoch]


class LeaderWatch:
    def __init__(self, store: MetadataStore) -> None:
        self._store = store
        self._waits: dict[asyncio.Timeout, Leaderships] = {}
        store.subscribe(self._on_change)

    async def during[T](self, leaderships: Leaderships, response: Awaitable[T]) -> T:
        """Await the response while each partition has its leader epoch.

        Raises:
            PeerUnavailableError: a leadership has ended. The write may still be committed.
        """
        try:
            async with asyncio.timeout(None) as wait:
                self._waits[wait] = leaderships
                self._check(wait)  # the caller may have paused since it chose the broker
                try:
                    return await response
                finally:
                    self._waits.pop(wait, None)
        except TimeoutError:
            raise PeerUnavailableError("the partition's leader has changed") from None

    def _on_change(self, image: Image, changes: Changes) -> None:
        for wait in list(self._waits):
            self._check(wait)

    def _check(self, wait: asyncio.Timeout) -> None:
        for key, epoch in self._waits[wait].items():
            if (state := self._store.image.partition(key)) is None or state.leader_epoch != epoch:
                del self._waits[wait]
                wait.reschedule(0)
                return
