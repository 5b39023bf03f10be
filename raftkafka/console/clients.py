"""The clients of one caller, which connect to the node's own listener like any other client.

Validation, forwarding to the controller, quotas and error codes are therefore the same as everywhere. Each kind of
client is created on first use.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Final

from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.client.connection.pool import Connect
    from raftkafka.client.consumer.marking import MarkingConsumer
    from raftkafka.client.portions import Portions
    from raftkafka.client.producer.producer import Producer
    from raftkafka.console.own_admin import OwnAdmin
    from raftkafka.model.api.cluster import TopicMetadata

CLIENT_ID: Final = "raftkafka-console"
READERS_MAX: Final = 4
FETCH_BYTES: Final = 256 << 10
"""The consumer checks all batches of a response in one step, and this many bytes hold at most 4,000."""
PARTITION_BYTES_MIN: Final = 32 << 10
READ_WAIT_MS: Final = 10
"""Short, because readers want existing records, and waiting at the end of one partition delays the others."""
PRODUCE_BYTES_MAX: Final = 2 << 20
TIMEOUT_MS: Final = 15_000
"""Per call. Shorter than the listener's request timeout, so that the caller gets a specific error."""


class Clients:
    def __init__(self, address: Callable[[], tuple[str, int]], connect: Connect | None, portions: Portions) -> None:
        self._address = address
        self._connect = connect
        self._portions = portions
        self._starting = asyncio.Lock()
        self._admin: OwnAdmin | None = None
        self._producer: Producer | None = None
        self._reading = asyncio.Semaphore(READERS_MAX)

    async def admin(self) -> OwnAdmin:
        async with self._starting:
            if self._admin is None:
                from raftkafka.console.own_admin import OwnAdmin

                admin = OwnAdmin(
                    self.bootstrap, client_id=CLIENT_ID, default_api_timeout_ms=TIMEOUT_MS, connect=self._connect
                )
                admin.reads_with(self._portions)
                await admin.start()
                self._admin = admin
            return self._admin

    @asynccontextmanager
    async def writer(self, topic: TopicMetadata) -> AsyncIterator[Producer]:
        """Yield the producer, once it knows the topic's present partitions, by which it places a key.

        A refused producer fails for good, so it is replaced: the caller may get the right later.
        """
        producer = await self._started_producer()
        try:
            if await producer.partitions_for(topic.name) != len(topic.partitions):
                await producer._router.refreshed(timeout_s=TIMEOUT_MS / 1000)
            yield producer
        except ApiError as error:
            if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED and self._producer is producer:
                self._producer = None
                await producer.stop(flush=False)
            raise

    async def _started_producer(self) -> Producer:
        async with self._starting:
            if self._producer is None:
                from raftkafka.client.producer.producer import Producer

                producer = Producer(
                    self.bootstrap,
                    client_id=CLIENT_ID,
                    max_request_size=PRODUCE_BYTES_MAX,
                    delivery_timeout_ms=TIMEOUT_MS,
                    request_timeout_ms=TIMEOUT_MS // 2,
                    max_block_ms=TIMEOUT_MS // 3,
                    allow_auto_create_topics=False,
                    connect=self._connect,
                )
                await producer.start()
                self._producer = producer
            return self._producer

    @asynccontextmanager
    async def reader(self, partitions: int = 1) -> AsyncIterator[MarkingConsumer]:
        """Yield a consumer for one request that reads `partitions` partitions. Waits while READERS_MAX are in use."""
        share = max(PARTITION_BYTES_MIN, FETCH_BYTES // partitions)
        async with self._reading, self.consumer(FETCH_BYTES, share, wait_ms=READ_WAIT_MS) as consumer:
            yield consumer

    def consumer(self, fetch_bytes: int, partition_bytes: int | None = None, *, wait_ms: int = 250) -> MarkingConsumer:
        """Create an unstarted consumer. `partition_bytes` and `wait_ms` limit each fetch's partition size and wait."""
        from raftkafka.client.consumer.marking import MarkingConsumer

        return MarkingConsumer(
            self.bootstrap,
            client_id=CLIENT_ID,
            fetch_max_bytes=fetch_bytes,
            max_partition_fetch_bytes=partition_bytes or fetch_bytes,
            fetch_max_wait_ms=wait_ms,
            auto_offset_reset="earliest",
            default_api_timeout_ms=TIMEOUT_MS // 3,
            request_timeout_ms=TIMEOUT_MS // 3,
            allow_auto_create_topics=False,
            connect=self._connect,
        )

    @property
    def bootstrap(self) -> str:
        host, port = self._address()
        return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"

    async def stop(self) -> None:
        admin, self._admin = self._admin, None
        if admin is not None:
            await admin.stop()
        producer, self._producer = self._producer, None
        if producer is not None:
            await producer.stop(flush=False)
