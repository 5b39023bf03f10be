"""The form of acknowledgements, and which records they concern."""

import pytest

from raftkafka.coordinators.rules.shares.acknowledgements import (
    check_form,
    ending_runs,
    only_start,
    runs,
    without_redelivered,
    without_repeats,
)
from raftkafka.model.api.share_fetch import TYPES_MAX, AcknowledgementBatch
from raftkafka.model.errors import ApiError, ErrorCode
from tests.unit.coordinators.rules.shares.delivery_queue import ACCEPT, REJECT, RELEASE, RENEW, RETURN, START, Queue


def batch(first, last, *kinds):
    return AcknowledgementBatch(first_offset=first, last_offset=last, acknowledge_types=bytes(kinds))


def test_a_malformed_acknowledgement_is_an_invalid_request_that_says_why():
    check_form([batch(1, TYPES_MAX, *[ACCEPT] * TYPES_MAX)], may_renew=False)
    for malformed, reason in [
        (batch(0, TYPES_MAX, *[ACCEPT] * (TYPES_MAX + 1)), "at most"),
        (batch(0, 0, RENEW), "must say so"),
        (batch(0, 0, START), "no acknowledge type 5"),
        (batch(0, 0, RETURN), "no acknowledge type 6"),
    ]:
        with pytest.raises(ApiError, match=reason) as raised:
            check_form([malformed], may_renew=False)
        assert raised.value.code is ErrorCode.INVALID_REQUEST


def test_one_other_type_among_starts_must_be_stored():
    assert only_start([batch(0, 0, START), batch(1, 2, START, START)])
    assert not only_start([batch(0, 0, START), batch(1, 2, START, ACCEPT)])


def test_offsets_below_the_start_are_ignored():
    assert runs(batch(3, 9, REJECT), 5) == [(5, 9, REJECT)]
    assert runs(batch(3, 6, ACCEPT, REJECT, REJECT, RELEASE), 5) == [(5, 5, REJECT), (6, 6, RELEASE)]
    queue = Queue()
    queue.fetch("m", 5, finishes_batches=False)
    queue.ack("m", (0, 2, ACCEPT))
    assert queue.ack("m", (0, 1, ACCEPT), (1, 3, ACCEPT)) is ErrorCode.NONE
    assert queue.deliveries.start_offset == 4


def test_an_undelivered_offset_is_an_invalid_request_only_while_records_are_in_flight():
    queue = Queue()
    assert queue.ack("m", (0, 0, ACCEPT)) is ErrorCode.INVALID_RECORD_STATE
    queue.fetch("m", 1)
    assert queue.ack("m", (1, 1, ACCEPT)) is ErrorCode.INVALID_REQUEST


def test_a_group_without_renewals_refuses_only_requests_that_have_one():
    queue = Queue(renew_acknowledge_enable=False)
    queue.fetch("m", 2)
    assert queue.ack("m", (0, 1, ACCEPT, RENEW)) is ErrorCode.INVALID_RECORD_STATE
    assert queue.ack("m", (0, 0, RENEW), (0, 0, ACCEPT)) is ErrorCode.INVALID_RECORD_STATE
    assert queue.ack("m", (0, 1, ACCEPT)) is ErrorCode.NONE


def test_two_ranges_may_share_an_offset_only_if_the_first_renews_it():
    queue = Queue()
    queue.fetch("m", 3)
    for kind in (ACCEPT, RENEW):
        assert queue.ack("m", (0, 1, ACCEPT), (1, 2, kind)) is ErrorCode.INVALID_RECORD_STATE
    assert queue.ack("m", (0, 0, RENEW), (0, 0, RENEW)) is ErrorCode.NONE
    queue.wait(20)
    assert queue.ack("m", (0, 1, RENEW), (1, 2, ACCEPT)) is ErrorCode.NONE
    queue.wait(20)
    assert [(each.first, each.last, each.holder) for each in queue.deliveries.spans] == [(0, 0, "m")]


def test_only_accepted_released_and_rejected_records_count_as_work():
    for kind in range(7):
        queue = Queue()
        queue.fetch("m", 3)
        finished = queue.deliveries.acknowledge("m", [batch(0, 2, kind)], queue.settings, queue.now)
        assert finished == (3 if kind in (ACCEPT, RELEASE, REJECT) else 0), kind


def test_a_repetition_loses_only_the_offsets_that_had_the_same_type():
    applied = ending_runs([batch(0, 1, ACCEPT), batch(2, 7, ACCEPT, ACCEPT, RENEW, RELEASE, ACCEPT, START)], 3)
    assert applied == [(3, 3, ACCEPT), (5, 5, RELEASE), (6, 6, ACCEPT)]
    left = without_repeats([batch(0, 0, REJECT), batch(2, 7, ACCEPT), batch(8, 9, ACCEPT, REJECT)], applied)
    ranges = [(0, 0, REJECT), (2, 2, ACCEPT), (4, 5, ACCEPT), (7, 7, ACCEPT), (8, 9, ACCEPT, REJECT)]
    assert left == [batch(*each) for each in ranges]
    assert without_repeats([batch(5, 6, RELEASE, ACCEPT)], applied) == []


def test_the_release_of_a_record_that_was_delivered_again_is_no_repetition():
    done = [(0, 0, ACCEPT), (1, 6, RELEASE)]
    assert without_redelivered(done, [(5, 9), (2, 3)]) == [(0, 0, ACCEPT), (1, 1, RELEASE), (4, 4, RELEASE)]
