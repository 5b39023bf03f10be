"""A ListOffsets from its frame to its response. An input is the frame."""

from raftkafka.model.api import offsets as api
from raftkafka.model.errors import ErrorCode
from raftkafka.wire.kafka import list_offsets
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.output import Output
from tests.fuzz.compiled.inputs import attempt, exact
from tests.support.protocol.kafka_frames import Names
from tests.support.protocol.odd_produce import LIST_OFFSETS, frame

MODULES = ("wire.kafka.list_offsets",)
CODES = (ErrorCode.NONE, ErrorCode.OFFSET_NOT_AVAILABLE, ErrorCode.UNKNOWN_TOPIC_ID)


def seeds():
    rows = [
        {"partition_index": at, "current_leader_epoch": 3, "timestamp": timestamp}
        for at, timestamp in enumerate([-1, -3, -7, 5])
    ]
    topics = [{"name": "orders", "partitions": rows}, {"name": "é", "partitions": []}]
    versions = range(list_offsets.LOW, list_offsets.HIGH + 1)
    return [frame(LIST_OFFSETS, version, replica_id=-1, isolation_level=0, topics=topics) for version in versions]


def run(content):
    yield attempt(_answer, exact(content))


def _answer(content):
    given = Cursor(content)
    given.read_head(0, len(content))
    asked = list_offsets.read(given, Names(), 100)
    rows = [
        api.ListOffsetsPartitionResponse(
            topic_id=each.topic_id,
            partition=each.partition,
            error_code=CODES[each.partition % len(CODES)],
            offset=each.timestamp,
        )
        for each in asked.request.partitions
    ]
    return asked.request, list_offsets.write(asked, api.ListOffsetsResponse(partitions=tuple(rows)), Output())
