"""O11: a restored partition continues above every offset that a topic of its name has had."""

from __future__ import annotations

import pytest

from raftkafka.metadata.commands import DeleteTopic
from raftkafka.metadata.decide import restoring_topics
from raftkafka.model.api.backup import BackupSource
from raftkafka.model.backup import UNUSED_OFFSETS_MIN, RestoreState
from raftkafka.services.backup.controller.next_offsets import AGE_MAX_MS, OFFSETS_PER_MS
from raftkafka.storage.backup.trail import Trail
from tests.unit.services.backup.controlled import OWN, Backup, topic
from tests.unit.services.backup.restoring import NOW_MS, Restoring, commit

FAR = 5 * UNUSED_OFFSETS_MIN


class Continuing(Restoring):
    async def end_after_restore(self, name="orders", **fields):
        """Restore `orders` as it was at NOW_MS, and return the offset of the first new record."""
        source = BackupSource(cluster=self.lost.prefix)
        restore = await self.restore(source=source, topic="orders", new_name=name, at_ms=NOW_MS, **fields)
        assert restore.state is RestoreState.DONE
        return self.image.topic_by_name(name).mirror.end_offsets[0]

    def delete(self, name):
        self.apply(DeleteTopic(topic_id=self.image.topic_ids[name]))


@pytest.fixture
async def here():
    here = Continuing()
    here.lost = Backup(here.bucket, "lost")
    here.save(commit("billing", 10))
    yield here
    await here.tasks.stop()


def ending_at(end, name="orders"):
    return {name: Trail(end, end, True)}


@pytest.mark.parametrize(("age_ms", "counted_ms"), [(0, 0), (5_000, 5_000), (-5_000, 0), (2 * AGE_MAX_MS, AGE_MAX_MS)])
async def test_the_margin_for_unsaved_records_grows_with_the_age_of_the_last_restore_point(here, age_ms, counted_ms):
    here.time_ms += age_ms
    end = await here.end_after_restore()
    assert end == 10 + UNUSED_OFFSETS_MIN + counted_ms * OFFSETS_PER_MS
    assert here.offsets() == {("billing", "orders"): end}


async def test_later_restore_points_count(here):
    here.lost.add(NOW_MS + 1, "orders", trails=ending_at(FAR))
    assert await here.end_after_restore() == FAR + UNUSED_OFFSETS_MIN


@pytest.mark.parametrize("life", [1, 2])
async def test_the_last_restore_point_of_each_deleted_topic_of_the_name_counts(here, life):
    here.lost.add(NOW_MS + 1, topic("orders", life=life), trails=ending_at(FAR))
    here.lost.add(NOW_MS + 2, topic("orders", life=3)).add(NOW_MS + 3, "bills")
    assert await here.end_after_restore() == FAR + UNUSED_OFFSETS_MIN


@pytest.mark.parametrize("prefix", [OWN, "replacement"])
async def test_the_backups_of_other_clusters_count(here, prefix):
    Backup(here.bucket, prefix).add(NOW_MS, topic("orders", life=2), trails=ending_at(FAR))
    assert await here.end_after_restore() == FAR + UNUSED_OFFSETS_MIN


async def test_other_names_and_damaged_restore_points_do_not_count(here):
    here.lost.add(NOW_MS + 1, "orders", trails=ending_at(FAR)).add(NOW_MS + 2, "bills", trails=ending_at(FAR, "bills"))
    here.lost.damage(2)
    assert await here.end_after_restore() == 10 + UNUSED_OFFSETS_MIN


async def test_no_offset_is_chosen_while_the_store_does_not_answer(here):
    here.lost.add(NOW_MS + 1, "orders", trails=ending_at(FAR))
    await here.begin(topic="orders", at_ms=NOW_MS)
    here.bucket.fails = lambda _, name: name == here.lost.newest.id.name("lost")
    assert (await here.work()).state is RestoreState.RUNNING
    assert restoring_topics.next_offsets_of(here.image.topic_by_name("orders")) == ()


async def test_a_second_restore_passes_the_offsets_of_the_first_although_no_backup_has_them(here):
    first = await here.end_after_restore()
    here.delete("orders")
    here.time_ms += 1_000
    assert await here.end_after_restore(restore_id="second") == first + 10_000


async def test_a_later_controller_keeps_the_offsets_that_groups_may_have_fetched(here):
    fill, here.answers["FillLogs"] = here.answers["FillLogs"], lambda *_: None
    await here.restore(topic="orders")
    fetched = here.offsets()
    here.time_ms += 60_000
    here.answers["FillLogs"] = fill
    assert (await here.work()).state is RestoreState.DONE
    assert (
        fetched == here.offsets() == {("billing", "orders"): here.image.topic_by_name("orders").mirror.end_offsets[0]}
    )


# Under another name


async def test_a_name_that_the_cluster_has_never_had_leaves_no_offset_unused(here):
    Backup(here.bucket, OWN).add(NOW_MS, "bills")
    assert await here.end_after_restore("copy") == 10


async def test_a_cluster_without_a_backup_cannot_know_which_names_it_has_had(here):
    assert await here.end_after_restore("copy") == 10 + UNUSED_OFFSETS_MIN


async def test_the_name_of_a_deleted_topic_continues_above_that_one(here):
    Backup(here.bucket, OWN).add(NOW_MS, "copy", trails=ending_at(FAR, "copy")).add(NOW_MS + 1, "bills")
    assert await here.end_after_restore("copy") == FAR + UNUSED_OFFSETS_MIN


async def test_the_name_of_the_last_restore_is_not_new_although_no_restore_point_has_it(here):
    Backup(here.bucket, OWN).add(NOW_MS, "bills")
    await here.end_after_restore("copy")
    here.delete("copy")
    assert await here.end_after_restore("copy", restore_id="second") == 10 + UNUSED_OFFSETS_MIN
