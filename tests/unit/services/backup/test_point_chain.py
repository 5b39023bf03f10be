"""Each restore point continues the one before, and only the owner's controller writes one (O9, O10)."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from raftkafka.metadata.commands import DeleteTopic, NoteSaved, SetRestore
from raftkafka.model.backup import Saved
from raftkafka.model.errors import ErrorCode
from raftkafka.ports.object_store import StoreError
from raftkafka.services.backup.controller import point_chain
from raftkafka.services.backup.controller.consistent_cut import Cut
from raftkafka.services.backup.controller.point_chain import PointChain
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Departed
from tests.unit.metadata.restoring import set_restore
from tests.unit.services.backup.controlled import OWN, Backup, Controlled, refusal
from tests.unit.storage.backup.trails import trail


class Saving(Controlled):
    """Its retention is 100 s."""

    def __init__(self):
        super().__init__(backup_retention_ms=100_000, delete_delay_ms=50_000)
        self.create("orders", (1,))
        self.orders = self.key()

    async def elect(self):
        """The trails that a new controller continues."""
        self.chain = PointChain(self.context, self.services, self, self.reader)
        return await self.chain.load()

    async def append(self, end=10, *, after_s=10, is_complete=True, merge_generation=None):
        await asyncio.sleep(after_s)
        self.time_ms += 1_000 * after_s
        cut = Cut(time_ms=self.time_ms, image=self.image, logs={}, committing=[7], problem=None)
        trails = {self.orders: trail(0, end)}
        await self.chain.append(cut, trails, is_complete=is_complete, merge_generation=merge_generation)
        return self.chain.newest.id

    async def stored(self):
        """The restore point that the metadata names."""
        return await self.reader.point(*names.parse_point(self.image.backup.saved.point))

    async def numbers(self):
        return [each.number for each in (await self.stored()).kept]


@pytest.fixture
async def here():
    here = Saving()
    assert await here.elect() == {}
    return here


async def test_a_restore_point_has_its_cut_and_the_metadata_names_the_newest_complete_one(here):
    await here.append(is_complete=False)
    assert here.image.backup.saved.complete_ms == 0
    await here.append()
    complete, partial = await here.append(), await here.append(20, is_complete=False)
    wanted = Saved(number=4, point=partial.name(OWN), time_ms=here.time_ms, complete_ms=complete.time_ms)
    assert here.image.backup.saved == wanted
    stored = await here.stored()
    assert (stored.trails, stored.committing, stored.id.is_complete) == ({here.orders: trail(0, 20)}, [7], False)
    assert await here.numbers() == [1, 2, 3, 4]


async def test_the_floor_spares_the_objects_of_the_next_round_and_of_a_running_merge(here):
    await here.append()
    assert (await here.stored()).floor == 2
    await here.append()
    await here.append(merge_generation=2)
    assert (await here.stored()).floor == 2


async def test_a_deleted_topic_is_noted_with_its_last_restore_point(here):
    await here.append()
    here.apply(DeleteTopic(topic_id=here.orders.topic_id))
    await here.append()
    assert (await here.stored()).departed == {here.orders.topic_id: Departed("orders", 1, False)}


async def test_a_deposed_controller_and_a_former_owner_write_nothing(here):
    here.is_controller = False
    assert (await refusal(here.append())).code is ErrorCode.NOT_CONTROLLER
    here.is_controller, here.owner.is_exchanged = True, True
    with pytest.raises(StoreError):
        await here.append()
    here.owner.has_lost = True
    with pytest.raises(StoreError):
        await here.elect()
    assert (here.bucket.objects, here.image.backup.saved, here.chain.is_loaded) == ({}, Saved(), False)


async def test_the_metadata_names_no_restore_point_that_the_store_has_refused(here):
    here.bucket.fails = lambda method, _: method == "put"
    with pytest.raises(StoreError):
        await here.append()
    assert (here.image.backup.saved, here.chain.newest, here.chain.next_number) == (Saved(), None, 1)


async def test_a_restore_point_whose_commit_has_failed_is_continued(here):
    here.before_decision = lambda: here.apply(NoteSaved(saved=Saved(number=2, point="a rival's")))
    assert (await refusal(here.append())).code is ErrorCode.NOT_CONTROLLER
    here.before_decision = lambda: None
    await here.append()
    assert await here.numbers() == [1, 2]


@pytest.mark.parametrize("is_committed", [True, False])
async def test_a_new_controller_continues_the_last_restore_point_that_was_written(here, is_committed):
    await here.append()
    before = here.image
    await here.append(20)
    if not is_committed:
        here.image = before
    assert (await here.elect(), here.chain.is_loaded) == ({here.orders: trail(0, 20)}, True)
    await here.append(30)
    assert await here.numbers() == [1, 2, 3]


async def test_a_first_restore_point_that_was_never_committed_is_continued_too(here):
    before = here.image
    await here.append()
    here.image = before
    assert await here.elect() == {here.orders: trail(0, 10)}


async def test_of_two_restore_points_with_one_number_the_committed_one_counts(here):
    first = await here.append()
    Backup(here.bucket, OWN).add(here.time_ms + 1, "other", cluster_id=here.image.cluster_id)
    assert await here.elect() == {here.orders: trail(0, 10)}
    assert here.chain.newest.kept == [first]


async def test_of_two_damaged_restore_points_with_one_number_only_one_is_kept(here):
    first = await here.append()
    for token in (1, 2):
        here.bucket.objects[first._replace(number=2, token=token).name(OWN)] = b"damaged"
    await here.elect()
    await here.append()
    assert await here.numbers() == [1, 2, 3]


@pytest.mark.parametrize(
    ("change", "numbers"),
    [
        (lambda here, ids: here.bucket.objects.update({ids[1].name(OWN): b"damaged"}), [1, 2, 3]),
        (lambda here, ids: here.bucket.objects.pop(ids[1].name(OWN)), [1, 3]),
        (lambda here, ids: here.bucket.objects.update({each.name(OWN): b"damaged" for each in ids}), [3]),
        (lambda here, _: setattr(here, "image", replace(here.image, cluster_id="copy")), [1, 2, 3]),
        (lambda here, _: here.apply(NoteSaved(saved=Saved(number=2))), [3]),
    ],
    ids=["newest damaged", "newest lost", "all damaged", "copied disks", "expired while off"],
)
async def test_everything_is_uploaded_again_unless_the_last_restore_point_is_ours_and_sound(here, change, numbers):
    change(here, [await here.append(), await here.append(20)])
    assert await here.elect() == {}
    await here.append()
    assert await here.numbers() == numbers


async def test_an_uncommitted_damaged_point_may_have_dropped_objects_of_the_one_before(here):
    first = await here.append()
    here.bucket.objects[first._replace(number=2).name(OWN)] = b"damaged"
    assert await here.elect() == {}


async def test_a_restore_point_that_the_store_lacks_is_no_longer_kept(here):
    first, second = await here.append(), await here.append()
    del here.bucket.objects[first.name(OWN)]
    await here.elect()
    assert here.chain.newest.kept == [second]


async def test_dropping_all_restore_points_keeps_their_numbers_used(here):
    await here.append()
    await here.chain.drop_all()
    assert here.image.backup.saved == Saved(number=1)
    await here.append()
    assert await here.numbers() == [2]


@pytest.mark.parametrize(("is_restored", "numbers"), [(True, [1, 3]), (False, [3])])
async def test_the_retention_spares_the_restore_point_that_a_restore_reads(here, is_restored, numbers):
    first = await here.append()
    here.apply(SetRestore(restore=replace(set_restore().restore, point=first.name(OWN) if is_restored else "other")))
    await here.append()
    await here.append(after_s=101)
    assert await here.numbers() == numbers


async def test_a_new_controller_counts_the_ages_that_earlier_rounds_confirm(here):
    for _ in range(3):
        await here.append()
    await here.elect()
    await here.append(after_s=90)
    assert await here.numbers() == [2, 3, 4]


async def test_a_ledger_is_written_once_the_differences_add_up_and_outlives_its_controller(here, monkeypatch):
    monkeypatch.setattr(point_chain, "LEDGER_MIN_BYTES", 1_000)
    monkeypatch.setattr(point_chain, "PART_BYTES", 400)

    async def generations(end):
        await here.append(end)
        stored = await here.stored()
        assert stored.trails == {here.orders: trail(0, end)}
        return [generation for generation, _ in stored.ledger.parts]

    # Ten extents take 520 bytes.
    assert [await generations(100) for _ in range(3)] == [[], [], [3, 3]]
    assert [await generations(310) for _ in range(4)] == [[3, 3], [3, 3], [6] * 4, [6] * 4]
    await here.elect()
    assert await generations(310) == [6] * 4
    here.chain.drop_ledger()
    assert await generations(310) == []
