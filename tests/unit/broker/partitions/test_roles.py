"""What a replica takes into a new role, what it leaves behind, and which waiters hear of the change."""

import pytest

from raftkafka.metadata.links import Mirror
from raftkafka.model.api.links import MirrorState
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.errors import CorruptionError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, NO_NODE
from raftkafka.model.tiers import Head
from raftkafka.model.topics import SCHEMAS_TOPIC
from raftkafka.settings.values import FlushPolicy
from tests.unit.broker.partitions.lone_replica import refusal, replica, state

NOT_LEADER = ErrorCode.NOT_LEADER_OR_FOLLOWER
PROMOTED = Mirror(link="l", state=MirrorState.PROMOTED, end_offsets=(1,), foreign_ids_below=8)


def role(partition):
    return partition.is_leader, partition.leader_id, partition.leader_epoch, partition.state


async def test_a_replica_shows_the_role_that_it_was_given_last():
    one = await replica()
    assert role(one.partition) == (False, NO_NODE, NO_EPOCH, None)
    for given in (state(), state(isr=(1, 2), partition_epoch=1), state(leader=3, leader_epoch=4)):
        if given.leader == 1:
            one.partition.lead(given, min_insync_replicas=1)
        else:
            one.partition.follow(given)
        assert role(one.partition) == (given.leader == 1, given.leader, given.leader_epoch, given)
    one.partition.leave()
    assert role(one.partition) == (False, NO_NODE, NO_EPOCH, None)


async def test_a_follower_can_lead_in_the_epoch_that_it_knows():
    one = await replica("a")
    one.follow(leader=NO_NODE, leader_epoch=2)
    one.lead(leader_epoch=2)
    assert one.partition.leader.epoch_start_offset == 1
    assert one.log.epochs.latest == 2, "followers can ask where the epoch before ends, before any append"


async def test_a_log_whose_last_batch_is_from_a_future_epoch_cannot_lead():
    one = await replica("a")
    one.lead(leader_epoch=5)
    one.append()
    one.follow(leader_epoch=3)
    with pytest.raises(CorruptionError, match="epoch 5"):
        one.lead(leader_epoch=4)
    assert not one.partition.is_leader
    one.lead(leader_epoch=5)
    assert one.partition.is_leader


async def test_a_new_leader_asks_for_a_sync_only_if_its_watermark_waits_for_one():
    for policy, is_synced, told, watermark in (
        (FlushPolicy.GROUP, False, ["sync"], 0),
        (FlushPolicy.GROUP, True, [], 2),
        (FlushPolicy.OS, False, [], 2),
    ):
        one = await replica("a b", policy=policy)
        if is_synced:
            await one.files.sync()
        one.lead((1,))
        assert (one.told, one.partition.high_watermark) == (told, watermark), (policy, is_synced)


async def test_a_leader_reviews_its_isr_if_it_has_changed_or_eligible_replicas_hold_up_commits():
    one = await replica()
    one.lead()
    assert one.told == []
    one.lead(isr=(1, 2), partition_epoch=1)
    assert one.told == ["isr"]
    one.lead(isr=(1, 2), elr=(3,), leader_epoch=1, partition_epoch=2)
    assert one.told == ["isr", "isr"]


async def test_a_lower_minimum_commits_what_waited_for_a_larger_isr():
    one = await replica()
    one.lead(isr=(1,), least=2)
    codes = one.await_commit(one.append().last_offset)
    one.partition.set_min_insync_replicas(2)
    assert codes == []
    one.partition.set_min_insync_replicas(1)
    assert codes == [ErrorCode.NONE]


async def test_the_surplus_replica_of_a_move_does_not_raise_the_minimum():
    one = await replica()
    moving = {"isr": (1,), "adding": (2,), "removing": (1,), "least": 2}
    one.lead((1, 2), **moving)
    one.append(needs_isr=True)
    one.lead((1, 2), isr=(1,), least=2, partition_epoch=1)
    assert refusal(one.append, needs_isr=True) is ErrorCode.NOT_ENOUGH_REPLICAS
    one.lead((1, 2), **moving, partition_epoch=2)
    one.append(needs_isr=True)
    assert one.partition.high_watermark == 2


async def test_a_partition_that_gains_replicas_takes_writes_during_the_copy():
    one = await replica()
    one.lead((1, 2, 3), isr=(1,), adding=(2, 3), least=2)
    one.append(needs_isr=True)
    assert one.partition.high_watermark == 1
    one.lead((1, 2, 3), isr=(1,), least=2, partition_epoch=1)
    assert refusal(one.append, needs_isr=True) is ErrorCode.NOT_ENOUGH_REPLICAS


async def test_every_end_of_a_leadership_answers_the_waiters_and_empties_the_backlog():
    deleted = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    for end, code in (
        (lambda one: one.follow(leader_epoch=1), NOT_LEADER),
        (lambda one: one.follow(leader=NO_NODE), NOT_LEADER),
        (lambda one: one.partition.close(), NOT_LEADER),
        (lambda one: one.partition.leave(), NOT_LEADER),
        (lambda one: one.partition.leave(deleted), deleted),
    ):
        one = await replica()
        one.lead()
        codes = one.await_commit(one.append().last_offset)
        watchers = [one.watch(), one.watch(follower=True)]
        end(one)
        assert (codes, watchers, one.backlog.appends, one.backlog.size_bytes) == ([code], [[True], [True]], 0, 0)
        assert refusal(one.append) is NOT_LEADER


async def test_the_consumers_of_a_follower_are_woken_only_by_a_new_epoch():
    one = await replica()
    one.follow()
    heard = one.watch()
    one.follow(isr=(1, 2), partition_epoch=1)
    assert heard == []
    one.follow(leader=3, leader_epoch=1)
    assert heard == [True]


async def test_the_log_starts_of_followers_count_for_one_leader_epoch():
    one = await replica("a b", start=1)
    one.lead((1, 2))
    one.fetched(2, 2, log_start_offset=1)
    one.lead((1, 2), partition_epoch=1)
    assert one.partition.low_watermark(lambda _: True) == 1
    one.lead((1, 2), leader_epoch=1)
    assert one.partition.low_watermark(lambda _: True) == -1


async def test_the_backlog_has_the_appends_that_wait_for_followers():
    one = await replica()
    rows = ((1,), 0, 0), ((1, 2), 0, 1), ((1, 2), 0, 2), ((1, 2), 1, 1), ((1,), 1, 0)
    for change, (replicas, epoch, appends) in enumerate(rows):
        one.lead(replicas, leader_epoch=epoch, partition_epoch=change)
        before = one.backlog.appended
        size = one.append().bytes
        assert (one.backlog.appends, one.backlog.size_bytes) == (appends, appends * size), (replicas, epoch)
        assert one.backlog.appended - before == len(replicas) - 1
    one.lead((1, 2), leader_epoch=2)
    end = one.append().last_offset + 1
    one.fetched(2, end)
    assert one.backlog.appends == 0


async def test_a_mirror_has_no_part_in_the_backlog_until_it_is_promoted():
    for replicas in ((1,), (1, 2)):
        one = await replica()
        one.lead(replicas)
        one.append()
        mirror = Mirror(link="l")
        one.partition.set_mirror(mirror)
        one.partition.append_copied(one.copy(), mirror=mirror, now_ms=0)
        assert one.backlog.appends == 0
        one.partition.set_mirror(PROMOTED)
        one.append()
        one.partition.set_mirror(None)
        assert (one.backlog.appends, one.backlog.appended) == (len(replicas) - 1, 2 * (len(replicas) - 1))


async def test_only_a_follower_that_belongs_here_and_can_catch_up_holds_up_moves_to_its_disk():
    one = await replica()
    for change, holds_up in (
        (lambda: one.follow(), False),
        (lambda: one.follow(isr=(2,), leader_epoch=1), True),
        (lambda: one.follow(isr=(2,), leader=NO_NODE), False),
        (lambda: one.follow(isr=(2,), adding=(1,)), False),
        (lambda: one.lead(), False),
        (lambda: one.partition.close(), False),
    ):
        one.follow(isr=(2, 3))
        change()
        assert bool(one.space.catching_up) is holds_up, one.partition.state


async def test_consumers_hear_without_urgency_that_the_head_has_moved():
    one = await replica("a b c")
    one.follow()
    heard = one.watch()
    for head, count in ((Head(end=2), 1), (Head(end=2, generation=1), 1), (Head(start=1, end=2), 2)):
        one.follow(head=head)
        assert (one.partition.head, heard) == (head, [False] * count)


async def test_a_leader_deletes_what_its_head_has_lost():
    one = await replica("a b c d")
    for start, epoch in ((1, 0), (2, 0), (3, 1)):
        one.lead(head=Head(start=start, end=4), leader_epoch=epoch)
        assert (one.log.log_start_offset, one.partition.high_watermark) == (start, start)


async def test_a_new_leader_behind_its_head_goes_on_after_it():
    one = await replica("a")
    one.lead(head=Head(end=5, last_epoch=1), leader_epoch=2)
    assert (one.partition.high_watermark, one.append().first_offset) == (5, 5)


async def test_consumers_are_kept_out_while_a_restore_fills_the_topic():
    one = await replica()
    one.partition.set_mirror(Mirror(link=RESTORE_MARK))
    one.lead()
    assert not one.partition.leader.hw_serves_consumers()
    heard = one.watch()
    for mirror, serves in (
        (Mirror(link="l"), True),
        (Mirror(link=RESTORE_MARK), False),
        (PROMOTED, True),
        (None, True),
    ):
        for _ in range(2):
            one.partition.set_mirror(mirror)
        assert one.partition.leader.hw_serves_consumers() is serves, mirror
    assert heard == [False] * 4


async def test_the_registrys_topic_is_closed_to_clients_before_and_after_a_link():
    one = await replica(topic=SCHEMAS_TOPIC, has_registry=True)
    one.lead()
    for mirror in (None, Mirror(link="l"), PROMOTED, None):
        one.partition.set_mirror(mirror)
        assert refusal(one.append, is_client=True) is ErrorCode.POLICY_VIOLATION
    without_registry = await replica(topic=SCHEMAS_TOPIC)
    without_registry.lead()
    assert without_registry.append(is_client=True).records == 1


async def test_every_leader_after_a_promotion_forgets_the_producers_of_the_source():
    for mirrors, known in (
        ([Mirror(link="l"), PROMOTED], []),
        ([PROMOTED], []),
        ([PROMOTED, None], [7]),
        ([PROMOTED, Mirror(link="back")], [7]),
    ):
        one = await replica("a@7")
        one.follow()
        for mirror in mirrors:
            one.partition.set_mirror(mirror)
        one.lead(leader_epoch=1)
        assert list(one.log.producers.entries) == known, mirrors


async def test_clients_write_to_a_mirror_only_after_its_promotion():
    one = await replica()
    one.lead()
    one.partition.set_mirror(Mirror(link="l"))
    assert refusal(one.append, is_client=True) is ErrorCode.POLICY_VIOLATION
    one.partition.set_mirror(PROMOTED)
    assert one.append(is_client=True).first_offset == 0


async def test_a_wait_that_has_failed_is_not_acknowledged_by_a_later_leadership():
    one = await replica("a")
    one.lead()
    codes = one.await_commit(0)
    one.follow(leader_epoch=1)
    one.lead((1,), leader_epoch=2)
    assert (one.partition.high_watermark, codes) == (1, [NOT_LEADER])
