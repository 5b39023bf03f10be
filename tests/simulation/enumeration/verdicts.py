"""Judges a cluster from outside. Each function raises ViolationError, or UnavailableError if it gets no service.

The client writes a record and repeats an idempotent batch. After damage, it looks up each record by offset and by time.
A read is *right* if it has every acknowledged record at its offset, and no aborted, deleted or duplicated one. A
cluster has *healed* if all nodes are ready, vote and are in sync, and each node then leads in turn and is right.

- After a crash, one node comes back without an operator and is right. A cluster heals.
- After damage, one node is right or refuses with a message, also after another restart. It destroys no record that the
  damage has spared. A cluster heals.
- During a failing call, one node is right or refuses, and afterwards it is right. A cluster serves during the fault,
  and heals after it.

After an error, the node is restarted. After a hang or a full disk, it is restarted only if it has exited. An error of a
partition's file must not end the node. An unexpected exception fails any case.
"""

from __future__ import annotations

from collections.abc import Awaitable
from typing import Any, Final

from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.errors import CorruptionError, ErrorCode
from raftkafka.record.header import CONTROL, iter_headers
from raftkafka.record.iterate import Record, decode_records
from tests.simulation.enumeration.client import PATIENCE_S, Client, NotYetError, UnavailableError
from tests.simulation.enumeration.cluster import Cluster
from tests.simulation.enumeration.ledger import Presence, Topic, ViolationError

REFUSAL_S: Final = 1.5
"""A cluster that may refuse a request is asked for so long."""
ELECTIONS_MAX: Final = 3


async def is_whole(cluster: Cluster, *, seeks: bool = False) -> None:
    """The cluster becomes healthy, and each node in turn leads with the right records. The victim is the first."""
    for node_id in cluster.nodes:
        for _ in range(ELECTIONS_MAX):
            await cluster.until_healthy()
            if not cluster.is_single:
                await cluster.lead(node_id)
            if node_id == cluster.victim.node_id:
                await serves(cluster.client, seeks=seeks)
            else:
                for topic in await _topics(cluster.client):
                    await read(cluster.client, topic)
            # A read may find damage, and another replica then answers it.
            if set(cluster.client.leaders.values()) <= {node_id}:
                break
        else:
            raise UnavailableError(f"node {node_id} keeps losing its leadership")
    if not cluster.is_single:
        await cluster.until_healthy()


async def serves(client: Client, *, seeks: bool = False) -> None:
    """Every topic takes a record, and has the right ones."""
    topics = await _topics(client)
    await _abort_open_transaction(client)
    for topic in topics:
        await _write(client, topic)
        await read(client, topic, seeks=seeks)


async def is_right_or_refuses(cluster: Cluster, *, writes: bool = True, seeks: bool = False) -> list[str]:
    """Whatever the cluster answers is right. Return its refusals."""
    client, refusals = cluster.client, []

    async def unless_refused(check: Awaitable[Any]) -> Any:
        try:
            return await check
        except UnavailableError as error:
            refusals.append(str(error))

    client.patience_s = REFUSAL_S
    for topic in await unless_refused(_topics(client)) or ():
        if writes:
            await unless_refused(_abort_open_transaction(client))
            await unless_refused(_write(client, topic))
        await unless_refused(read(client, topic, seeks=seeks))
    client.patience_s = PATIENCE_S
    return refusals


async def knows_retry(client: Client, topic: Topic, *, since: int = 0) -> None:
    """The last idempotent batch, if it is at or after the offset `since`, is not stored again."""
    for sent in [each for each in topic.sent if each.retry and each.offset >= since][-1:]:
        if (offset := await client.produce(topic, sent.retry)) != sent.offset:
            raise ViolationError("a retry is stored twice", f"at {sent.offset} and {offset} of {topic.name}")


async def read(client: Client, topic: Topic, *, seeks: bool = False) -> list[Record]:
    """Read and judge all committed records. With `seeks`, also look each one up by its offset and its time."""

    async def attempt() -> list[Record]:
        start = position = await client.offset_at(topic, EARLIEST)
        records: list[Record] = []
        while True:
            fetched = await client.fetch(topic, position)
            if fetched.error_code is ErrorCode.OFFSET_OUT_OF_RANGE:
                raise NotYetError(f"offset {position} of {topic.name} is out of range")
            found, following = _decode(fetched.records, position)
            records += found
            topic.check(records, start=start, end=following)
            if fetched.high_watermark < topic.end:
                detail = f"{topic.name} ends at {fetched.high_watermark}, not {topic.end}"
                raise ViolationError("acknowledged records are lost", detail)
            if following >= fetched.high_watermark:
                return records
            if following == position:
                raise NotYetError(f"a consumer of {topic.name} is stuck at offset {position}")
            position = following

    records = await client.retry(attempt)
    if seeks:
        await _seek(client, topic)
    return records


async def _seek(client: Client, topic: Topic) -> None:
    for sent in topic.required():
        found, _ = _decode((await client.fetch(topic, sent.offset)).records, sent.offset)
        by_offset = found[0].offset if found else None
        by_time = await client.offset_at(topic, sent.timestamp_ms)
        if by_offset != sent.offset or not 0 <= by_time <= sent.offset:
            detail = f"offset {sent.offset} of {topic.name} gives {by_offset}, and its time {by_time}"
            raise ViolationError("a seek skips records", detail)


def _decode(batches: bytes, offset: int) -> tuple[list[Record], int]:
    """The records from `offset` on, and the offset to fetch next."""
    records, following = [], offset
    try:
        for position, header in iter_headers(batches):
            if not header.attributes & CONTROL:
                records += [each for each in decode_records(batches, position) if each.offset >= offset]
            following = header.base_offset + header.last_offset_delta + 1
    except CorruptionError as error:
        raise ViolationError("a damaged batch is served", str(error)) from error
    return records, following


async def _topics(client: Client) -> list[Topic]:
    """The topics that exist. A node's metadata may lag, so only a lasting difference is a violation."""
    wrong: list[str] = []
    for each in client.ledger.topics.values():
        if each.presence is Presence.POSSIBLE and each.topic_id and len(client.world.nodes) > 1:
            await client.delete(each)  # the next controller could commit the unanswered deletion at any time

    async def attempt() -> list[Topic]:
        wrong.clear()
        described, found = await client.describe(), []
        for name, topic in client.ledger.topics.items():
            exists = name in described and topic.topic_id in (None, described[name].topic_id)
            if topic.presence is (Presence.FORBIDDEN if exists else Presence.REQUIRED):
                wrong.append("a deleted topic is back" if exists else "a topic is lost")
                raise NotYetError(name)
            if exists:
                if topic.topic_id is None:
                    topic.topic_id, topic.presence = described[name].topic_id, Presence.REQUIRED
                found.append(topic)
        return found

    try:
        return await client.retry(attempt)
    except UnavailableError as error:
        if wrong:
            raise ViolationError(wrong[0], str(error)) from error
        raise


async def _abort_open_transaction(client: Client) -> None:
    if client.ledger.has_transactions:
        await client.producer(is_transactional=True)


async def _write(client: Client, topic: Topic) -> None:
    """The retry follows the new record, because it would replace a last record that was lost."""
    earlier = Topic(topic.name, topic_id=topic.topic_id, sent=list(topic.sent))
    await client.append(topic, await client.producer(), size=0)
    # A rebuilt replica learns its producers from the records that still exist.
    await knows_retry(client, earlier, since=topic.start_max)
