"""A node names the bad records of a batch (KIP-467). `tests/conformance/test_bad_records.py` asks Apache Kafka the same."""

import time

import pytest

from raftkafka.broker.produce import refusals
from raftkafka.client import BlockingProducer
from raftkafka.model import bad_records
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.testing import BlockingCluster
from tests.support.protocol.bad_batches import STRICT, check_librdkafka, check_named_records, produced, spelled
from tests.support.protocol.odd_batches import ZSTD
from tests.support.protocol.odd_produce import linked


@pytest.fixture(scope="module")
def node():
    with BlockingCluster() as cluster:
        yield cluster


@pytest.fixture
def link(node):
    with linked(node.bootstrap) as found:
        yield found


def now_ms():
    return time.time_ns() // 1_000_000


def test_the_records_are_named_as_by_kafka(node):
    check_named_records(node.bootstrap)


def test_librdkafka_tells_bad_records_from_their_neighbours(node):
    check_librdkafka(node.bootstrap)


@pytest.mark.parametrize("codec", [0, ZSTD], ids=["on the event loop", "in a thread"])
def test_a_large_batch_has_all_its_bad_records_named_and_spares_other_partitions(link, codec):
    link.create(f"large-{codec}", STRICT, partitions=2)
    large = spelled("k." * 20_000 + "f", now_ms(), codec=codec)
    refused, stored = produced(link, 9, f"large-{codec}", large, spelled(".", now_ms()))
    assert (refused.error_code, stored.error_code, stored.record_errors) == (ErrorCode.INVALID_TIMESTAMP, 0, [])
    assert [each.batch_index for each in refused.record_errors] == [*range(0, 40_001, 2)]
    has_message = [each.batch_index_error_message is not None for each in refused.record_errors]
    assert has_message == [True] * 10_000 + [False] * 10_001
    link.ask_offset(f"large-{codec}", -1)
    assert link.offset() == (0, 0)


def test_a_request_keeps_no_more_bad_records_than_its_response_names(link, monkeypatch):
    kept, refusal = [], refusals.refuse

    def noted(context, image, row, error):
        kept.append(len(error.records.indexes))
        return refusal(context, image, row, error)

    link.create("kept", STRICT, partitions=3)
    monkeypatch.setattr(refusals, "refuse", noted)
    monkeypatch.setattr(bad_records, "NAMED_MAX", 25_000)
    rows = produced(link, 9, "kept", *[spelled("k" * 20_000, now_ms(), codec=ZSTD)] * 3)
    assert kept == [len(each.record_errors) for each in rows] == [20_000, 5_000, 2]


def test_the_python_producer_fails_only_the_bad_record_if_each_has_its_own_batch(node, link):
    link.create("python", STRICT)
    with BlockingProducer(node.bootstrap, batch_size=0) as producer:
        first, keyless, last = [producer.send("python", b"value", key=key) for key in (b"a", None, b"c")]
        with pytest.raises(ApiError, match="INVALID_RECORD: compacted topics accept no record without a key"):
            keyless.result()
        assert (first.result().offset, last.result().offset) == (0, 1)
