"""Reads the offsets and batches of another cluster from their leaders."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from functools import cached_property, partial
from typing import Final

from raftkafka.adapters.source.brokers import Brokers
from raftkafka.adapters.source.connection import BrokerConnection
from raftkafka.adapters.source.fetching import SessionStream, fetch_topics, received
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.ports.source import FirstBatch, Received, SourceCluster, TopicPartitionTuple, Wanted
from raftkafka.record.fetched import first_header
from raftkafka.storage.replica.read_size import ReadSize
from raftkafka.wire.kafka import client as wire

RESPONSE_BYTES: Final = 8 << 20
WAIT_MS: Final = 500
"""A consumer's default. Kafka before 3.8 ends a read from tiered storage after this time."""
EMPTY_PATIENCE_S: Final = 2.0
"""How long `first_batches` goes on while a broker has records and returns none."""
EMPTY_PAUSE_S: Final = 0.05

_Epochs = dict[TopicPartitionTuple, int]
_Firsts = dict[TopicPartitionTuple, FirstBatch | ApiError | None]


class Logs(Brokers):
    """See `ports.source.Source` for the methods."""

    @cached_property
    def _read_size(self) -> ReadSize:
        return ReadSize(RESPONSE_BYTES, most=RESPONSE_BYTES)

    def stream(self, node_id: int) -> SessionStream:
        connection = BrokerConnection(self._address_of(node_id), self._options, keeps_buffer=True)
        return SessionStream(connection, self._options.run)

    async def offsets(
        self,
        cluster: SourceCluster,
        places: Collection[TopicPartitionTuple],
        timestamp: int,
        *,
        read_committed: bool = False,
    ) -> dict[TopicPartitionTuple, int | ApiError]:
        async def ask(leader: BrokerConnection, epochs: _Epochs) -> dict[TopicPartitionTuple, int | ApiError]:
            topics = await self._options.run(partial(_offset_topics, epochs, timestamp))
            response = await leader.request(
                wire.LIST_OFFSETS, replica_id=-1, isolation_level=int(read_committed), topics=topics
            )
            return await self._options.run(partial(_listed, response))

        return await self._of_leaders(cluster, places, ask)

    async def fetch(
        self, cluster: SourceCluster, place: TopicPartitionTuple, offset: int, *, max_bytes: int, read_committed: bool
    ) -> Received | ApiError:
        """One fetch of one partition, which waits briefly for records. If it gets none of those that exist, the next
        ones ask for less.
        """
        size, now = self._read_size, asyncio.get_running_loop().time
        max_bytes = min(max_bytes, size.bytes)

        async def ask(leader: BrokerConnection, epochs: _Epochs) -> dict[TopicPartitionTuple, Received | ApiError]:
            rows = {place: Wanted(NO_TOPIC_ID, epochs[place], offset, max_bytes)}
            return await self._fetch(leader, rows, max_wait_ms=WAIT_MS, isolation_level=int(read_committed))

        found = (await self._of_leaders(cluster, [place], ask, for_records=True))[place]
        if isinstance(found, Received) and len(found.records):
            size.grow(now())
        elif isinstance(found, Received) and offset < found.high_watermark:
            size.lower(max_bytes // 4, now())
        return found

    async def first_batches(
        self, cluster: SourceCluster, offsets: Mapping[TopicPartitionTuple, tuple[int, int]]
    ) -> dict[TopicPartitionTuple, FirstBatch | ApiError | None]:
        async def ask(leader: BrokerConnection, epochs: _Epochs) -> _Firsts:
            found: _Firsts = {}
            left = await self._options.run(partial(_wanted, epochs, offsets))
            # Only the first partition with records gets a batch that exceeds its limit.
            while left and (first := await self._first_of(leader, left, max_wait_ms=0)):
                found |= first
                left = {place: each for place, each in left.items() if place not in first}
            return found | await self._first_singly(leader, left)

        return await self._of_leaders(cluster, offsets, ask, for_records=True)

    async def _first_singly(self, leader: BrokerConnection, left: dict[TopicPartitionTuple, Wanted]) -> _Firsts:
        """Read the partitions that have records but have returned none. A slow store delivers small reads best."""
        found: _Firsts = {}
        now = asyncio.get_running_loop().time
        deadline = now() + EMPTY_PATIENCE_S
        while left and now() < deadline:
            wanted = left.pop(place := next(iter(left)))
            if first := await self._first_of(leader, {place: wanted._replace(max_bytes=1)}, max_wait_ms=WAIT_MS):
                found |= first
                deadline = now() + EMPTY_PATIENCE_S
            else:
                left[place] = wanted
                await sleep(EMPTY_PAUSE_S)
        return found | {place: _unread(place, each.offset) for place, each in left.items()}

    async def _first_of(
        self, leader: BrokerConnection, rows: Mapping[TopicPartitionTuple, Wanted], *, max_wait_ms: int
    ) -> _Firsts:
        while not (answers := await self._fetch(leader, rows, max_wait_ms=max_wait_ms)):
            pass  # throttled: the connection waits
        return await self._options.run(partial(_first_batches, answers, rows))

    async def _fetch(
        self, leader: BrokerConnection, rows: Mapping[TopicPartitionTuple, Wanted], **fields: int
    ) -> dict[TopicPartitionTuple, Received | ApiError]:
        topics = await self._options.run(partial(fetch_topics, rows))
        response = await leader.request(wire.FETCH, topics=topics, min_bytes=1, max_bytes=RESPONSE_BYTES, **fields)
        found = await self._options.run(partial(_fetched, response, rows))
        if response["error_code"] or not (found or response["throttle_time_ms"] > 0):
            raise ApiError(response["error_code"] or ErrorCode.NETWORK_EXCEPTION, f"{leader.address} refuses a fetch")
        return found

    async def _of_leaders[T](
        self,
        cluster: SourceCluster,
        places: Iterable[TopicPartitionTuple],
        ask: Callable[[BrokerConnection, _Epochs], Awaitable[Mapping[TopicPartitionTuple, T | ApiError]]],
        *,
        for_records: bool = False,
    ) -> dict[TopicPartitionTuple, T | ApiError]:
        """Ask all leaders at once. The result has every place."""
        found: dict[TopicPartitionTuple, T | ApiError] = {}
        by_leader: dict[int, _Epochs] = {}

        def sort() -> None:
            for place in sliced(places):
                if (leader := cluster.leader_of(place)) is not None:
                    by_leader.setdefault(leader.node_id, {})[place] = leader.epoch
                elif (topic := cluster.topics.get(place[0])) is None or place[1] >= len(topic.leaders):
                    found[place] = _refusal(place, (topic and topic.error_code) or ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
                else:
                    found[place] = ApiError(ErrorCode.LEADER_NOT_AVAILABLE, f"{place[0]}-{place[1]} has no leader")

        async def ask_one(node_id: int, epochs: _Epochs) -> None:
            try:
                answers = await ask(self._of(node_id, for_records=for_records), epochs)
                missing = ApiError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, f"broker {node_id} has not answered in full")
            except ApiError as error:
                answers, missing = {}, error
            found.update({place: answers.get(place, missing) for place in epochs})

        await self._options.run(sort)
        await asyncio.gather(*[ask_one(*each) for each in by_leader.items()])
        return found


def _refusal(place: TopicPartitionTuple, code: ErrorCode) -> ApiError:
    return ApiError(code, f"cannot read {place[0]}-{place[1]}")


def _offset_topics(epochs: _Epochs, timestamp: int) -> list[wire.Message]:
    topics: dict[str, list[wire.Message]] = {}
    for (name, index), epoch in sliced(epochs.items()):
        topics.setdefault(name, []).append({"partition": index, "current_leader_epoch": epoch, "timestamp": timestamp})
    return [{"name": name, "partitions": rows} for name, rows in topics.items()]


def _listed(response: wire.Message) -> dict[TopicPartitionTuple, int | ApiError]:
    found: dict[TopicPartitionTuple, int | ApiError] = {}
    for topic in sliced(response["topics"]):
        for each in sliced_rows(topic["partitions"]):
            place = topic["name"], each["partition"]
            found[place] = _refusal(place, each["error_code"]) if each["error_code"] else each["offset"]
    return found


def _wanted(
    epochs: _Epochs, offsets: Mapping[TopicPartitionTuple, tuple[int, int]]
) -> dict[TopicPartitionTuple, Wanted]:
    return {place: Wanted(NO_TOPIC_ID, epoch, *offsets[place]) for place, epoch in sliced(epochs.items())}


def _fetched(
    response: wire.Message, asked: Collection[TopicPartitionTuple]
) -> dict[TopicPartitionTuple, Received | ApiError]:
    return {
        place: _refusal(place, each.error_code) if each.error_code else each
        for place, each in sliced(received(response, {}).items())
        if place in asked
    }


def _unread(place: TopicPartitionTuple, offset: int) -> ApiError:
    text = f"{place[0]}-{place[1]} returns no records at offset {offset}; if it has tiered storage, check that object store"
    return ApiError(ErrorCode.OFFSET_NOT_AVAILABLE, text)


def _first_batches(
    answers: Mapping[TopicPartitionTuple, Received | ApiError], asked: Mapping[TopicPartitionTuple, Wanted]
) -> _Firsts:
    """A partition is missing if it has records that it has not returned."""
    found: _Firsts = {}
    for place, each in sliced(answers.items()):
        try:
            if isinstance(each, ApiError):
                found[place] = each
            elif (first := first_header(each.records)) is not None:
                found[place] = FirstBatch(*first)
            elif asked[place].offset >= each.high_watermark:
                found[place] = None
        except CorruptionError as error:
            found[place] = ApiError(ErrorCode.CORRUPT_MESSAGE, f"{place[0]}-{place[1]}: {error}")
    return found
