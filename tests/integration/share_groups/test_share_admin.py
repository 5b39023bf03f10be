"""`Admin` shows, resets and deletes share groups, and sends their dead letters back."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import Admin, ApiError, Producer, ShiftBy, ToEarliest, TopicPartition
from raftkafka.client.admin.group_lag import groups_of, report
from raftkafka.model import dead_letters
from raftkafka.model.api.share_state import RecordState
from raftkafka.testing import Cluster
from tests.support.groups.share_queue import JOBS, LETTERS, RETRIES, busy_queue, kafkas_headers


@pytest.fixture
async def cluster():
    async with Cluster() as cluster:
        yield cluster


@pytest.fixture
async def admin(cluster):
    async with Admin(cluster.bootstrap) as admin:
        yield admin


async def sent_back(cluster: Cluster) -> list[tuple[object, ...]]:
    """Without the header that names the origin."""
    return [(each.key, each.value, *each.headers[:-1]) for each in await cluster.records(RETRIES.topic)]


async def test_a_share_group_is_shown_redriven_reset_and_deleted(cluster, admin):
    async with busy_queue(cluster.bootstrap) as ann:
        await admin.alter_consumer_group_offsets("plain", {JOBS: 2})
        assert [each.group_id for each in await admin.list_consumer_groups()] == ["plain"]
        reports = await report(admin, await groups_of(admin, []))
        assert [(each.group.group_type, each.partitions[0].lag) for each in reports] == [("share", 3), ("classic", 4)]
        group, other = await admin.describe_share_groups(["g", "plain"])
        assert ([(each.member_id, each.partitions) for each in group.members], other.state) == (
            [("ann", (JOBS,))],
            "Dead",
        )
        unfinished = (await admin.describe_share_partitions("g"))[JOBS].unfinished
        assert [(each.first_offset, each.last_offset, each.state, each.member_id) for each in unfinished] == [
            (1, 2, RecordState.ACQUIRED, "ann"),
            (3, 3, RecordState.AVAILABLE, ""),
        ]

        assert (await admin.redrive_dead_letters("g", dry_run=True)).sent == {JOBS: 2}
        assert [each.source_offset for each in await admin.list_dead_letters("g")] == [4, 5]
        assert (await admin.redrive_dead_letters("g")).sent == {JOBS: 2}
        assert ((await admin.redrive_dead_letters("g")).sent, await admin.list_dead_letters("g")) == ({}, [])
        assert await sent_back(cluster) == [(b"k4", b"job 4", ("trace", b"4")), (b"k5", b"job 5", ("trace", b"5"))]

        for refused, error in (
            (admin.reset_share_group_offsets("g", [JOBS], ToEarliest()), "NON_EMPTY_GROUP"),
            (admin.delete_share_group_offsets("g", ["jobs"]), "NON_EMPTY_GROUP"),
            (admin.alter_share_group_offsets("plain", {JOBS: 0}), "not a share group"),
            (admin.reset_consumer_group_offsets("g", [JOBS], ToEarliest()), "is a share group"),
            (admin.remove_members_from_consumer_group("g", None), "is a share group"),
            (admin.redrive_dead_letters("plain"), "has no dead-letter topic"),
            (admin.redrive_dead_letters("g", topic="typo"), "UNKNOWN_TOPIC_OR_PARTITION"),
        ):
            with pytest.raises(ApiError, match=error):
                await refused
        await ann.beat(member_epoch=-1)
    assert await admin.reset_share_group_offsets("g", [JOBS], ShiftBy(count=1)) == {JOBS: 2}
    assert (await admin.list_share_group_offsets("g"))[JOBS][:2] == (2, 4)
    await admin.delete_share_group_offsets("g", ["jobs"])
    assert await admin.list_share_group_offsets("g") == {}
    await admin.delete_groups(["g"])
    assert [each.group_id for each in await admin.list_groups(types=["share"])] == ["g.redrive"]


@pytest.mark.release
async def test_a_redrive_takes_kafkas_letters_of_its_group_and_reports_those_that_it_cannot_send(cluster, admin):
    await admin.create_topic("jobs")
    await admin.create_topic(RETRIES.topic, configs={"max.message.bytes": "2000"})
    await admin.create_topic(LETTERS.topic)
    ours = (dead_letters.TOPIC_ID, b"00" * 16)
    async with Producer(cluster.bootstrap) as producer:
        for each in range(4):
            await producer.send("jobs", b"job %d" % each, headers=[("trace", b"%d" % each)])
        for value, headers in (
            (None, kafkas_headers(0)),
            (None, kafkas_headers(2)),
            (None, kafkas_headers(2)),
            (b"job 3", kafkas_headers(3)),
            (b"job 1", kafkas_headers(1)),
            (b"x" * 3000, kafkas_headers(7)),
            (b"for another group", kafkas_headers(8, group="h")),
            (b"not a letter", []),
            (b"no offset", kafkas_headers("-1")),
            (b"no topic", kafkas_headers(0, topic="deleted")),
            (b"no partition", [*kafkas_headers(0), (dead_letters.PARTITION, b"1")]),
            (None, [*kafkas_headers(3), ours, (dead_letters.OMITTED, b"no copy")]),
            (None, [("trace", b"9"), *kafkas_headers(9), ours]),
        ):
            await producer.send(LETTERS.topic, value, headers=headers)
    await admin.delete_records({JOBS: 2})
    told = []
    done = await admin.redrive_dead_letters("g", topic=LETTERS.topic, on_skipped=told.append)
    assert await sent_back(cluster) == [
        (None, b"job 2", ("trace", b"2")),
        (None, b"job 3", ("trace", b"3")),
        (None, b"job 1"),
        (None, None, ("trace", b"9")),
    ]
    assert (done.sent, done.repeated, list(done.skipped)) == ({JOBS: 4}, 1, told)
    reasons = {0: "no longer has", 5: "refuses", 8: "headers", 9: "not exist", 10: "not exist", 11: "created again"}
    assert {each.offset: reasons[each.offset] in each.reason for each in told} == dict.fromkeys(reasons, True)


@pytest.mark.release
async def test_a_redrive_continues_after_a_limit_a_refusal_an_interruption_and_a_restart(cluster, admin):
    await admin.create_topic("jobs")
    await admin.create_topic(LETTERS.topic, num_partitions=2)

    async def write(numbers: range) -> None:
        async with Producer(cluster.bootstrap) as producer:
            for each in numbers:
                producer.send(LETTERS.topic, b"%d" % each, partition=each % 2, headers=kafkas_headers(10_000 + each))

    def redrive(**options):
        return admin.redrive_dead_letters("g", topic=LETTERS.topic, **options)

    await write(range(2_000))
    first = await redrive(scan_limit=10)
    assert (first.sent, first.is_complete) == ({JOBS: 10}, False)
    await write(range(2_000, 2_010))
    await cluster.fail("produce", "TOPIC_AUTHORIZATION_FAILED")
    with pytest.raises(ApiError, match="TOPIC_AUTHORIZATION_FAILED"):
        await redrive(scan_limit=1)
    running = asyncio.ensure_future(redrive(until=first.ends))
    while (await admin.list_offsets({RETRIES: -1}))[RETRIES].offset == 10:
        assert not running.done()
    running.cancel()
    await asyncio.gather(running, return_exceptions=True)
    await cluster.restart(1)
    assert (await redrive(until=first.ends)).is_complete
    assert sorted(int(each.value) for each in await cluster.records(RETRIES.topic)) == list(range(2_000))
    assert (await redrive()).sent == {JOBS: 10}
    assert (await admin.list_share_group_offsets("g.redrive"))[TopicPartition(LETTERS.topic, 1)].lag == 0
