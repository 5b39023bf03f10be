"""The sweep deletes all garbage, after the grace period (O9) and only as the owner (O10), and nothing else."""

from random import Random
from types import SimpleNamespace

import pytest

from raftkafka.model.tiers import Head
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.object_store.garbage_collection import GarbageCollector
from tests.unit.services.tiering.uploaded import PREFIX, uploaded

GRACE_MS = 1_000
HOUR_MS = 3_600_000


class Controller:
    """The metadata, the owner and the clock of a sweep."""

    def __init__(self, tier):
        self.tier, self.image, self.topics = tier, self, {tier.topic_partition.topic_id}
        self.moved_ms, self.jumped_ms, self.is_owner = 5_000, 0, True
        self.restart()

    def restart(self, grace_ms=GRACE_MS):
        self.tier.restart()
        self.sweep = GarbageCollector(
            objects=self.tier.objects, owner=self, metadata=self, clock=self, random=Random(), grace_ms=grace_ms
        )

    def partition(self, key):
        return SimpleNamespace(head=self.tier.head) if key == self.tier.topic_partition and self.topics else None

    async def renew(self):
        if not self.is_owner:
            raise StoreError("another cluster owns the objects")

    def now_ms(self):
        return self.moved_ms + self.jumped_ms

    async def run(self, after_ms=0):
        self.moved_ms += after_ms
        await self.sweep.run(lambda: True)

    async def run_long(self):
        for _ in range(4):
            await self.run(GRACE_MS)

    def kinds(self):
        return sorted(name.rpartition(".")[2] for name in self.tier.store.objects if "/topics/" in name)


@pytest.fixture
async def controller(monkeypatch):
    """Its partition has a page of two chunks, a third chunk, and two outdated manifests."""
    monkeypatch.setattr("raftkafka.services.tiering.segment_upload.PAGE_SEGMENTS", 2)
    async with uploaded() as tier:
        for time_ms in range(3):
            tier.append(time_ms)
            tier.roll()
            await tier.upload()
        yield Controller(tier)


@pytest.mark.parametrize(
    ("start", "kinds"),
    [
        (0, "0 0 0 index index index manifest page"),
        (1, "0 0 index index manifest page"),
        (2, "0 index manifest"),
    ],
)
async def test_only_what_the_head_reaches_stays(controller, start, kinds):
    tier = controller.tier
    tier.raise_start(start)
    before = await tier.read_all()
    await controller.run_long()
    assert controller.kinds() == kinds.split()
    assert all("/topics/" in name for name in tier.store.objects)
    tier.restart()
    assert await tier.read_all() == before


async def test_garbage_stays_for_the_grace_period_also_under_a_new_controller(controller):
    await controller.run_long()
    before = controller.kinds()
    controller.topics.clear()
    await controller.run(GRACE_MS)
    controller.restart()
    await controller.run()
    await controller.run(GRACE_MS - 1)
    assert controller.kinds() == before
    await controller.run(1)
    assert controller.kinds() == []


@pytest.mark.parametrize(
    ("events", "hours"),
    [("jump", 24), ("restart", 24), ("restart jump", 24), ("jump restart", 6), ("day restart", 6)],
)
async def test_a_jump_of_the_clock_ends_no_grace_period(controller, events, hours):
    """A process that starts after the jump cannot tell it from a long stop."""
    controller.restart(24 * HOUR_MS)
    controller.topics.clear()
    await controller.run()
    before = controller.kinds()
    for event in events.split():
        if event == "restart":
            controller.restart(24 * HOUR_MS)
        controller.jumped_ms += 1_000 * HOUR_MS * (event == "jump")
        controller.moved_ms += 24 * HOUR_MS * (event == "day")
    await controller.run()
    await controller.run(hours * HOUR_MS - 1_000)
    assert controller.kinds() == before
    await controller.run(1_000)
    assert controller.kinds() == []


@pytest.mark.parametrize(("every_h", "jump_h", "restarts"), [(5, 0, 7), (1, 0, 24), (1, 1_000, 7)])
async def test_a_controller_that_restarts_often_deletes_garbage_too(controller, every_h, jump_h, restarts):
    controller.restart(24 * HOUR_MS)
    controller.topics.clear()
    await controller.run()
    before = controller.kinds()
    controller.jumped_ms = jump_h * HOUR_MS
    for _ in range(restarts):
        assert controller.kinds() == before
        controller.restart(24 * HOUR_MS)
        await controller.run(every_h * HOUR_MS + 1_000)
    assert controller.kinds() == []


async def test_an_upload_that_is_not_committed_yet_is_no_garbage(controller):
    tier, before = controller.tier, controller.tier.head
    tier.append(3)
    tier.roll()
    await tier.upload()
    after, tier.head = tier.head, before
    await controller.run_long()
    tier.head = after
    tier.restart()
    assert len(await tier.read_all()) == 4


async def test_switching_off_makes_garbage_of_everything(controller):
    controller.tier.head = Head(generation=controller.tier.head.generation + 1)
    await controller.run_long()
    assert controller.tier.store.objects == {}


async def test_a_topic_that_an_outdated_image_lacked_keeps_its_objects(controller):
    topics, controller.topics = controller.topics, set()
    await controller.run()
    controller.topics = topics
    await controller.run_long()
    controller.restart()
    assert len(await controller.tier.read_all()) == 3


async def test_a_cluster_that_has_lost_its_claim_deletes_nothing(controller):
    controller.topics.clear()
    await controller.run()
    controller.is_owner, before = False, dict(controller.tier.store.objects)
    with pytest.raises(StoreError, match="another cluster"):
        await controller.run(GRACE_MS)
    assert controller.tier.store.objects == before


@pytest.mark.parametrize("suffix", [".page", ".manifest"])
async def test_a_partition_with_an_unreadable_list_keeps_everything(controller, suffix):
    await controller.run()
    objects, before = controller.tier.store.objects, controller.kinds()
    objects[name := max(each for each in objects if each.endswith(suffix))] = b"damaged"
    controller.restart()
    for _ in range(3):
        with pytest.raises(BadObjectError, match=name):
            await controller.run(GRACE_MS)
    assert controller.kinds() == before


@pytest.mark.parametrize("suffix", [".0", ".manifest"])
async def test_an_object_that_cannot_be_deleted_holds_up_no_other(controller, monkeypatch, suffix):
    monkeypatch.setattr("raftkafka.services.object_store.garbage_collection.DELETE_NAMES", 1)
    store = controller.tier.store
    held = min(each for each in store.objects if each.endswith(suffix))
    store.fails = lambda method, name: (method, name) == ("delete", held)
    controller.topics.clear()
    await controller.run()
    for _ in range(4):
        with pytest.raises(StoreError, match=held):
            await controller.run(GRACE_MS)
    assert [name for name in store.objects if "/garbage/" not in name] == [held]
    assert len(store.objects) == 2, "one garbage list has it"

    store.fails = lambda method, name: False
    await controller.run()
    assert store.objects == {}


async def test_foreign_objects_stay_and_a_damaged_list_is_replaced(controller):
    objects = controller.tier.store.objects
    stranger = min(objects).replace(PREFIX, "other")
    foreign = dict.fromkeys([stranger, f"{PREFIX}/owner", f"{PREFIX}/topics/notes.txt", f"{PREFIX}/garbage/x"], b"")
    objects |= foreign
    controller.topics.clear()
    await controller.run()
    objects |= {name: b"damaged" for name in objects.keys() - foreign if "/garbage/" in name}
    await controller.run_long()
    assert objects == foreign
