"""When a follower joins or leaves the ISR (I4), and when the ISR lets the leader accept writes."""

import pytest

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.storage.replica.append_rules import check_writer
from tests.unit.storage.replica.leading import LAG_S, everybody, fetch, ids, lead, local


def proposed(leader, now=100.0):
    return ids(leader.isr_proposal(now, everybody))


def test_a_follower_joins_with_the_watermark_and_the_start_of_the_epoch_synced():
    for watermark, start, synced, joins in [(8, 5, 7, False), (8, 5, 8, True), (5, 8, 7, False), (5, 8, 8, True)]:
        leader = lead(isr=(1, 2), end=10, high_watermark=watermark, start=start)
        fetch(leader, 3, 10, counted=synced)
        assert proposed(leader) == ([1, 2, 3] if joins else None), (watermark, start, synced)


def test_a_follower_joins_only_if_it_has_caught_up_within_the_lag_time():
    leader = lead(isr=(1,), end=10, high_watermark=10)
    fetch(leader, 2, 10)
    assert [proposed(leader, 100 + LAG_S), proposed(leader, 100.5 + LAG_S)] == [[1, 2], None]


def test_a_new_leader_does_not_presume_that_a_replica_outside_the_isr_has_caught_up():
    leader = lead(isr=(1, 2), end=10, high_watermark=5, start=5)
    fetch(leader, 3, 9)
    assert proposed(leader) is None


def test_one_proposal_may_replace_a_member():
    leader = lead(isr=(1, 2), end=10)
    fetch(leader, 3, 10, now=200.0)
    assert proposed(leader, 200.0) == [1, 3]


def test_a_follower_that_the_controller_removed_must_fetch_again_to_return():
    leader = lead(isr=(1, 2), end=10)
    fetch(leader, 2, 10)
    leader.on_isr_committed((1,), 8)
    assert proposed(leader) is None
    fetch(leader, 2, 10)
    assert proposed(leader) == [1, 2]


@pytest.mark.parametrize(("broker_epoch", "proposal"), [(10, [1, 2, 3]), (11, None)])
def test_reaching_the_end_of_the_previous_fetch_counts_unless_the_follower_has_restarted(broker_epoch, proposal):
    leader = lead(isr=(1, 2), end=10, start=0)
    fetch(leader, 3, 5)
    local(leader, 20)
    fetch(leader, 3, 10, epoch=broker_epoch)
    assert proposed(leader) == proposal


def test_a_member_that_is_behind_at_its_first_fetch_keeps_its_lag_time():
    leader = lead(isr=(1, 2), end=10)
    fetch(leader, 2, 5)
    assert [proposed(leader, 100 + LAG_S), proposed(leader, 100.5 + LAG_S)] == [None, [1]]


def test_a_session_repeats_only_a_fetch_that_a_replica_has_made():
    leader = lead(isr=(1, 2), end=10, start=0)
    for node in (3, 9):
        leader.on_same_fetch(node, broker_epoch=11, now=100.0)
    fetch(leader, 3, 10, epoch=10)
    assert proposed(leader) == [1, 2, 3]


def test_the_watermark_waits_for_the_slowest_member_whichever_it_is():
    for second, third in (3, 7), (7, 3):
        leader = lead(end=10)
        fetch(leader, 2, second)
        fetch(leader, 3, third)
        assert leader.high_watermark == 3


def test_a_partition_is_settled_once_all_is_committed_and_every_member_has_it():
    for fields, offsets, is_settled in [
        ({"high_watermark": 10}, (10, 10), True),
        ({"high_watermark": 10}, (10, 9), False),
        ({"high_watermark": 10, "isr": (1, 2)}, (10, 9), True),
        ({"high_watermark": 10, "isr": (1, 2), "min_insync": 3}, (10, 10), False),
        ({"counted": 9}, (10, 10), False),
    ]:
        leader = lead(end=10, **fields)
        for node, offset in enumerate(offsets, 2):
            fetch(leader, node, offset)
        assert leader.is_settled() is is_settled, (fields, offsets)


def test_a_write_may_wait_for_the_confirmation_of_an_isr_that_is_just_large_enough():
    leader = lead(isr=(1, 2), elr=(3,), min_insync=2)
    state = leader._state
    state.leader, state.offline, state.read_only = leader, None, None
    assert proposed(leader) == [1, 2]
    check_writer(state, -1, True, True)
    leader.on_elr_kept()
    with pytest.raises(ApiError) as raised:
        check_writer(state, -1, True, True)
    assert raised.value.code is ErrorCode.NOT_ENOUGH_REPLICAS
