"""Which records join an open batch, what they count, and which ones the producer must admit."""

import gc
import sys
import time
from collections import deque
from types import SimpleNamespace

import pytest

from raftkafka.client.producer.appending import Appender, Filling, Room, Sticky, murmur2, partition_by_key
from raftkafka.record.build import estimated_size
from raftkafka.record.header import HEADER_BYTES

BATCH_SIZE = 600
ONE_BYTE = estimated_size(None, b"x")


class Topic:
    """Partitions 1 and 3 share an open batch, 0 has no queue, and 2 has no batch. Keyless records go to 3."""

    def __init__(self, *, hashes_keys=True, now_ms=lambda: 7):
        self.room, self.sticky, self.batch = Room(2_000), Sticky(900), Filling("outcome")
        self.sticky.current = 3
        self.waiting, self.admitted = deque([self.batch]), []
        self.appender = Appender(
            queues=[None, self.waiting, deque(), self.waiting],
            room=self.room,
            sticky=self.sticky,
            hashes_keys=hashes_keys,
            batch_size=BATCH_SIZE,
            now_ms=now_ms,
            admit=lambda *given: self.admitted.append(given),
        )

    def send(self, value=b"x", key=None, partition=None, timestamp_ms=None, headers=()):
        return self.appender.append(value, key, partition, timestamp_ms, headers)

    def counts(self):
        return (
            len(self.batch.records),
            self.batch.size_bytes - HEADER_BYTES,
            self.room.used_bytes,
            self.sticky.given_bytes,
        )


def test_a_keyless_record_counts_for_its_batch_the_buffer_and_the_sticky_partition():
    topic = Topic()
    assert [(each.outcome, each.index) for each in (topic.send(), topic.send())] == [("outcome", 0), ("outcome", 1)]
    assert topic.batch.records == [(None, b"x", 7, ())] * 2
    assert topic.counts() == (2, 2 * ONE_BYTE, 2 * ONE_BYTE, 2 * ONE_BYTE)


def test_a_record_with_a_partition_does_not_count_for_the_sticky_one():
    topic = Topic()
    topic.send(partition=1)
    assert topic.counts() == (1, ONE_BYTE, ONE_BYTE, 0)


def test_a_record_with_a_key_and_headers_goes_to_the_partition_of_its_key():
    topic, headers = Topic(), [("trace", b"abc"), ("empty", None)]
    keys = [b"key-%d" % number for number in range(8)]
    taken = [key for key in keys if topic.send(b"", key, headers=headers) is not None]
    assert taken == [key for key in keys if partition_by_key(key, 4) in (1, 3)] != []
    size_bytes = len(taken) * estimated_size(keys[0], b"", headers)
    assert topic.counts() == (len(taken), size_bytes, size_bytes, 0)
    headers.clear()
    assert topic.batch.records[0] == (taken[0], b"", 7, (("trace", b"abc"), ("empty", None)))


def test_a_record_of_another_thread_joins_an_open_batch_or_is_left_to_the_caller():
    topic, record = Topic(), (None, b"x", 7, ())
    topic.batch.outcome = outcome = SimpleNamespace(futures={})
    taken = [topic.appender.take(partition, record, ONE_BYTE, partition) for partition in (0, 1, 2, None)]
    assert taken == [False, True, False, True]
    assert not topic.appender.take(1, record, BATCH_SIZE, "too large")
    assert outcome.futures == {0: 1, 1: None}
    assert topic.counts() == (2, 2 * ONE_BYTE, 2 * ONE_BYTE, ONE_BYTE)
    assert not topic.admitted


def test_a_custom_partitioner_gets_every_record_with_a_key():
    topic = Topic(hashes_keys=False)
    assert not any(topic.send(key=b"key-%d" % number) for number in range(8))
    assert len(topic.admitted) == 8


def test_buffers_are_copied():
    topic, buffer = Topic(), bytearray(b"x")
    topic.send(buffer, memoryview(buffer), 1, True, iter([["é", buffer], iter(("b", None))]))
    buffer[0] = 0
    assert topic.batch.records == [(b"x", b"x", 1, (("é", b"x"), ("b", None)))]
    assert type(topic.batch.records[0][2]) is int
    assert murmur2(buffer) == murmur2(b"\0")


@pytest.mark.parametrize("partition", [-1, 0, 2, 4, 1 << 70, True, 1.0, "1"])
def test_a_record_without_an_open_batch_is_passed_on_as_checked(partition):
    topic = Topic()
    topic.send(bytearray(b"x"), partition=partition, headers=iter([("a", b"b")]))
    assert topic.admitted == [(partition, (None, b"x", 7, (("a", b"b"),)))]
    assert topic.counts() == (0, 0, 0, 0)


@pytest.mark.parametrize(
    ("holder", "name", "joins", "is_passed_on"),
    [
        ("batch", "encoded", None, bytearray()),
        ("batch", "size_bytes", BATCH_SIZE - ONE_BYTE - 1, BATCH_SIZE - ONE_BYTE),
        ("room", "used_bytes", 2_000 - ONE_BYTE, 2_001 - ONE_BYTE),
        ("room", "waiters", deque(), deque([1])),
        ("sticky", "given_bytes", 899, 900),
        ("sticky", "current", 1, 4),
        ("sticky", "current", 1, -1),
    ],
)
def test_a_record_beyond_a_limit_is_passed_on_and_not_counted(holder, name, joins, is_passed_on):
    topic = Topic()
    setattr(getattr(topic, holder), name, is_passed_on)
    before = topic.counts()
    topic.send()
    assert (len(topic.admitted), topic.counts()) == (1, before)
    setattr(getattr(topic, holder), name, joins)
    assert topic.send().index == 0


@pytest.mark.parametrize(
    ("wrong", "error", "words"),
    [
        ({"value": "x"}, TypeError, "expected bytes, not str"),
        ({"key": 5}, TypeError, "expected bytes, not int"),
        ({"timestamp_ms": 1.5}, TypeError, "'float' object cannot be interpreted as an integer"),
        ({"timestamp_ms": 1 << 63}, ValueError, "does not fit 64 bits"),
        ({"headers": [(b"a", b"")]}, TypeError, "name must be a str, not bytes"),
        ({"headers": [("a", "b")]}, TypeError, "expected bytes, not str"),
        ({"headers": [("a",)]}, ValueError, "to unpack"),
        ({"headers": [("\udc80", b"")]}, UnicodeEncodeError, "surrogates"),
    ],
)
def test_a_wrong_record_is_refused_and_not_counted(wrong, error, words):
    topic = Topic()
    with pytest.raises(error, match=words):
        topic.send(**wrong)
    assert (topic.admitted, topic.counts()) == ([], (0, 0, 0, 0))


def test_a_batch_that_leaves_while_the_clock_is_read_gets_no_record():
    topic = Topic(now_ms=lambda: topic.waiting.clear() or 8)
    topic.send()
    assert (len(topic.admitted), topic.counts()) == (1, (0, 0, 0, 0))


def test_a_clock_that_fails_has_taken_nothing():
    topic = Topic(now_ms=lambda: 1 // 0)
    with pytest.raises(ZeroDivisionError):
        topic.send()
    assert topic.counts() == (0, 0, 0, 0)


def test_without_a_clock_of_its_own_it_reads_that_of_the_machine():
    topic, before = Topic(now_ms=None), time.time_ns() // 1_000_000
    topic.send()
    assert before <= topic.batch.records[0][2] <= time.time_ns() // 1_000_000


def test_no_reference_is_kept():
    topic, value, header = Topic(), bytes(50), ("a", bytes(5))
    before = sys.getrefcount(value), sys.getrefcount(header)
    while topic.send(value, value, 3, None, [header]) is not None:
        pass
    topic.batch.records.clear()
    topic.admitted.clear()
    gc.collect()
    assert (sys.getrefcount(value), sys.getrefcount(header)) == before
