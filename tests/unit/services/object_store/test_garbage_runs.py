"""What a run of garbage collection lists and deletes, and when (O9, O10). Time is virtual."""

import asyncio
from random import Random
from types import SimpleNamespace

import pytest

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.problems import STALL_S, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.tiers import NO_HEAD, Head
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.object_store import garbage_collection
from raftkafka.services.object_store.garbage_collection import INHERITED_WAIT_MS, SCANS, GarbageCollector
from raftkafka.services.object_store.objects import Objects
from raftkafka.settings.values import LogSettings
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.tier import formats, names
from tests.support.stores.memory_store import PAGE_NAMES, MemoryStore

HOUR_MS = 3_600_000
GRACE_MS = 24 * HOUR_MS
SCAN_MS = GRACE_MS // SCANS
KEY = TopicIdPartition(bytes(16), 0)


class Cluster:
    """The metadata, the owner and the clock of a controller. It begins without topics, so all objects are garbage."""

    def __init__(self):
        self.store, self.image, self.topics, self.heads = MemoryStore(), self, set(), {}
        self.moved_ms, self.jumped_ms, self.on_renew = 1_000 * HOUR_MS, 0, lambda: None
        self.objects = Objects(self.store, cache_bytes=1 << 20, prefix=lambda: "p", settings=LogSettings)
        self.collector = GarbageCollector(
            objects=self.objects, owner=self, metadata=self, clock=self, random=Random(1), grace_ms=GRACE_MS
        )

    def partition(self, key):
        return SimpleNamespace(head=self.heads[key]) if key in self.heads else None

    async def renew(self):
        self.on_renew()

    def now_ms(self):
        return self.moved_ms + self.jumped_ms

    def add(self, generation, suffix=".0", key=KEY):
        name = f"{names.directory_of('p', key)}/{generation:010d}-{len(self.store.objects):x}{suffix}"
        self.store.objects[name] = b""
        return name

    def add_head(self, generation, index):
        """A manifest with one remote segment."""
        name = self.add(generation, names.MANIFEST)
        listing = formats.Manifest([formats.Entry(names.last_part(index), 0, 1, 1, 0, 0)], EpochHistory())
        self.store.objects[name] = formats.encode_manifest(name, listing)
        return name, Head(generation=generation, manifest=names.last_part(name), end=1)

    def add_list(self, time_ms, *listed):
        name = names.new_garbage_list("p", time_ms, Random(2).getrandbits)
        self.store.objects[name] = formats.seal(name, listed)

    def back_up(self, *heads, garbage=()):
        kept = SimpleNamespace(
            directories=["p/backup"],
            garbage=lambda candidates: [each for each in candidates if each in garbage],
            heads=lambda key: list(heads),
        )
        self.collector.ask_backup = lambda: asyncio.sleep(0, kept)

    def lists(self):
        return [formats.unseal(*each) for each in sorted(self.store.objects.items()) if "/garbage/" in each[0]]

    def left(self):
        return {name for name in self.store.objects if "/garbage/" not in name}

    async def run(self, after_ms=0):
        self.moved_ms += after_ms
        await self.collector.run(lambda: True)

    async def collect(self):
        await self.run(SCAN_MS)
        await self.run(GRACE_MS)


@pytest.fixture
async def cluster():
    made = Cluster()
    yield made
    await made.objects.stop()


def lose_the_claim():
    raise StoreError("another cluster owns the objects")


async def test_an_object_is_garbage_only_if_neither_the_partition_nor_the_backup_can_reach_it(cluster):
    saved, current = cluster.add(2, names.INDEX), cluster.add(4, names.INDEX)
    (saved_manifest, saved_head), (manifest, head) = cluster.add_head(2, saved), cluster.add_head(4, current)
    stay = {saved, saved_manifest, current, manifest, cluster.add(3), cluster.add(5)}
    cluster.add(1)
    cluster.add(2)
    cluster.topics, cluster.heads = {KEY.topic_id}, {KEY: head}
    cluster.back_up(saved_head)
    await cluster.collect()
    assert cluster.left() == stay


async def test_a_deleted_topic_keeps_its_objects_until_the_backup_lets_them_go(cluster):
    name = cluster.add(1)
    cluster.back_up(NO_HEAD)
    await cluster.collect()
    assert cluster.left() == {name}
    cluster.back_up()
    await cluster.collect()
    assert cluster.store.objects == {}


async def test_a_lost_manifest_of_the_backup_keeps_its_partition_and_holds_up_no_other(cluster):
    name = cluster.add(1)
    cluster.add(1, key=TopicIdPartition(bytes([1]) * 16, 0))
    cluster.back_up()
    kept = await cluster.collector.ask_backup()
    kept.heads = lambda key: [Head(generation=2, manifest="lost.manifest")] * (key == KEY)
    for after_ms in (0, GRACE_MS):
        with pytest.raises(BadObjectError, match=r"lost\.manifest"):
            await cluster.run(after_ms)
    assert cluster.left() == {name}


async def test_the_backup_decides_about_its_own_objects(cluster):
    cluster.store.objects |= {"p/backup/needed": b"", "p/backup/old": b""}
    cluster.back_up(garbage=["p/backup/old"])
    await cluster.collect()
    assert cluster.left() == {"p/backup/needed"}


async def test_nothing_is_deleted_while_the_needs_of_the_backup_are_unknown(cluster):
    name = cluster.add(1)
    await cluster.run()
    cluster.collector.ask_backup = lambda: cluster.store.get("points/p/unreadable")
    with pytest.raises(StoreError, match="unreadable"):
        await cluster.run(GRACE_MS)
    assert cluster.left() == {name}


async def test_a_partition_that_is_newer_than_the_image_keeps_its_objects(cluster):
    name = cluster.add(1)
    cluster.topics = {KEY.topic_id}
    await cluster.collect()
    assert cluster.left() == {name}


async def test_garbage_is_listed_only_by_the_owner_and_by_metadata_that_is_current(cluster):
    cluster.add(1)
    cluster.on_renew = lose_the_claim
    with pytest.raises(StoreError):
        await cluster.run()
    cluster.on_renew = lambda: cluster.topics.add(KEY.topic_id)
    await cluster.run()
    assert cluster.lists() == []


async def test_a_scan_without_garbage_needs_no_renewal(cluster):
    cluster.on_renew = lose_the_claim
    await cluster.run()
    assert cluster.store.objects == {}


async def test_a_controller_that_is_no_longer_active_ends_its_scan(cluster):
    cluster.add(1)
    await cluster.collector.run(lambda: False)
    assert cluster.lists() == []


async def test_scans_divide_the_grace_period_and_list_each_object_once(cluster):
    first = cluster.add(1)
    await cluster.run()
    second = cluster.add(2)
    await cluster.run(SCAN_MS - 1)
    assert cluster.lists() == [[first]]
    await cluster.run(1)
    await cluster.run(SCAN_MS)
    assert cluster.lists() == [[first], [second]]


async def test_the_grace_period_begins_when_a_slow_scan_writes_its_list(cluster):
    name = cluster.add(1)
    cluster.on_renew = lambda: setattr(cluster, "moved_ms", cluster.moved_ms + SCAN_MS)
    await cluster.run()
    cluster.on_renew = lambda: None
    await cluster.run()
    await cluster.run(GRACE_MS - 1)
    assert (cluster.lists(), cluster.left()) == ([[name]], {name})
    await cluster.run(1)
    assert (cluster.store.objects, cluster.collector.deleted) == ({}, 1)


@pytest.mark.parametrize(
    ("after_ms", "is_listed"), [(GRACE_MS * 3 // 2 - 1, False), (GRACE_MS * 3 // 2, True), (-SCAN_MS, True)]
)
async def test_the_objects_of_a_lost_list_are_listed_again_when_overdue_or_after_a_jump_back(
    cluster, after_ms, is_listed
):
    name = cluster.add(1)
    await cluster.run()
    cluster.store.objects = {name: b""}
    cluster.jumped_ms = min(0, after_ms)
    await cluster.run(max(0, after_ms))
    assert cluster.lists() == [[name]] * is_listed


async def test_a_garbage_list_is_written_as_soon_as_it_is_full(cluster, monkeypatch):
    monkeypatch.setattr(garbage_collection, "NAMES_MAX", 2 * PAGE_NAMES)
    for generation in range(2 * PAGE_NAMES + 1):
        cluster.add(generation)
    await cluster.run()
    assert sorted(map(len, cluster.lists())) == [1, 2 * PAGE_NAMES]


@pytest.mark.parametrize(("later_h", "saved_h"), [((), 0), ((-20, -10), 2), ((0,), 1), ((1, 2, 3), 0)])
async def test_each_later_list_shortens_a_new_controllers_wait_unless_it_lies_in_the_future(cluster, later_h, saved_h):
    name = cluster.add(1)
    cluster.add_list(cluster.now_ms() - 2 * GRACE_MS, name)
    for hours in later_h:
        cluster.add_list(cluster.now_ms() + hours * HOUR_MS)
    await cluster.run()
    await cluster.run(INHERITED_WAIT_MS - saved_h * HOUR_MS - 1)
    assert cluster.left() == {name}
    await cluster.run(1)
    assert cluster.left() == set()


async def test_manifests_go_first_and_the_garbage_list_last(cluster):
    for suffix in (".0", names.MANIFEST, names.PAGE):
        cluster.add(1, suffix)
    await cluster.collect()
    *deleted, last = [name for method, name in cluster.store.requests if method == "delete"]
    assert [name.rpartition(".")[2] for name in deleted] == ["manifest", "0", "page"]
    assert "/garbage/" in last


async def test_after_a_failed_deletion_the_next_one_needs_another_proof_of_ownership(cluster):
    manifest, part = cluster.add(1, names.MANIFEST), cluster.add(1)
    await cluster.run()

    def fails(method, name):
        if is_refused := (method, name) == ("delete", manifest):
            cluster.on_renew = lose_the_claim
        return is_refused

    cluster.store.fails = fails
    with pytest.raises(StoreError, match="another cluster"):
        await cluster.run(GRACE_MS)
    assert cluster.left() == {manifest, part}


async def test_the_first_refusal_is_reported_and_objects_count_once_when_their_list_is_gone(cluster):
    manifest, _ = cluster.add(1, names.MANIFEST), cluster.add(1)
    await cluster.run()
    for refused, reported in [("p/", manifest), ("p/garbage/", "p/garbage/")]:
        cluster.store.fails = lambda method, name, refused=refused: method == "delete" and name.startswith(refused)
        with pytest.raises(StoreError, match=reported):
            await cluster.run(GRACE_MS)
        assert cluster.collector.deleted == 0
    cluster.store.fails = lambda *_: False
    await cluster.run()
    assert (cluster.store.objects, cluster.collector.deleted) == ({}, 2)


async def test_a_long_run_on_a_slow_store_is_no_stall(cluster, monkeypatch):
    monkeypatch.setattr(garbage_collection, "DELETE_NAMES", 1)
    cluster.add_list(0, cluster.add(1), cluster.add(2))
    await cluster.run()
    for number in range(2 * PAGE_NAMES):
        cluster.store.objects |= {f"p/garbage/notes-{number}": b"", f"p/topics/notes-{number}": b""}
    request, stalls = cluster.store._request, []

    async def slowly(method, name):
        await asyncio.sleep(STALL_S * 0.6 if method in ("list", "delete") else 0)
        stalls.extend(node_problems().current())
        await request(method, name)

    cluster.store._request = slowly
    await background.start(TaskKind.TIER_PRESSURE, lambda: cluster.run(GRACE_MS))
    assert (stalls, cluster.collector.deleted) == ([], 4)
