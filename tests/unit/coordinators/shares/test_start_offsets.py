"""Where a group begins in a partition of which it has no state: `share.auto.offset.reset`, in both tiers."""

import asyncio

import pytest

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.coordinators.rules.shares import snapshot
from raftkafka.coordinators.shares.share_partition import SharePartition
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.tiers import Head
from raftkafka.storage.log import LogChangedError
from raftkafka.storage.replica.epochs import EpochHistory
from tests.unit.coordinators.shares.queues import NOW_MS, loaded, started


def since(time_ms):
    return f"by_duration:PT{(NOW_MS - time_ms) // 1000}S"


async def test_the_start_follows_the_groups_configs_and_is_stored():
    for reset, isolation, start in [
        ("earliest", "read_uncommitted", 1),
        ("latest", "read_uncommitted", 4),
        ("latest", "read_committed", 3),
        (since(3_000), "read_uncommitted", 2),
        (since(4_000), "read_committed", 3),
        ("by_duration:P9D", "read_uncommitted", 1),
    ]:
        queue = await loaded(auto_offset_reset=reset, isolation_level=isolation)
        queue.replica.copy_batch(opens_transaction=True)
        queue.replica.fetched_by(2)
        queue.replica.raise_log_start(1)
        assert queue.share.find_start()
        assert (await queue.stored()).start_offset == start, (reset, isolation)


async def test_latest_ignores_the_times_of_the_records():
    queue = await loaded(0, auto_offset_reset="latest")
    queue.replica.produce(b"job", time_ms=NOW_MS)
    assert (queue.share.find_start(), queue.deliveries.start_offset) == (True, 1)


async def test_the_start_is_chosen_once_and_only_for_a_loaded_state():
    queue = await started()
    queue.configure(auto_offset_reset="latest")
    assert not queue.share.find_start()
    assert not SharePartition("g", queue.replica, queue.context).find_start()
    assert queue.deliveries.start_offset == 0


@pytest.mark.parametrize(
    "change", [{"leader_epoch": 1}, {"leader_epoch": 1, "leader": 2}, {"leader_epoch": 2, "isr": (1,)}]
)
async def test_only_a_leader_that_serves_consumers_and_has_led_since_the_load_chooses_the_start(change):
    queue = await loaded()
    queue.replica.become(isr=(1, 2), partition_epoch=1)
    queue.replica.produce(b"job")
    queue.replica.become(**change)
    assert (queue.share.find_start(), queue.deliveries) == (False, None)


async def test_a_search_that_a_change_of_the_log_interrupts_must_be_repeated(monkeypatch):
    def interrupted(*_, **__):
        raise LogChangedError

    queue = await loaded(auto_offset_reset=since(2_000))
    monkeypatch.setattr(type(queue.replica.log.reads), "offset_for_timestamp", interrupted)
    assert (queue.share.find_start(), queue.deliveries) == (False, None)


class Store:
    """It has the first two records, which have left the disk. Each search waits until the test ends it."""

    def __init__(self, replica, *, newest_ms=2_000, last_epoch=0) -> None:
        self.searches, self.history, self.task_name = [], None, None
        replica.remote = self
        replica.become(head=Head(manifest="m", end=2, max_timestamp=newest_ms, last_epoch=last_epoch))
        replica.raise_log_start(2)

    def epochs(self, _):
        return self.history

    def find(self, *_, end):
        self.task_name = asyncio.current_task().get_name()
        self.searches.append(asyncio.get_running_loop().create_future())
        return self.searches[-1]


async def searching():
    queue = await loaded(auto_offset_reset=since(2_000))
    store = Store(queue.replica)
    for _ in range(2):
        assert not queue.share.find_start()
        await asyncio.sleep(1)
    assert (len(store.searches), store.task_name) == (1, TaskKind.TIER_DOWNLOAD)
    return queue, store.searches


@pytest.mark.parametrize(
    ("found", "deleted_below", "start"), [((2_000, 1, 0), 0, 1), (None, 0, 2), ((2_000, 1, 0), 3, 3)]
)
async def test_the_store_is_searched_once_in_the_background(found, deleted_below, start):
    queue, [search] = await searching()
    queue.replica.raise_log_start(deleted_below)
    search.set_result(found)
    assert (await queue.stored()).start_offset == start


async def test_a_failed_search_is_reported_once_and_then_repeated():
    queue, searches = await searching()
    searches[0].set_exception(ApiError(ErrorCode.REQUEST_TIMED_OUT))
    await asyncio.sleep(1)
    with pytest.raises(ApiError) as raised:
        queue.share.find_start()
    assert (raised.value.code, queue.share.find_start()) == (ErrorCode.KAFKA_STORAGE_ERROR, False)
    await asyncio.sleep(1)
    queue.share.stored.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    assert searches[1].cancelled()


async def test_a_late_search_does_not_move_a_start_that_exists():
    queue, [search] = await searching()
    queue.share.stored.begin_at(3)
    search.set_result(None)
    await asyncio.sleep(1)
    assert queue.deliveries.start_offset == 3


async def test_the_store_is_not_searched_if_its_records_are_older_or_still_on_the_disk():
    queue = await loaded(auto_offset_reset=since(3_000))
    Store(queue.replica, newest_ms=2_999)
    assert queue.share.find_start()
    queue = await loaded(auto_offset_reset=since(1_000))
    queue.replica.become(head=Head(manifest="m", end=2, max_timestamp=2_000))
    assert queue.share.find_start()


@pytest.mark.parametrize("asked", [SharePartition.find_start, SharePartition.ready])
@pytest.mark.parametrize("reset", ["latest", "earliest", since(1_000)])
async def test_a_stored_state_that_waits_for_the_stores_epochs_is_not_replaced(asked, reset):
    queue = await loaded(2, auto_offset_reset=reset)
    queue.replica.become(leader_epoch=1)
    queue.replica.produce(b"job")
    store = Store(queue.replica)
    queue.replica.become(head=Head(manifest="m", end=3, last_epoch=1, max_timestamp=2_000))
    queue.coordinator.states.reset(*queue.key, snapshot.encode(1, (), 0))
    share = SharePartition("g", queue.replica, queue.context)
    await share.stored.synced()
    assert not asked(share)
    assert share.stored.deliveries is None
    store.history = EpochHistory([(0, 0), (1, 2)])
    assert asked(share)
    assert share.stored.deliveries.start_offset == 1
