"""How many groups one response describes."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.coordinators.groups import description_budget
from raftkafka.model.api.consumer_groups import ConsumerGroupDescribe
from raftkafka.model.api.groups import DescribeGroups
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.groups.consumers import Consumer, Coordinator
from tests.unit.coordinators.groups.group_broker import CONTEXT

OK, FULL = ErrorCode.NONE, ErrorCode.MESSAGE_TOO_LARGE


@pytest.mark.parametrize("is_classic", [True, False])
@pytest.mark.parametrize(
    ("kafka_version", "names", "codes"),
    [
        (0, "abc", [OK, OK, OK]),
        (0, "aaab", [OK, OK, FULL, OK]),
        (0, "abcde", [OK, OK, OK, OK, FULL]),
        (-1, "abc", [OK, FULL, FULL]),
    ],
    ids=["distinct groups", "repeated group", "largest response", "native"],
)
async def test_only_repeats_and_native_requests_get_the_lower_limit(
    world, monkeypatch, is_classic, kafka_version, names, codes
):
    monkeypatch.setattr(description_budget, "ANSWER_MAX_BYTES", 5_000)
    monkeypatch.setattr(description_budget, "KAFKA_ANSWER_MAX_BYTES", 35_000)
    node, context = await Coordinator.of(world), replace(CONTEXT, kafka_version=kafka_version)
    if is_classic:
        await asyncio.gather(*[node.formed(each, metadata=b"m" * 10_000) for each in sorted(set(names))])
        answer = node.groups.describe(context, DescribeGroups(groups=tuple(names)))
    else:
        await asyncio.gather(*[Consumer(node, "m" * 10_000, group_id=each).join() for each in sorted(set(names))])
        answer = await node.consumers.describe(context, ConsumerGroupDescribe(group_ids=tuple(names)))
    assert [each.error_code for each in answer.groups] == codes
