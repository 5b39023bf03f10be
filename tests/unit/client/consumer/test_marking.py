"""Which records of a `read_uncommitted` consumer are marked as open or aborted, and what that costs the leader."""

from __future__ import annotations

import asyncio
from contextlib import asynccontextmanager

import pytest

from raftkafka.client import ApiError, ErrorCode, TopicPartition
from raftkafka.client.consumer import marking
from raftkafka.client.consumer.marking import MarkingConsumer
from raftkafka.model.api.fetch import Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.api.producers import (
    ActiveProducer,
    DescribeProducers,
    DescribeProducersResponse,
    PartitionProducers,
)
from raftkafka.record.build import encode_records, encode_values
from raftkafka.record.header import CONTROL, HEADER_BYTES, TRANSACTIONAL, set_attributes, stamp
from raftkafka.record.markers import Marker, encode_marker
from tests.unit.client.virtual_time import in_virtual_time

T0 = TopicPartition("t", 0)


def batch_of(offset, step):
    """`1` is a record of producer 1, `+1` its commit, `-1` its abort, `?1` another control batch, and `.` a plain record."""
    ids = {"producer_id": int(step[-1]), "producer_epoch": 0} if step != "." else {}
    if step[0] in "+-":
        batch = encode_marker(Marker(step[0] == "+", 0), **ids, timestamp_ms=1)
    elif step[0] == "?":
        batch = encode_records([(b"\0\0\0\7", bytes(6), 1, ())], **ids)
        set_attributes(batch, 0, TRANSACTIONAL | CONTROL)
    elif step == ".":
        batch = encode_values([b"v"], timestamp_ms=1)
    else:
        batch = encode_records([(bytes(4), bytes(6), 1, ())], **ids, base_sequence=0)  # it looks like an abort
        set_attributes(batch, 0, TRANSACTIONAL)
    stamp(batch, 0, offset, 1)
    return bytes(batch)


class Leader:
    """A response has `most` batches. `sought` has the offset of each fetch for marks, and whether it was `read_committed`."""

    def __init__(self, steps, most):
        self.steps, self.most, self.sought, self.described = steps.split(), most, [], 0
        self.unreplicated, self.removed, self.code, self.throttles = 0, set(), ErrorCode.NONE, 0

    def outcome(self, offset, steps=None):
        step = self.steps[offset]
        ends = [each[0] for each in (steps or self.steps)[offset:] if each in (f"+{step}", f"-{step}")]
        return None if not step.isdigit() else {"+": None, "-": "aborted"}[ends[0]] if ends else "open"

    def expected(self):
        return {at: mark for at in range(len(self.steps)) if (mark := self.outcome(at))}

    def answer(self, node, request):
        if isinstance(request, DescribeProducers):
            self.described += 1
            firsts = {step: at for at, step in reversed(list(enumerate(self.steps))) if self.outcome(at) == "open"}
            active = [
                ActiveProducer(producer_id=each, producer_epoch=0, current_txn_start_offset=firsts.get(str(each), -1))
                for each in (1, 2, 3)
            ]
            row = PartitionProducers(topic_id=request.partitions[0].topic_id, partition=0, active_producers=active)
            return DescribeProducersResponse(partitions=(row,))
        return self._fetch(request) if isinstance(request, Fetch) else NotImplemented

    def _fetch(self, request):
        (asked,), is_committed = request.partitions, request.isolation_level == 1
        end = len(self.steps) - self.unreplicated
        stable = min([at for at in range(end) if self.outcome(at, self.steps[:end]) == "open"], default=end)
        offsets = [at for at in range(asked.fetch_offset, stable if is_committed else end) if at not in self.removed]
        code = ErrorCode.NONE
        if not request.max_wait_ms:
            self.sought.append((asked.fetch_offset, is_committed))
            code, offsets = self.code, [] if self.throttles > 0 else offsets
            self.throttles -= 1
        elif not offsets:
            return None
        records = b"".join([self._batch(at, is_committed) for at in offsets[: self.most]])
        ends = {"high_watermark": end, "last_stable_offset": stable}
        row = FetchPartitionResponse(topic_id=asked.topic_id, partition=0, error_code=code, records=records, **ends)
        return FetchResponse(partitions=(row,))

    def _batch(self, offset, is_committed):
        batch = batch_of(offset, self.steps[offset])
        if is_committed and self.outcome(offset) == "aborted":
            return batch[:8] + (HEADER_BYTES - 12).to_bytes(4, "big") + batch[12 : HEADER_BYTES - 4] + bytes(4)
        return batch


@asynccontextmanager
async def reading(cluster, steps, *, most=100, start=0):
    leader = Leader(steps, most)
    cluster.add_topic("t", 1)
    cluster.script = leader.answer
    async with MarkingConsumer("b1:9092", connect=cluster.connect, default_api_timeout_ms=1_000) as consumer:
        consumer.assign([T0])
        consumer.seek(T0, start)
        yield consumer, leader


def writers_of(leader, *offsets):
    return {at: int(step) for at, step in enumerate(leader.steps) if step.isdigit() and at in (offsets or [at])}


@pytest.mark.parametrize("steps", [". .", "1 2 . ?1 -1 1 +2 2 +1 -2"])
@in_virtual_time
async def test_records_whose_outcome_is_among_the_fetched_batches_cause_no_request(cluster, steps):
    async with reading(cluster, steps) as (consumer, leader):
        offsets = [each.offset for each in (await consumer.poll(1_000))[T0]]
        writers = consumer.writers(T0, offsets)
        assert (writers, await consumer.marks(T0, writers)) == (writers_of(leader), leader.expected())
        assert (leader.sought, leader.described) == ([], 0)


@pytest.mark.parametrize("most", [1, 2, 100])
@in_virtual_time
async def test_the_marks_do_not_depend_on_how_the_batches_are_fetched(cluster, most):
    for steps in ("1 2 -1 1 . +2 +1", "3 1 2 -1 1 +2 2 +1 3 -2 1", "1 -1 1 +1 1 2 -2"):
        async with reading(cluster, steps, most=most) as (consumer, leader):
            assert await consumer.marks(T0, writers_of(leader)) == leader.expected(), steps
            assert leader.described == ("open" in leader.expected().values())


@in_virtual_time
async def test_the_writers_are_found_in_all_buffered_responses_also_when_iterating(cluster):
    async with reading(cluster, "1 . 2 3 -2", most=1) as (consumer, leader):
        await consumer.poll(1_000, 1)
        await asyncio.sleep(0.1)
        offsets = [each.offset for each in (await consumer.poll(1_000))[T0]]
        assert len(offsets) > 1
        assert consumer.writers(T0, offsets) == writers_of(leader, *offsets)
        consumer.seek(T0, 0)
        assert consumer.writers(T0, [(await anext(consumer)).offset]) == {0: 1}


@in_virtual_time
async def test_a_fetched_marker_says_nothing_about_records_before_the_fetched_batches(cluster):
    async with reading(cluster, "1 +1 1 -1", start=2) as (consumer, leader):
        await consumer.poll(1_000)
        assert await consumer.marks(T0, writers_of(leader)) == {2: "aborted"}


@in_virtual_time
async def test_a_record_is_open_until_its_marker_is_replicated(cluster):
    async with reading(cluster, "1 2 +2 -1") as (consumer, leader):
        leader.unreplicated = 1
        assert await consumer.marks(T0, {0: 1, 1: 2}) == {0: "open"}


@in_virtual_time
async def test_a_record_that_the_log_has_dropped_gets_no_mark_and_other_errors_are_raised(cluster):
    async with reading(cluster, "1 2 +1 -2") as (consumer, leader):
        leader.removed = {0}
        assert await consumer.marks(T0, {0: 1, 1: 2}) == {1: "aborted"}
        leader.code = ErrorCode.OFFSET_OUT_OF_RANGE
        assert await consumer.marks(T0, {1: 2}) == {}
        leader.code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
        with pytest.raises(ApiError, match="TOPIC_AUTHORIZATION_FAILED"):
            await consumer.marks(T0, {1: 2})


@in_virtual_time
async def test_a_response_without_records_is_retried_until_the_timeout(cluster):
    time = asyncio.get_running_loop().time
    async with reading(cluster, "1 -1 3 2 -2") as (consumer, leader):
        for offset, writer, throttles in ((0, 1, 10), (3, 2, 11)):
            leader.throttles, began = throttles, time()
            assert await consumer.marks(T0, {offset: writer}) == {offset: "aborted"}
            assert time() - began == pytest.approx(1, abs=0.05)
        leader.throttles = 11
        with pytest.raises(ApiError, match="does not send offset 0"):
            await consumer.marks(T0, {0: 1})


@in_virtual_time
async def test_the_search_behind_an_open_transaction_is_bounded(cluster, monkeypatch):
    monkeypatch.setattr(marking, "SOUGHT_BYTES_MAX", 3 * len(batch_of(0, "1")))
    for steps, marks in (("3 1 1 -1", {1: "aborted"}), ("3 1 1 1 -1", {})):
        async with reading(cluster, steps, most=1) as (consumer, _):
            assert await consumer.marks(T0, {1: 1}) == marks


@in_virtual_time
async def test_a_long_transaction_is_searched_only_once(cluster):
    async with reading(cluster, "3 1 +1 1 2 1 -2 . -1 1 . +1", most=1) as (consumer, leader):
        for writers, offsets in (
            ({3: 1}, [3, 4, 5, 6, 7, 8]),
            ({5: 1}, [8]),
            ({1: 1}, [1, 2]),
            ({3: 1}, [3, 4, 5, 6, 7, 8]),
            ({4: 2}, [4, 5, 6]),
            ({1: 1, 9: 1}, [1, 2, 9, 10, 11]),
            ({3: 1}, [3, 4, 5, 6, 7, 8]),
        ):
            leader.sought.clear()
            assert await consumer.marks(T0, writers) == {at: "aborted" for at in writers if leader.outcome(at)}
            assert [offset for offset, is_committed in leader.sought if not is_committed] == offsets


@in_virtual_time
async def test_a_search_for_later_records_hides_no_earlier_marker(cluster):
    async with reading(cluster, "3 1 2 +2 2 -2 -1", most=2) as (consumer, _):
        assert await consumer.marks(T0, {1: 1, 4: 2}) == {1: "aborted", 4: "aborted"}
        assert await consumer.marks(T0, {2: 2}) == {}


@in_virtual_time
async def test_no_marker_is_sought_for_a_transaction_that_the_leader_knows_to_be_open(cluster):
    async with reading(cluster, "1 2 . 1") as (consumer, leader):
        assert await consumer.marks(T0, writers_of(leader)) == dict.fromkeys([0, 1, 3], "open")
        assert leader.sought == [(0, True)]
