"""Group offsets follow whatever their size, and a source without the APIs for groups can still be promoted."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, OffsetAndMetadata, TopicPartition
from raftkafka.handlers.apis.committed_offsets import ANSWER_MAX_CHARS
from raftkafka.model.api.links import LinkSettings
from raftkafka.operations.local.layout import HOST
from tests.support.clusters import Cluster
from tests.support.links.gateway import Gateway
from tests.support.links.linked import LINK, write
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(300)

OFFSET_FETCH, FIND_COORDINATOR, LIST_GROUPS = 9, 10, 16
ORDERS = TopicPartition("orders", 0)
FEW = {"offsets.topic.num.partitions": "2"}


@pytest.fixture
def gateway():
    with Gateway() as made:
        yield made


@pytest.fixture
async def sides(new_cluster, gateway):
    """A source behind the gateway, and the cluster that will follow it."""
    source = new_cluster(1, {**FEW, "offset.metadata.max.bytes": "32000"})
    target = new_cluster(1, {**FEW, "message.max.bytes": "70000"})
    behind = f"{HOST}:{Cluster.more_ports().client}"
    listeners = {
        "listeners": f"PLAINTEXT://{source.bootstrap},OUTSIDE://{behind}",
        "advertised.listeners": f"PLAINTEXT://{source.bootstrap},OUTSIDE://{gateway.address}",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT",
    }
    source.configure(1, listeners)
    source.start()
    target.start()
    await source.ready()
    await target.ready()
    with gateway.before(behind):
        yield source, target


async def test_one_group_may_exceed_a_response_a_request_and_a_batch_of_the_offsets_topic(sides, gateway):
    source, target = sides
    places = [TopicPartition("orders", each) for each in range(ANSWER_MAX_CHARS // 32_000 + 1)]
    await source.create_topic("orders", partitions=len(places))
    commits = [
        {each: OffsetAndMetadata(0, f"{each.partition:<32000}") for each in places[at : at + 25]}
        for at in range(0, len(places), 25)
    ]
    async with Admin(source.bootstrap) as there, Admin(target.bootstrap) as here:
        for offsets in commits:
            await there.alter_consumer_group_offsets("wide", offsets)
        for group in ("before", "zulu"):
            await there.alter_consumer_group_offsets(group, {ORDERS: 0})
        await here.create_link(LINK, LinkSettings(bootstrap_servers=gateway.address))
        promoted = await here.promote_link(LINK, quiet_ms=0)
        assert (promoted.group_count, promoted.notes) == (3, ())
        for offsets in commits:
            assert await here.list_consumer_group_offsets("wide", offsets) == offsets


@pytest.mark.parametrize(
    ("hidden", "closing", "moved", "note"),
    [
        ([LIST_GROUPS], [], ["named"], "does not list all its groups"),
        pytest.param([], [LIST_GROUPS], ["named"], "closes the connection on ListGroups", marks=pytest.mark.release),
        pytest.param([LIST_GROUPS, FIND_COORDINATOR], [], [], "'named' do not follow", marks=pytest.mark.release),
        pytest.param([OFFSET_FETCH], [], [], "'matched', 'named' do not follow", marks=pytest.mark.release),
    ],
)
async def test_a_source_without_an_api_for_groups_is_promoted_with_a_note(sides, gateway, hidden, closing, moved, note):
    source, target = sides
    gateway.highest, gateway.hangs_up_on = dict.fromkeys(hidden, -1), set(closing)
    # A closed connection excuses nothing. The link does without the list only if it names all its groups.
    patterns = ("named",) if closing else ("named", "m.*")
    await source.create_topic("orders")
    await write(source, "orders", 3)
    async with Admin(source.bootstrap) as there, Admin(target.bootstrap) as here:
        for group in ("named", "matched"):
            await there.alter_consumer_group_offsets(group, {ORDERS: 2})
        await here.create_link(LINK, LinkSettings(bootstrap_servers=gateway.address, groups=patterns))

        async def noted():
            (link,) = await here.describe_links(LINK)
            return link if any(note in each for each in link.notes) else None

        assert not (await eventually(noted, "the status has the note")).problems
        assert any(note in each for each in (await here.promote_link(LINK, quiet_ms=0)).notes)
        assert [each for each in ("named", "matched") if await here.list_consumer_group_offsets(each)] == moved
    assert await target.read_all("orders") == await source.read_all("orders")


async def test_a_request_that_has_worked_holds_up_a_promotion_until_it_works_again(sides, gateway):
    source, target = sides
    await source.create_topic("orders")
    await write(source, "orders", 3)
    async with Admin(source.bootstrap) as there, Admin(target.bootstrap) as here:
        await there.alter_consumer_group_offsets("billing", {ORDERS: 1})
        await here.create_link(LINK, LinkSettings(bootstrap_servers=gateway.address))
        await eventually(lambda: here.list_consumer_group_offsets("billing"), "the group follows")
        gateway.hangs_up_on = {OFFSET_FETCH}
        await there.alter_consumer_group_offsets("billing", {ORDERS: 3})

        def recover(reason):
            if "the offsets of group 'billing' do not follow" in reason:
                gateway.hangs_up_on = set()

        await here.promote_link(LINK, quiet_ms=0, on_wait=recover)
        assert not gateway.hangs_up_on
        assert (await here.list_consumer_group_offsets("billing"))[ORDERS].offset == 3
