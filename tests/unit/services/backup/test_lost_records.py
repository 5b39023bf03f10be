"""A restore leaves out only what the backup has lost, and the metadata names each gap."""

from __future__ import annotations

import pytest

from raftkafka.model.ids import TopicIdPartition
from raftkafka.ports.object_store import StoreError
from raftkafka.services.backup.controller import restore_gaps
from raftkafka.services.backup.controller.restore_gaps import Gap, gap_at, is_recorded, record, widened
from raftkafka.services.backup.reader import piece_of
from tests.unit.metadata.restoring import new_cluster
from tests.unit.services.backup.saved_logs import PREFIX, SAVED, Saved, batch


async def test_a_gap_reaches_from_the_offset_to_the_next_sound_object_or_the_end():
    for lost, offset, end, expected in [
        ((1,), 0, 30, None),
        ((1,), 10, 30, (10, 20)),
        ((1,), 15, 30, (15, 20)),
        ((0, 1), 0, 30, (0, 20)),
        ((0, 2), 0, 30, (0, 10)),
        ((2,), 20, 25, (20, 25)),
        ((2,), 25, 25, None),
    ]:
        here = Saved()
        log = here.log()._replace(end=end)
        here.remove(log, *lost)
        gap = await gap_at(here.reader, PREFIX, SAVED, log, offset)
        assert (gap and (gap.start, gap.end)) == expected, (lost, offset, end)
        assert gap is None or here.name_of(log, lost[0]) in gap.cause


async def test_a_lost_listing_takes_only_the_records_that_it_has_listed():
    for lost, offset, expected in [
        ([(2, ".index")], 0, None),
        ([(2, ".index")], 2, (2, 4)),
        ([(1, ".0"), (2, ".index")], 0, (0, 4)),
        ([(3, ".manifest")], 1, (1, 6)),
    ]:
        here = Saved()
        log = await here.remote_log()
        for each in lost:
            here.remove_remote(*each)
        gap = await gap_at(here.reader, PREFIX, SAVED, log, offset)
        assert (gap and (gap.start, gap.end)) == expected, (lost, offset)


@pytest.mark.parametrize(("second_start", "end"), [(5, 5), (0, 10), (15, 10)])
async def test_records_that_a_repair_has_uploaded_again_are_not_lost(second_start, end):
    async def pieces(*arguments):
        if arguments[-1] < end:
            yield piece_of(PREFIX, log.extent(0))
        yield piece_of(PREFIX, log.extent(1)._replace(start=second_start))

    here = Saved()
    log = here.log(count=2)
    here.remove(log, 0)
    here.reader.pieces = pieces
    assert (await gap_at(here.reader, PREFIX, SAVED, log, 0)).end == end


async def test_a_store_that_does_not_answer_has_lost_nothing():
    here = Saved()
    here.bucket.fails = lambda *_: True
    with pytest.raises(StoreError, match="no answer"):
        await gap_at(here.reader, PREFIX, SAVED, here.log(), 0)


async def test_a_gap_that_is_too_short_grows_by_one_batch_or_by_what_is_lost_after_it():
    for second, lost, gap_end, log_end, expected in [
        (batch(10) + batch(15), (), 10, 30, 15),
        (batch(10) + batch(15), (), 15, 30, 20),
        (batch(10) + batch(15), (), 10, 12, 12),
        (batch(10) + batch(15), (1,), 10, 30, 20),
        (batch(10), (), 15, 30, 20),
    ]:
        here = Saved()
        log = here.log(batch(0), second, batch(20))._replace(end=log_end)
        here.remove(log, 0, *lost)
        gap = await widened(here.reader, PREFIX, SAVED, log, Gap(3, gap_end, "cause"))
        assert gap == Gap(3, expected, "cause"), (lost, gap_end, log_end)


async def test_a_gap_that_no_batch_follows_grows_to_the_end():
    here = Saved()
    assert await widened(here.reader, PREFIX, SAVED, here.log(batch(0), b""), Gap(0, 10, "")) == Gap(0, 20, "")


def test_a_topic_names_the_widest_of_its_gaps_with_one_start_and_keeps_the_others():
    cluster = new_cluster("t")
    first, second = [TopicIdPartition(cluster.image.topic_ids["t"], index) for index in (0, 1)]
    for gaps in ({first: Gap(5, 8, ""), second: Gap(0, 1, "")}, {first: Gap(5, 10, "")}, {first: Gap(5, 7, "")}):
        cluster.apply(*record(cluster.image, gaps))
    assert cluster.image.topic_by_name("t").mirror.reason == "t-0 offsets 5 to 9, t-1 offsets 0 to 0"
    asked = [(first, 5, 10), (first, 5, 9), (second, 0, 1), (first, 5, 11), (first, 0, 1), (second, 5, 10)]
    answers = [is_recorded(cluster.image, key, Gap(start, end, "")) for key, start, end in asked]
    assert answers == [True] * 3 + [False] * 3


def test_a_topic_that_is_open_or_deleted_gets_no_gap():
    cluster = new_cluster()
    for topic_id in (cluster.create("open", (1,)), b"d" * 16):
        key, gap = TopicIdPartition(topic_id, 0), Gap(0, 1, "")
        assert (record(cluster.image, {key: gap}), is_recorded(cluster.image, key, gap)) == ([], False)


def test_a_full_list_stands_for_all_further_gaps(monkeypatch):
    monkeypatch.setattr(restore_gaps, "LIST_CHARS_MAX", len("t-0 offsets 1 to 1, t-0 offsets 3 to 3"))
    cluster = new_cluster("t")
    key = TopicIdPartition(cluster.image.topic_ids["t"], 0)
    is_covered = []
    for start in (1, 3, 5, 1):
        cluster.apply(*record(cluster.image, {key: Gap(start, start + 1, "")}))
        is_covered.append(is_recorded(cluster.image, key, Gap(7, 8, "")))
    assert is_covered == [False, False, True, True]
