"""Keeps the test records of `rk bench` out of topics that applications use."""

from __future__ import annotations

from typing import Any

from raftkafka.cli.commands.bench.run import KEY, STAMP
from raftkafka.cli.commands.consume.last import last_records
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.group_lag import groups_of, report
from raftkafka.client.consumer.consumer import Consumer
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.record.iterate import Record


async def check_unused(admin: Admin, topic: str, settings: dict[str, Any]) -> None:
    """Raises RaftKafkaError if the topic is in use, or if that cannot be known. `settings` are those of a consumer."""
    try:
        why = await _other_records(admin, topic, settings) or await _readers(admin, topic)
    except ApiError as error:
        if error.code not in (ErrorCode.TOPIC_AUTHORIZATION_FAILED, ErrorCode.COORDINATOR_NOT_AVAILABLE):
            raise
        why = f"may be in use ({error})"
    if why:
        raise RaftKafkaError(f"topic {topic} {why}; choose a topic for the test records alone, or add --force")


def is_test_record(record: Record) -> bool:
    value = record.value or b""
    return record.key == KEY or (record.key is None and len(value) >= STAMP.size and not any(value))


async def _other_records(admin: Admin, topic: str, settings: dict[str, Any]) -> str | None:
    if not await admin.known_topics([topic]):
        return None
    async with Consumer(client_id="rk-bench", allow_auto_create_topics=False, **settings) as consumer:
        newest = await last_records(consumer, 1, await consumer.end_offsets(await consumer.partitions_for(topic)))
    return None if all(is_test_record(record) for _, record in newest) else "has other records"


async def _readers(admin: Admin, topic: str) -> str | None:
    for each in await report(admin, await groups_of(admin, ())):
        is_subscribed = any(topic in member.topics for member in each.group.members)
        if is_subscribed or any(row.partition.topic == topic for row in each.partitions):
            return f"is read by the group {each.group.group_id}"
    return None
