"""A record that cannot be written, or would not be read again, fails its own request and is not appended."""

import asyncio

import pytest

from raftkafka.coordinators.rules.groups import records
from raftkafka.coordinators.rules.groups.consumer import codec
from raftkafka.model.errors import ErrorCode
from tests.support.waiting import eventually
from tests.unit.coordinators.groups.consumers import ALL, Consumer, Coordinator, joined


@pytest.fixture
async def node(world):
    made = await Coordinator.of(world)
    made.faults = []
    asyncio.get_running_loop().set_exception_handler(lambda _, context: made.faults.append(context))
    return made


async def test_an_offset_that_cannot_be_encoded_fails_alone(node):
    assert await node.committed(1 << 63) is ErrorCode.UNKNOWN_SERVER_ERROR
    assert await node.committed(5) is ErrorCode.NONE
    assert len(node.faults) == 1


async def test_a_change_of_members_that_cannot_be_read_is_undone(node, monkeypatch):
    (member,) = await joined(node, "a")

    def encode(record):
        key, value = codec.encode(record)
        return key, value[:3] if record.subject == "odd" else value

    monkeypatch.setattr(records, "encode", encode)
    assert (await Consumer(node, "odd").join()).error_code is ErrorCode.UNKNOWN_SERVER_ERROR

    async def is_served():
        return not (await member.report()).error_code

    await eventually(is_served, "the shard is loaded again")
    assert ([each.member_id for each in (await node.described()).members], member.assigned) == (["a"], ALL)
    assert not (await Consumer(node, "b").join()).error_code
    assert len(node.faults) == 1
