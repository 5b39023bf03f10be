"""The topic `_schemas`: writes records to it and replays it into the state. Layer 4.

The state holds only records that were read back from the topic, so a second registry would reach the same state.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Final

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.registry.records import NOOP, Record, decode
from raftkafka.registry.state import State
from raftkafka.schemas.documents import compact
from raftkafka.schemas.errors import Code, RegistryError

TOPIC: Final = "_schemas"
RECORD_MAX_BYTES: Final = 1_000_000
TIMEOUT_S: Final = 15.0
"""Long enough for the election of a new leader."""
_CLIENT_ID: Final = "raftkafka-testing"
_PARTITION: Final = TopicPartition(TOPIC, 0)
_REPLICAS_MAX: Final = 3
_POLL_MS: Final = 200
_LOG: Final = logging.getLogger("raftkafka.registry")


class Store:
    def __init__(self, bootstrap: str) -> None:
        self.state = State()
        self._bootstrap = bootstrap
        self._producer = Producer(bootstrap, client_id=_CLIENT_ID, allow_auto_create_topics=False, busy_poll_us=0)
        self._consumer = Consumer(
            bootstrap,
            client_id=_CLIENT_ID,
            allow_auto_create_topics=False,
            busy_poll_us=0,
            auto_offset_reset="earliest",
        )
        self._position = 0
        self._advanced = asyncio.Event()
        self._writer = asyncio.Lock()
        self._in_doubt = False
        """The last write timed out or was cancelled, and may still reach the topic."""

    async def open(self, cleanup: AsyncExitStack) -> None:
        """Create the topic if it is missing, and replay it. Closing `cleanup` does not wait for a broker."""
        async with _bounded():
            await self._create_topic()
            await cleanup.enter_async_context(self._consumer)
            cleanup.push_async_callback(self._producer.stop, flush=False)
            self._consumer.assign([_PARTITION])
            follower = asyncio.create_task(self._follow(), name="schema registry")
            cleanup.push_async_callback(asyncio.wait, [follower])
            cleanup.callback(follower.cancel)
            await self._catch_up()

    @asynccontextmanager
    async def writing(self) -> AsyncIterator[None]:
        """Admit one writer at a time, once the state includes every earlier write."""
        async with _bounded(), self._writer:
            await self._producer.start()
            await (self.write([NOOP]) if self._in_doubt else self._catch_up())
            yield

    async def write(self, records: Sequence[Record]) -> None:
        """Return when the state includes the records. Call it within `writing`."""
        encoded = [
            (compact(key).encode(), None if value is None else compact(value).encode()) for key, value in records
        ]
        if any(len(key) + len(value or b"") > RECORD_MAX_BYTES for key, value in encoded):
            raise RegistryError(Code.SCHEMA_TOO_LARGE, f"The record is larger than {RECORD_MAX_BYTES} bytes")
        self._in_doubt = True
        sent = [self._producer.send(TOPIC, value, key=key, partition=0) for key, value in encoded]
        for written in await asyncio.gather(*sent):
            await self._reach(written.offset + 1)
        self._in_doubt = False

    async def _create_topic(self) -> None:
        async with Admin(self._bootstrap, client_id=_CLIENT_ID) as admin:
            replicas = min(len((await admin.describe_cluster()).brokers), _REPLICAS_MAX)
            try:
                await admin.create_topic(
                    TOPIC, num_partitions=1, replication_factor=replicas, configs={"cleanup.policy": "compact"}
                )
            except ApiError as error:
                if error.code is not ErrorCode.TOPIC_ALREADY_EXISTS:
                    raise

    async def _catch_up(self) -> None:
        await self._reach((await self._consumer.end_offsets([_PARTITION]))[_PARTITION])

    async def _reach(self, offset: int) -> None:
        while self._position < offset:
            self._advanced.clear()
            await self._advanced.wait()

    async def _follow(self) -> None:
        while True:
            try:
                await self._replay_next()
                # The position also passes offsets that compaction or a capture left without a record.
                self._position = await self._consumer.position(_PARTITION)
                self._advanced.set()
            except RaftKafkaError as error:
                # Tests kill brokers on purpose. A request that needs the topic reports the outage.
                _LOG.debug("cannot read %s: %s", TOPIC, error)
                await sleep(_POLL_MS / 1000)

    async def _replay_next(self) -> None:
        records = (await self._consumer.poll(_POLL_MS)).get(_PARTITION, [])
        skipped = []
        for record in records:
            try:
                self.state.apply(decode(record.key, record.value))
            except ValueError as error:
                skipped.append(f"offset {record.offset}: {error}")
        if skipped:
            _LOG.warning(
                "skipping %d malformed or masked record(s) of %s, first at %s", len(skipped), TOPIC, skipped[0]
            )


@asynccontextmanager
async def _bounded() -> AsyncIterator[None]:
    """Limit the wait for the brokers, and translate their errors."""
    try:
        async with asyncio.timeout(TIMEOUT_S):
            yield
    except TimeoutError:
        raise RegistryError(
            Code.STORE_TIMED_OUT, f"Timed out after {TIMEOUT_S:g} s waiting for topic {TOPIC}"
        ) from None
    except RegistryError:
        raise
    except RaftKafkaError as error:
        raise RegistryError(Code.STORE_FAILED, f"Cannot use topic {TOPIC}: {error}") from error
