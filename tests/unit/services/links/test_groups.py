"""A link sends a group's offsets when they change, and unchanged ones only now and then."""

from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.model.api.mirrors import CopyOffsetsResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.ports.source import SourceGroup
from raftkafka.services.links.controller.metadata.group_offsets import RESEND_S, Groups, Reading

ORDERS = SimpleNamespace(name="orders", topic_id=b"o" * 16, mirror=SimpleNamespace(epoch=1))


@pytest.fixture
async def sent():
    """Copies one offset, and returns the offsets that its coordinator was sent."""
    context = Mock()
    context.live.file.network.request_max_bytes = 100 << 20
    context.store.image.topic_ids, context.store.image.brokers = {OFFSETS_TOPIC}, {1}
    context.store.image.topic_by_name.return_value.partitions = [SimpleNamespace(leader=1)]
    groups = Groups(context, Mock(), Mock(), None)

    async def sent(offset, *, at=0.0, high_watermark=100, answer=ErrorCode.NONE):
        groups._now = lambda: at
        context.peers.request = AsyncMock(return_value=CopyOffsetsResponse(error_codes=(answer,)))
        reading = Reading({"billing": SourceGroup(0)}, {"billing": {("orders", 0): (offset, "")}}, {}, [])
        led = {(ORDERS.topic_id, 0): SimpleNamespace(is_verified=True, high_watermark=high_watermark)}
        await groups.copy(reading, [ORDERS], led)
        return [each.args[1].groups[0].topics[0].partitions[0].offset for each in context.peers.request.await_args_list]

    return sent


async def test_a_changed_offset_is_sent_at_once_and_an_unchanged_one_later(sent):
    assert [await sent(offset) for offset in (5, 5, 6, 6)] == [[5], [], [6], []]
    assert await sent(6, at=RESEND_S) == [6]


async def test_an_offset_follows_the_high_watermark_until_the_copy_has_passed_it(sent):
    assert [await sent(50, high_watermark=each) for each in (10, 20, 60)] == [[10], [20], [50]]


async def test_the_old_offset_is_sent_again_after_an_unconfirmed_new_one(sent):
    await sent(5)
    await sent(6, answer=ErrorCode.REQUEST_TIMED_OUT)
    assert await sent(5) == [5]
