"""The source of one link, as one node sees it. Invariant: metadata of any other cluster is refused."""

from __future__ import annotations

import asyncio
from collections.abc import Collection

from raftkafka.broker.jobs import runner
from raftkafka.metadata.links import Link
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.source import Source, SourceCluster, Sources


def is_unsupported(error: ApiError) -> bool:
    """Whether the source itself says that it lacks a request. No other error shows that, however long it lasts."""
    return error.code is ErrorCode.UNSUPPORTED_VERSION


class Remote:
    """A node's client for the source of one link. It connects on first use. Its methods raise ApiError."""

    def __init__(self, link: Link, sources: Sources) -> None:
        self.link = link
        self._sources = sources
        self._source: Source | None = None
        self._opening = asyncio.Lock()
        self._is_closed = False
        self._now = asyncio.get_running_loop().time
        self.answered_at = self._now()
        """The loop's time of the last metadata. At first, it is the time of this object's creation."""
        self.failure: ApiError | None = None
        """Why no broker has told the metadata. None once any broker has."""
        self._asked_at: float | None = None
        """The time of the first request for metadata since the last answer."""

    async def open(self) -> Source:
        """The client of the source. The first call creates it."""
        async with self._opening:
            if self._source is None:
                self._source = await self._sources.open(self.link.settings.bootstrap_servers, self.link.sealed_access)
                if self._is_closed:
                    self._source.close()
        return self._source

    @property
    def source(self) -> Source:
        """The client, for callers that have metadata and so have opened it."""
        assert self._source is not None
        return self._source

    def prefer_another_broker(self) -> None:
        """Send the next request that any broker can answer to another one."""
        if self._source is not None:
            self._source.prefer_another_broker()

    @property
    def silent_s(self) -> float:
        """The age of the last metadata."""
        return self._now() - self.answered_at

    @property
    def unanswered_s(self) -> float:
        """How long the source has been asked for metadata in vain. Unlike `silent_s`, it stays 0 while nothing asks."""
        if self._asked_at is None:
            return 0.0
        return self._now() - self._asked_at

    def close(self) -> None:
        self._is_closed = True
        if self._source is not None:
            self._source.close()

    async def metadata(self, topics: Collection[str] | None, *, node_id: int | None = None) -> SourceCluster:
        """The source's brokers and these topics, or all topics for None. Without `node_id`, any broker may answer."""
        if self._asked_at is None:
            self._asked_at = self._now()
        try:
            cluster = await self._checked_metadata(topics, node_id)
        except ApiError as error:
            if node_id is None:
                self.failure = error
            raise
        self.answered_at = self._now()
        self.failure = None
        self._asked_at = None
        runner.progressed()
        return cluster

    async def _checked_metadata(self, topics: Collection[str] | None, node_id: int | None) -> SourceCluster:
        source = await self.open()
        cluster = await source.metadata(topics, node_id=node_id)
        if self.link.source_cluster_id not in ("", cluster.cluster_id):
            source.prefer_another_broker()
            text = f"the servers belong to cluster {cluster.cluster_id}, not to {self.link.source_cluster_id}"
            raise ApiError(ErrorCode.INCONSISTENT_CLUSTER_ID, text)
        return cluster

    async def agreed_metadata(self, topics: Collection[str]) -> SourceCluster:
        """Metadata on which most brokers agree, and which no broker contradicts.

        One broker alone may be cut off from the others, and take itself for a leader.
        """
        cluster = await self.metadata(topics)
        outcomes = await asyncio.gather(*[self._metadata_or_none(topics, node_id) for node_id in cluster.brokers])
        answers = [each for each in outcomes if each is not None]
        has_majority = 2 * len(answers) > len(outcomes)
        if not has_majority or any(each != cluster for each in answers):
            self.source.prefer_another_broker()
            raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, "the brokers of the source do not agree on their leaders")
        return cluster

    async def _metadata_or_none(self, topics: Collection[str], node_id: int) -> SourceCluster | None:
        try:
            return await self.metadata(topics, node_id=node_id)
        except ApiError:
            return None
