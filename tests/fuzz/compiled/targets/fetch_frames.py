"""Kafka's Fetch. An input is a frame, and each row that it has gets an entry with numbers from the request."""

from raftkafka.model.errors import ErrorCode
from raftkafka.wire.kafka import fetch
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.output import Output
from tests.fuzz.compiled.inputs import attempt, exact
from tests.support.partitions.fetch_frames import fetch_frame
from tests.support.protocol.kafka_frames import Names

MODULES = ("wire.kafka.fetch", "model.fetch_table")


def seeds():
    forgotten = [{"topic": "orders", "partitions": [3, 1]}]
    for version in range(fetch.LOW, fetch.HIGH + 1):
        yield fetch_frame(version, [(0, 5), (1, 1 << 40)], [(0, 7)], rack_id="east", isolation_level=version % 2)
        yield fetch_frame(version, [(2, 0)], name="gone", session_epoch=3, forgotten_topics_data=forgotten)


def run(content):
    yield attempt(_answer, exact(content))


def _answer(frame):
    cursor = Cursor(memoryview(frame))
    cursor.read_head(0, len(frame))
    table = fetch.read(cursor, Names(), 100)
    request = table.request()
    table.merge_repeats()
    for row in table.rows:
        row.high_watermark, row.start_offset = row.fetch_offset, row.log_start_offset
        row.records = bytes(row.max_bytes % 3)
        if row.partition % 3 == 2:
            row.fail(ErrorCode.UNKNOWN_TOPIC_ID)
    table.entries = table.rows
    return request, b"".join(fetch.write(table, Output(), Names(), lambda _: None))
