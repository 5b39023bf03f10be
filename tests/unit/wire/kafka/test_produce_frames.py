"""Produce frames for topics that do not exist."""

from __future__ import annotations

import uuid
from contextlib import suppress

from raftkafka.model.errors import ProtocolError
from tests.support.protocol.kafka_frames import ORDERS, framed, session
from tests.support.protocol.kafka_messages import REQUESTS, built


def produce(version, number=0, *, partition=3, records=b"two books", acks=-1, transactional_id=None):
    rows = [{"index": partition, "records": records}]
    topics = [{"name": "orders", "topic_id": uuid.UUID(bytes=ORDERS), "partition_data": rows}]
    message = built(REQUESTS[0], version, transactional_id=transactional_id, acks=acks, timeout_ms=9, topic_data=topics)
    return bytes(framed(message, number))


def decoded(stream):
    """The requests before the first incomplete or malformed frame."""
    server, view, found = session(), memoryview(bytearray(stream)), []
    with suppress(ProtocolError):
        while (received := server.receive(view, limit=1)).consumed:
            found += received.requests
            view = view[received.consumed :]
    return found


def test_no_batch_for_an_unknown_topic_id_reaches_the_broker_whole():
    """The log of a deleted topic may still be open, and must not acknowledge a write."""
    stream = b"".join(produce(13, n, records=bytes(100)) for n in range(3)).replace(ORDERS, bytes(range(100, 116)))
    rows = [row for each in decoded(stream) for row in each.request.partitions]
    assert [len(row.records) for row in rows] == [57, 57, 57]
