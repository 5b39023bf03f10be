"""The codec of Fetch agrees with another implementation, in every version."""

from itertools import product
from random import Random

import pytest

from raftkafka.model.api.fetch import AbortedTransaction, FetchPartitionResponse, FetchResponse
from raftkafka.model.errors import ProtocolError
from raftkafka.wire.kafka.fetch import HIGH, LOW
from tests.support.partitions.fetch_frames import entries_of, fetch_frame
from tests.support.protocol.kafka_frames import ORDERS, answered, session

VERSIONS = range(LOW, HIGH + 1)
ABORTED = (AbortedTransaction(producer_id=7, first_offset=3), AbortedTransaction(producer_id=1 << 40, first_offset=5))


def decoded(frame):
    server = session()
    [incoming] = server.receive(memoryview(frame)).requests
    return server, incoming


def resized(frame):
    return (len(frame) - 4).to_bytes(4) + frame[4:]


@pytest.mark.parametrize("version", VERSIONS)
def test_a_request_has_the_numbers_that_were_sent(version):
    rng = Random(version)
    for count in (0, 1, 300):
        wait_ms, least, most, epoch, limit = (rng.randrange(-(1 << 31), 1 << 31) for _ in range(5))
        rows = [(rng.randrange(-(1 << 31), 1 << 31), rng.randrange(-(1 << 63), 1 << 63)) for _ in range(count)]
        limits = {"max_wait_ms": wait_ms, "min_bytes": least, "max_bytes": most}
        request = decoded(fetch_frame(version, rows, epoch=epoch, limit=limit, rack_id="öst", **limits))[1].request
        assert [getattr(request, name) for name in limits] == [max(0, each) for each in limits.values()]
        assert request.rack_id == ("öst" if version >= 11 else "")
        common = epoch if version >= 9 else -1, max(0, limit)
        found = [(r.partition, r.fetch_offset, r.current_leader_epoch, r.max_bytes) for r in request.partitions]
        assert found == [(*each, *common) for each in rows]


@pytest.mark.parametrize(("version", "session_epoch"), [*product(VERSIONS, [-1]), *product(range(7, HIGH + 1), [4])])
def test_a_response_has_its_entries(version, session_epoch):
    """Odd partitions have records, and every other one of them has aborted transactions."""
    wanted = [(at, at + 9, at + 8, b"r" * 70 * (at % 2 * at), 2 * (at % 4 == 1)) for at in range(140)]
    entries = [
        FetchPartitionResponse(
            topic_id=ORDERS,
            partition=at,
            high_watermark=watermark,
            last_stable_offset=stable,
            records=records,
            aborted_transactions=ABORTED[:aborted],
        )
        for at, watermark, stable, records, aborted in wanted
    ]
    listed = [[(at, 0) for at in part] for part in (range(3), range(3, 140))] if session_epoch < 0 else []
    frame = fetch_frame(version, *listed, isolation_level=1, session_epoch=session_epoch)
    told = entries_of(answered(*decoded(frame), FetchResponse(partitions=tuple(entries))))
    found = [
        (r.partition_index, r.high_watermark, r.last_stable_offset, bytes(r.records), len(r.aborted_transactions))
        for r in told
    ]
    assert found == wanted


@pytest.mark.parametrize("version", VERSIONS)
def test_a_truncated_request_is_malformed(version):
    frame = fetch_frame(version, [(0, 0), (1, 0)], rack_id="east")
    for size in range(12, len(frame)):
        with pytest.raises(ProtocolError):
            decoded(resized(frame[:size]))


@pytest.mark.parametrize("version", range(12, HIGH + 1))
@pytest.mark.parametrize("place", [18, -5, -4, -1], ids=["header", "row", "topic", "request"])
def test_a_tagged_field_is_skipped(version, place):
    frame = fetch_frame(version, [(0, 0)])
    at = place % len(frame)
    tagged = resized(frame[:at] + b"\x01\x09\x02ab" + frame[at + 1 :])
    assert decoded(tagged)[1].request == decoded(frame)[1].request
