"""The codec of Produce. The compiled one gives the request and the response of the Python one, or leaves them to it.

An input has a byte of flags, and the frame.
"""

from __future__ import annotations

import uuid

from raftkafka.model.api.produce import ProducePartitionResponse, ProduceResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.wire.kafka import produce, produce_frames
from tests.fuzz.compiled.inputs import FITS_LENGTH, exact
from tests.kafka_messages import REQUESTS, built
from tests.odd_batches import ZSTD, batch, record
from tests.unit.wire.kafka.test_session import framed

MODULES = ("raftkafka.compiled.append._produce",)
ELEMENTS_MAX, SIZE_MAX = 300, 4_000
_FAILS = 4


class Names:
    """Topics exist unless their names or ids begin with an x, so that most mutations get past them."""

    def topic_id(self, name):
        return None if name.startswith("x") else name.encode()[:16].ljust(16)

    def topic_name(self, topic_id):
        return None if topic_id.startswith(b"x") else topic_id.hex()


def seeds():
    def topic(name, *batches):
        rows = [{"index": index, "records": each} for index, each in enumerate(batches)]
        return {"name": name, "topic_id": uuid.UUID(bytes=name.encode().ljust(16)), "partition_data": rows}

    for version in range(3, 14):
        for transactional_id, topics in (
            (None, [topic("orders", batch(record(), first_ms=1, codec=ZSTD))]),
            ("billing", [topic("orders", b"one", b""), topic("bills", *[b"2"] * (130 if version == 9 else 1))]),
        ):
            fields = {"transactional_id": transactional_id, "acks": -1, "timeout_ms": 9, "topic_data": topics}
            yield bytes([FITS_LENGTH]) + bytes(framed(built(REQUESTS[0], version, **fields), 7))


def check(content):
    flags, frame = content[0] if content else 0, content[1:]
    if flags & FITS_LENGTH and len(frame) >= 4:
        frame = (len(frame) - 4).to_bytes(4) + frame[4:]
    with exact(frame) as view:
        _compare(view, fails=bool(flags & _FAILS))


def _compare(view, *, fails):
    read_frame, write_frame = produce_frames.FASTEST
    found = read_frame(view, Names(), ELEMENTS_MAX, SIZE_MAX)
    if found is None:
        return
    assert found == produce_frames.read_frame(view, Names(), ELEMENTS_MAX, SIZE_MAX)
    correlation_id, version, _, request, topics, _ = found
    response = ProduceResponse(
        partitions=tuple(_answer(row, fails=fails) for row in request.partitions), throttle_time_ms=4
    )
    written = write_frame(correlation_id, version, topics, response)
    assert (written is None) == any(row.error_code for row in response.partitions)
    if written is not None:
        body = b"\0" * (version >= produce.FLEXIBLE) + produce.write(topics, response, version, lambda _: None)
        assert written == (4 + len(body)).to_bytes(4) + correlation_id.to_bytes(4, signed=True) + body


def _answer(row, *, fails):
    code = ErrorCode.CORRUPT_MESSAGE if fails and row.partition % 2 else ErrorCode.NONE
    return ProducePartitionResponse(
        topic_id=row.topic_id, partition=row.partition, error_code=code, base_offset=abs(row.partition) << 31
    )
