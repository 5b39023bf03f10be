"""A registry on a node of its own, in a thread, so that blocking clients can call it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from uuid import uuid4

import httpx2
import pytest
from anyio.from_thread import start_blocking_portal
from confluent_kafka.schema_registry import SchemaRegistryClient

from raftkafka.testing import Cluster
from raftkafka.testing.schema_registry import SchemaRegistry


@dataclass
class Running:
    bootstrap: str
    url: str
    client: SchemaRegistryClient
    http: httpx2.Client


@pytest.fixture(scope="module")
def running() -> Iterator[Running]:
    with (
        start_blocking_portal() as portal,
        portal.wrap_async_context_manager(Cluster()) as cluster,
        portal.wrap_async_context_manager(SchemaRegistry(cluster.bootstrap)) as registry,
        SchemaRegistryClient({"url": registry.url}) as client,
        httpx2.Client(base_url=registry.url, timeout=60) as http,
    ):
        yield Running(cluster.bootstrap, registry.url, client, http)


@pytest.fixture
def client(running: Running) -> SchemaRegistryClient:
    running.client.clear_caches()
    return running.client


@pytest.fixture
def http(running: Running) -> httpx2.Client:
    return running.http


@pytest.fixture
def subject() -> str:
    """Unique, and valid as the name of a topic or an Avro record."""
    return f"s{uuid4().hex}"
