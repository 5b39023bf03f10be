"""A follower keeps its log only if the leader or the head can vouch for it."""

from raftkafka.broker.partitions.head_rules import continue_head, may_follow
from raftkafka.model.tiers import Head
from tests.unit.storage.cleanup.scripted import LOGS, scripted


async def test_uncommitted_records_just_below_the_leaders_start_need_the_head():
    log = (await scripted("a b c")).log
    for watermark, leader_start, head_end, last_epoch, may in (
        (2, 3, 3, 0, True),
        (2, 3, 3, 1, False),
        (2, 3, 2, 0, False),
        (2, 3, 4, 0, False),
        (3, 3, 3, 1, True),
        (1, 2, 3, 1, True),
    ):
        log.appender.high_watermark = watermark
        head = Head(manifest="m", end=head_end, last_epoch=last_epoch)
        assert may_follow(log, head, leader_start) is may, (watermark, leader_start, head)


async def test_a_log_without_its_producers_starts_again_if_the_object_store_has_them():
    log = (await scripted(is_tiered=True)).log
    log.truncation.truncate_fully_and_start_at(3)
    for start, end, may in ((2, 3, False), (2, 4, False), (3, 4, True), (0, 2, True)):
        assert may_follow(log, Head(manifest="m", start=start, end=end), 0) is may, (start, end)


async def test_a_new_leader_keeps_a_log_that_does_not_contradict_its_head():
    """The log ends at the offset 4, and its batches have the epoch 0."""
    for start, head, offsets in (
        (0, Head(end=2), (0, 4)),
        (0, Head(end=2, last_epoch=0), (0, 4)),
        (2, Head(end=2, last_epoch=0), (2, 4)),
        (2, Head(end=2, last_epoch=1), (2, 2)),
        (3, Head(end=2, last_epoch=1), (3, 4)),
    ):
        log = (await scripted("a b c d")).log
        log.cleanup.advance_log_start(start)
        continue_head(log, head)
        assert (log.log_start_offset, log.log_end_offset) == offsets, (start, head)


async def test_an_empty_log_at_the_end_of_its_head_keeps_its_producers():
    log = (await scripted("a@7 b@7")).log
    log.cleanup.advance_log_start(2)
    continue_head(log, Head(end=2, last_epoch=1))
    assert list(log.producers.entries) == [7]


async def test_the_operator_is_told_which_records_a_leader_has_given_up(caplog):
    for start, told in ((0, ["from offset 0 to 1"]), (1, ["from offset 1 to 1"]), (2, [])):
        caplog.clear()
        continue_head((await scripted("a b")).log, Head(start=start, end=7))
        first, *kept = caplog.messages
        assert "at offset 7" in first
        assert [line.partition("records ")[2].partition(" stay")[0] for line in kept] == told


async def test_the_first_leader_epoch_can_diverge_like_any_other():
    log = (await scripted()).log
    for _ in range(3):
        LOGS.append(log, b"v", epoch=1)
    continue_head(log, Head(end=2, last_epoch=0))
    assert (log.log_start_offset, log.log_end_offset) == (2, 2)
