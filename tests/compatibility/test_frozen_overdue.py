"""A real node, on uvloop, starts on state whose deadlines have passed and on what an earlier release got wrong."""

import json
from functools import partial

import pytest

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from tests.compatibility.fill_overdue import ODD_TIME_MS, OVERDUE
from tests.compatibility.fill_transactions import PROPERTIES
from tests.support.archives import FROZEN, Archive
from tests.support.rk import rk_async
from tests.support.waiting import eventually

LATER_RELEASES = ("aa6e1b9", "74cd462", "381ae1d", "21cb830")


@pytest.fixture(params=["461d662", *[pytest.param(each, marks=pytest.mark.release) for each in LATER_RELEASES]])
async def cluster(new_cluster, request):
    made = new_cluster(1, PROPERTIES)
    Archive(FROZEN / request.param / "overdue.tar.xz").unpack(made.directory)
    made.start()
    await made.ready()
    return made


async def first_committed(cluster, topic):
    async with Consumer(cluster.bootstrap, isolation_level="read_committed", auto_offset_reset="earliest") as reader:
        reader.assign([TopicPartition(topic, 0)])
        return (await anext(reader)).value


@pytest.mark.core
async def test_overdue_transactions_are_aborted(cluster):
    async with Admin(cluster.bootstrap) as admin, Producer(cluster.bootstrap) as producer:

        async def are_aborted():
            return {each.state for each in (await admin.describe_transactions(OVERDUE)).values()} == {"CompleteAbort"}

        await eventually(are_aborted, "the overdue transactions are aborted")
        await producer.send_and_wait("overdue", b"later")
    assert await first_committed(cluster, "overdue") == b"later"
    await cluster.stop()


@pytest.mark.release
async def test_a_member_that_stays_away_is_removed(cluster):
    async with Admin(cluster.bootstrap) as admin:

        async def is_empty():
            return not (await admin.describe_consumer_groups(["g"]))[0].members

        await eventually(is_empty, "the session of the member times out")
        assert (await admin.list_consumer_group_offsets("g"))[TopicPartition("overdue", 0)].offset >= 1
    await cluster.stop()


async def test_odd_records_are_found_by_time(cluster):
    odd = TopicPartition("odd", 0)
    async with Admin(cluster.bootstrap) as admin:
        found = [(await admin.list_offsets({odd: ODD_TIME_MS + later}))[odd].offset for later in (0, 2_000)]
    assert found == [0, 2]
    assert await first_committed(cluster, "odd") == b"odd 0"


@pytest.mark.release
@pytest.mark.parametrize("cluster", ["461d662"], indirect=True)  # later releases lose no marker
async def test_an_operator_commits_the_transaction_that_lost_its_marker(cluster):
    transaction = partial(rk_async, "transaction", servers=cluster.bootstrap)
    (found,) = json.loads((await transaction("find-hanging", "--open-for", "PT0S", "--json")).stdout)["hanging"]
    assert (found["topic"], found["start_offset"], found["outcome"]) == ("resumed", 0, "commit")
    place = ("--partition", "resumed-0", "--start-offset", "0")
    refused = await transaction("abort", *place, code=1)
    assert "use rk transaction commit --partition resumed-0 --start-offset 0" in refused.stderr
    assert (await transaction("commit", *place)).stdout == "Committed the transaction from offset 0 of resumed-0.\n"
    assert await first_committed(cluster, "resumed") == b"resumed"
    assert (await transaction("commit", *place, code=None)).returncode == 1, "no transaction is open any more"
