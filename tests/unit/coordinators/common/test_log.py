"""A coordinator appends only while it leads, confirms only what is committed, and loads only what is committed."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest
from crc32c import crc32c

from raftkafka.coordinators.common.log import SMALL_BYTES, SMALL_OVERHEAD_MAX, CoordinatorLog, feed_batches
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.build import RECORD_OVERHEAD_MAX, encode_records
from raftkafka.record.header import CONTROL, HEADER_BYTES, TRANSACTIONAL
from raftkafka.record.markers import Marker, encode_marker
from tests.unit.coordinators.common.scripted import ScriptedPartition, settled

E = ErrorCode
ROW = (b"key", b"value")


class State:
    def __init__(self):
        self.unreadable, self.seen = 0, []

    def feed(self, key, value, producer_id=-1):
        self.seen.append((key, value, producer_id))

    def end_transaction(self, producer_id, *, commits):
        self.seen.append((producer_id, commits))


def batch(key, attributes=0, **fields):
    made = encode_records([(key, b"v", 0, ())], **fields)
    made[21:23] = attributes.to_bytes(2)
    made[17:21] = crc32c(bytes(made[21:])).to_bytes(4)
    return bytes(made)


@pytest.fixture
def partition():
    return ScriptedPartition()


@pytest.fixture
async def log(partition):
    return partition.coordinator_log(tuple)


async def outcome(log, *rows, **options):
    codes = []
    log.append(rows or [ROW], codes.append, **options)
    await settled()
    (code,) = codes
    return code


async def test_a_log_is_led_only_in_its_own_epoch_and_with_the_lease(partition, log):
    assert log.is_led
    for name, value in [("leader", None), ("leader_epoch", 4), ("has_lease", False)]:
        before = getattr(partition, name)
        setattr(partition, name, value)
        assert not log.is_led, name
        setattr(partition, name, before)


async def test_outcomes_wait_until_the_last_record_is_below_the_high_watermark(partition, log):
    partition.is_held, outcomes = True, []
    log.append([ROW], lambda code: outcomes.append(("one", code)))
    log.when_committed(lambda code: outcomes.append(("first", code)))
    log.append([ROW, ROW], lambda code: outcomes.append(("two", code)))
    log.when_committed(lambda code: outcomes.append(("all", code)))
    for end, names in [(0, []), (1, ["one", "first"]), (2, []), (3, ["two", "all"])]:
        partition.commit(end)
        await settled()
        assert outcomes == [(each, E.NONE) for each in names], end
        outcomes.clear()
    log.when_committed(outcomes.append)
    await settled()
    assert outcomes == [E.NONE]


async def test_a_client_is_told_to_retry_or_to_find_the_next_coordinator(partition, log):
    retried = [
        E.UNKNOWN_TOPIC_OR_PARTITION,
        E.NOT_ENOUGH_REPLICAS,
        E.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
        E.REQUEST_TIMED_OUT,
    ]
    moved = [E.NOT_LEADER_OR_FOLLOWER, E.FENCED_LEADER_EPOCH, E.UNKNOWN_LEADER_EPOCH, E.KAFKA_STORAGE_ERROR]
    for told, refusals in [
        (E.COORDINATOR_NOT_AVAILABLE, retried),
        (E.NOT_COORDINATOR, moved),
        (E.INVALID_COMMIT_OFFSET_SIZE, [E.MESSAGE_TOO_LARGE, E.RECORD_LIST_TOO_LARGE]),
        (E.INVALID_PRODUCER_EPOCH, [E.INVALID_PRODUCER_EPOCH]),
    ]:
        for partition.refusal in refusals:
            assert await outcome(log) is told, partition.refusal


async def test_nothing_is_appended_without_the_lease(partition, log):
    partition.has_lease = False
    assert [await outcome(log), await outcome(log, checks_lease=False)] == [E.NOT_COORDINATOR] * 2
    with pytest.raises(ApiError) as refusal:
        log.append_whole(log.encoded_whole([ROW]))
    assert (refusal.value.code, partition.batches) == (E.NOT_LEADER_OR_FOLLOWER, [])


async def test_a_commit_after_the_lease_is_reported_only_to_a_caller_that_must_apply_it(partition, log):
    partition.is_held, codes = True, []
    log.append([ROW], codes.append)
    log.append([ROW], codes.append, checks_lease=False)
    partition.has_lease = False
    partition.commit()
    await settled()
    assert codes == [E.NOT_COORDINATOR, E.NONE]
    assert [log.confirmed(E.NONE), log.confirmed(E.CORRUPT_MESSAGE)] == [E.NOT_COORDINATOR, E.CORRUPT_MESSAGE]


async def test_an_abandoned_log_takes_nothing_more_and_asks_for_a_new_shard(partition):
    replaced = asyncio.Event()
    log = partition.coordinator_log(tuple, on_abandoned=replaced.set)
    assert not log.is_abandoned
    log.abandon()
    assert await outcome(log) is E.NOT_COORDINATOR
    assert (log.is_abandoned, log.is_led, replaced.is_set(), partition.batches) == (True, False, True, [])


def test_the_overhead_of_a_small_record_is_bounded_also_at_the_end_of_a_long_batch():
    filler, last = [(None, b"", 0, ())] * 10_000, (bytes(SMALL_BYTES // 2), bytes(SMALL_BYTES // 2), 0, ())
    assert len(encode_records([*filler, last])) - len(encode_records(filler)) == SMALL_BYTES + SMALL_OVERHEAD_MAX


async def test_records_fit_up_to_the_largest_batch_with_their_overhead(partition, log):
    rows = [ROW, (b"gone", None), (b"k", bytes(SMALL_BYTES))]
    overhead = 2 * SMALL_OVERHEAD_MAX + RECORD_OVERHEAD_MAX
    partition.config.message_max_bytes = HEADER_BYTES + len(b"keyvaluegonek") + SMALL_BYTES + overhead
    assert await outcome(log, *rows) is E.NONE
    partition.config.message_max_bytes -= 1
    assert await outcome(log, *rows) is E.INVALID_COMMIT_OFFSET_SIZE
    assert partition.batches == [rows]


async def test_an_append_is_limited_by_the_batch_and_by_the_segment(partition, log):
    assert log.append_max_bytes == partition.config.message_max_bytes
    partition.config.segment_bytes = 100
    assert log.append_max_bytes == 100


async def test_a_whole_batch_may_be_too_large_for_a_client_but_every_append_needs_the_replicas(world):
    world.start_brokers(1, 2)
    world.run()
    partition = await world.leading("state", 1, 2, max_message_bytes="200", min_insync_replicas="2")
    log = CoordinatorLog(
        partition=partition, epoch=partition.leader_epoch, clock=world.clock, has_lease=lambda: True, encode=tuple
    )
    rows = log.encoded_whole([(b"key", bytes(300))])
    log.append_whole(rows)
    world.set_isr(partition.topic_partition, 1)
    with pytest.raises(ApiError) as refusal:
        log.append_whole(rows)
    assert (refusal.value.code, await outcome(log)) == (E.NOT_ENOUGH_REPLICAS, E.COORDINATOR_NOT_AVAILABLE)
    assert partition.log.log_end_offset == 1


class Reads:
    """A batch at each of these offsets. Odd ones are not in memory, and the offsets in `refused` fail once."""

    def __init__(self, *offsets, refused=()):
        self.offsets, self.refused = offsets, set(refused)

    def read(self, offset, **limits):
        return None if offset % 2 else self._read(offset, **limits)

    async def read_cold(self, offset, **limits):
        return self._read(offset, **limits)

    def _read(self, offset, *, max_bytes, end):
        if offset in self.refused or offset >= end:
            self.refused.remove(offset)
            raise ApiError(E.OFFSET_OUT_OF_RANGE)
        for each in self.offsets:
            if offset <= each < end:
                return SimpleNamespace(records=batch(b"%d" % each), next_offset=each + 1)
        return SimpleNamespace(records=b"", next_offset=offset)


@pytest.mark.parametrize(
    ("reads", "keys"),
    [
        (lambda: Reads(1, 2, 3, 4, 5), [b"2", b"3", b"4"]),
        (lambda: Reads(3, 5), [b"3"]),
        (lambda: Reads(2, 3, 4, refused=[4]), [b"2", b"3", b"4"]),
    ],
    ids=["whole", "compacted", "refused once"],
)
async def test_each_record_from_the_log_start_to_the_high_watermark_is_loaded_once(partition, log, reads, keys):
    partition.log.reads, partition.log.log_start_offset, partition.high_watermark = reads(), 2, 5
    state = await log.load_or_retry(State)
    assert [key for key, _, _ in state.seen] == keys


def test_only_transactional_batches_belong_to_a_producer_and_only_markers_end_them():
    producer = {"producer_id": 7, "producer_epoch": 0}
    malformed = bytearray(batch(b"malformed"))
    malformed[HEADER_BYTES] = 0x7E  # the first record says that it is 63 bytes long
    batches = [
        batch(b"idempotent", **producer),
        batch(b"transactional", attributes=TRANSACTIONAL, **producer),
        batch(b"\x00\x00\x00\x05", attributes=CONTROL),
        malformed,
        *[encode_marker(Marker(commits, 1), timestamp_ms=0, **producer) for commits in (True, False)],
    ]
    feed_batches(b"".join(batches), state := State())
    assert state.seen == [(b"idempotent", b"v", -1), (b"transactional", b"v", 7), (7, True), (7, False)]
    assert state.unreadable == 1
