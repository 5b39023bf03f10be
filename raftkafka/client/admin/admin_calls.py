"""The calls of `Admin` that its own parts make: redrives, and the topics for jobs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Protocol

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.group_descriptions import GroupDescription
from raftkafka.client.admin.share_groups import ShareOffset
from raftkafka.client.connection.router import Router
from raftkafka.client.portions import Portions
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import Request, Response
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.configs import AlterableConfig, DescribedConfig
from raftkafka.model.api.groups import ListedGroup
from raftkafka.model.api.offsets import ListOffsetsPartitionResponse
from raftkafka.model.api.topics import CreatedTopic


class AdminCalls(Protocol):
    _timeout_s: float
    _portions: Portions | None

    @property
    def _router(self) -> Router: ...

    async def _read[Reply: Response](self, request: Request[Reply], /) -> Reply: ...

    async def describe_topics(self, names: Iterable[str], /) -> Sequence[TopicMetadata]: ...

    async def known_topics(self, names: Iterable[str], /) -> Sequence[TopicMetadata]: ...

    async def create_topic(
        self, name: str, /, *, num_partitions: int, replication_factor: int, configs: Mapping[str, str]
    ) -> CreatedTopic: ...

    async def alter_configs(self, changes: Mapping[ConfigResource, Sequence[AlterableConfig]], /) -> None: ...

    async def describe_topic_config(self, name: str, topics: Iterable[str], /) -> Mapping[str, str | None]: ...

    async def describe_configs(
        self, resources: Iterable[ConfigResource], /
    ) -> Mapping[ConfigResource, Sequence[DescribedConfig]]: ...

    async def list_offsets(
        self, targets: Mapping[TopicPartition, int], /
    ) -> Mapping[TopicPartition, ListOffsetsPartitionResponse]: ...

    async def list_share_group_offsets(
        self, group_id: str, partitions: Iterable[TopicPartition] | None, /
    ) -> Mapping[TopicPartition, ShareOffset]: ...

    async def list_groups(self, *, types: Iterable[str]) -> Sequence[ListedGroup]: ...

    async def describe_share_groups(self, group_ids: Iterable[str], /) -> Sequence[GroupDescription]: ...
