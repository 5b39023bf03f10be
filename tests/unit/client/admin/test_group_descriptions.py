"""Describing a large group shares the event loop."""

from __future__ import annotations

import asyncio
from itertools import pairwise
from unittest.mock import AsyncMock, Mock

from raftkafka.client.admin.group_descriptions import BYTES_PER_STEP, described
from raftkafka.client.admin.group_lag import report
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.groups import DescribedGroup, DescribedMember
from raftkafka.model.consumer_protocol import Subscription, encode_subscription


async def test_members_with_large_subscriptions_are_decoded_in_separate_iterations():
    metadata = encode_subscription(Subscription(topics=("t",), user_data=bytes(BYTES_PER_STEP)))
    same = {"client_id": "c", "client_host": "h", "member_metadata": metadata, "member_assignment": b""}
    members = tuple(DescribedMember(member_id=f"m{each}", **same) for each in range(10))
    group = DescribedGroup(group_id="g", protocol_type="consumer", members=members)
    describing, iterations = asyncio.ensure_future(described(group, 1, {})), 0
    while not describing.done():
        await asyncio.sleep(0)
        iterations += 1
    assert iterations >= len(members)
    assert [(each.member_id, each.topics) for each in describing.result().members] == [
        (each.member_id, ("t",)) for each in members
    ]


async def test_the_partitions_of_each_large_group_are_collected_in_an_iteration_of_their_own():
    collected, counts = [], [0]

    def members(name):
        collected.append(name)
        yield Mock(partitions=[TopicPartition("t", each) for each in reversed(range(1_000))])

    admin = AsyncMock(**{f"{each}.return_value": {} for each in ("list_consumer_group_offsets", "list_offsets")})
    admin.known_topics.return_value = []
    reporting = asyncio.ensure_future(report(admin, [Mock(group_id=each, members=members(each)) for each in "abc"]))
    while not reporting.done():
        await asyncio.sleep(0)
        counts.append(len(collected))
    assert max(after - before for before, after in pairwise(counts)) == 1
    assert [[row.partition.partition for row in each.partitions] for each in reporting.result()] == [
        [*range(1_000)]
    ] * 3
