"""Describing a large group shares the event loop."""

from __future__ import annotations

import asyncio

from raftkafka.client.admin.group_descriptions import BYTES_PER_STEP, described
from raftkafka.group.consumer_protocol import Subscription, encode_subscription
from raftkafka.model.api.groups import DescribedGroup, DescribedMember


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
