"""The cluster that all workers of pytest-xdist share, as one worker sees it."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine, Mapping
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NoReturn

from raftkafka.client import ConsumerRecord, TopicPartition
from raftkafka.testing.blocking import BlockingCluster
from raftkafka.testing.cluster import WAIT_S
from raftkafka.testing.contents import Contents
from raftkafka.testing.errors import ClusterError
from raftkafka.testing.share_records import SharedRecord


class RemoteCluster:
    """The calls of `BlockingCluster` that cannot disturb the tests of other workers."""

    def __init__(self, bootstrap: str, schema_registry_url: str) -> None:
        if schema_registry_url:
            self.schema_registry_url = schema_registry_url
        self.bootstrap = bootstrap
        self._contents = Contents(bootstrap)

    def create_topic(self, name: str, partitions: int = 1, *, configs: Mapping[str, str] | None = None) -> str:
        _run(self._contents.create_topics({name: partitions}, configs or {}))
        return name

    def configure_group(self, group: str, configs: Mapping[str, str]) -> None:
        _run(self._contents.configure_group(group, configs))

    def records(
        self, topic: str, *, at_least: int = 0, uncommitted: bool = False, timeout: float = WAIT_S
    ) -> list[ConsumerRecord]:
        return _run(self._contents.records(topic, at_least=at_least, uncommitted=uncommitted, timeout=timeout))

    def committed(self, group: str) -> dict[TopicPartition, int]:
        return _run(self._contents.committed(group))

    def share_records(self, topic: str, group: str, *, uncommitted: bool = False) -> list[SharedRecord]:
        return _run(self._contents.share_records(topic, group, uncommitted=uncommitted))

    def wait_until_consumed(self, topic: str, group: str, *, timeout: float = WAIT_S) -> None:
        _run(self._contents.wait_until_consumed(topic, group, timeout=timeout))

    def __getattr__(self, name: str) -> NoReturn:
        if name.startswith("_") or not hasattr(BlockingCluster, name):
            raise AttributeError(name)
        raise ClusterError(f"{name} is not available on a cluster that all workers share; use the fixture rk_cluster")


def _run[T](work: Coroutine[Any, Any, T]) -> T:
    """Uses a thread, because the caller may be running an event loop."""
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(asyncio.run, work).result()
