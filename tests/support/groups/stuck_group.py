"""A group with the consumer protocol that stays in the middle of a rebalance, for the tools that show groups."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager

from raftkafka.client import Admin, TopicPartition
from raftkafka.client.connection import Connection
from raftkafka.model.api.consumer_groups import ConsumerGroupHeartbeat
from raftkafka.model.api.group_members import JoinGroup, JoinGroupProtocol
from raftkafka.model.consumer_protocol import Subscription, encode_subscription
from tests.support.waiting import PATIENCE_S

LONG_SESSIONS = {"group.consumer.session.timeout.ms": "600000"}
"""The members send no further heartbeats."""


@asynccontextmanager
async def stuck_group(address: str, group: str, topic: str, *, mixed: bool = False) -> AsyncIterator[None]:
    """Member `slow` owns the topic and does not release the share of the static member `eager`.

    The group has committed offset 0 in partition 0. `address` is its coordinator's. With `mixed`, a classic member waits too.
    """
    async with AsyncExitStack() as stack:
        admin = await stack.enter_async_context(Admin(address))
        await admin.alter_consumer_group_offsets(group, {TopicPartition(topic, 0): 0})
        host, _, port = address.rpartition(":")
        connection = await Connection.open(host, int(port), client_id="app", connect_timeout_s=PATIENCE_S)
        stack.push_async_callback(connection.close)

        async def beat(member, epoch, **fields):
            request = ConsumerGroupHeartbeat(group_id=group, member_id=member, member_epoch=epoch, **fields)
            response = await connection.request(request, timeout_s=PATIENCE_S)
            assert not response.error_code, response
            return response

        join = {"rebalance_timeout_ms": 300_000, "subscribed_topic_names": (topic,), "topic_partitions": ()}
        first = await beat("slow", 0, **join)
        await beat("slow", first.member_epoch, topic_partitions=first.assignment)
        if mixed:
            protocol = JoinGroupProtocol(name="range", metadata=encode_subscription(Subscription(topics=(topic,))))
            request = JoinGroup(
                group_id=group,
                session_timeout_ms=600_000,
                rebalance_timeout_ms=600_000,
                group_instance_id="old",
                protocol_type="consumer",
                protocols=(protocol,),
            )
            assert not (await connection.request(request, timeout_s=PATIENCE_S)).error_code
        await beat("eager", 0, instance_id="pod-1", **join)
        await beat("slow", first.member_epoch)
        yield
