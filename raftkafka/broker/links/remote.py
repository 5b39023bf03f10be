"""The source of one link, as one node sees it. Layer 3. Invariant: metadata of any other cluster is refused."""

from __future__ import annotations

import asyncio
from collections.abc import Collection

from raftkafka.metadata.links import Link
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import Source, SourceCluster, Sources


class Remote:
    """Methods raise ApiError. `answered_at` is the loop's time of the last metadata, at first that of the creation."""

    def __init__(self, link: Link, sources: Sources) -> None:
        self.link = link
        self._sources = sources
        self._source: Source | None = None
        self._opening = asyncio.Lock()
        self._is_closed = False
        self._now = asyncio.get_running_loop().time
        self.answered_at = self._now()

    async def open(self) -> Source:
        async with self._opening:
            if self._source is None:
                self._source = await self._sources.open(self.link.settings.bootstrap_servers, self.link.sealed_access)
                if self._is_closed:
                    self._source.close()
        return self._source

    @property
    def source(self) -> Source:
        """For callers that have metadata, and so have opened it."""
        assert self._source is not None
        return self._source

    def prefer_another_broker(self) -> None:
        if self._source is not None:
            self._source.prefer_another_broker()

    @property
    def silent_s(self) -> float:
        return self._now() - self.answered_at

    def close(self) -> None:
        self._is_closed = True
        if self._source is not None:
            self._source.close()

    async def metadata(self, topics: Collection[str] | None, *, node_id: int | None = None) -> SourceCluster:
        cluster = await (await self.open()).metadata(topics, node_id=node_id)
        if self.link.source_cluster_id not in ("", cluster.cluster_id):
            self.source.prefer_another_broker()
            text = f"the servers belong to cluster {cluster.cluster_id}, not to {self.link.source_cluster_id}"
            raise ApiError(ErrorCode.INCONSISTENT_CLUSTER_ID, text)
        self.answered_at = self._now()
        return cluster

    async def agreed_metadata(self, topics: Collection[str]) -> SourceCluster:
        """Metadata on which most brokers agree, and against which none speaks. One broker alone may be cut off from the
        others, and take itself for a leader.
        """
        cluster = await self.metadata(topics)
        answers = await asyncio.gather(*[self._of(topics, each) for each in cluster.brokers])
        found = [each for each in answers if each is not None]
        if 2 * len(found) <= len(answers) or any(each != cluster for each in found):
            self.source.prefer_another_broker()
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, "the brokers of the source do not agree on their leaders")
        return cluster

    async def _of(self, topics: Collection[str], node_id: int) -> SourceCluster | None:
        try:
            return await self.metadata(topics, node_id=node_id)
        except ApiError:
            return None
