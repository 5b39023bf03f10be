"""An OffsetCommit from its frame through the checks of its rows to its response. An input is the frame."""

import uuid

from raftkafka.coordinators.rules.groups.commits import check_rows
from raftkafka.wire.kafka import commit
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.output import Output
from tests.fuzz.compiled.inputs import NOW_MS, attempt, exact
from tests.support.protocol.commit_frames import commit_frame
from tests.support.protocol.kafka_frames import ORDERS, Names

MODULES = (
    "wire.kafka.commit",
    "model.commit_table",
    "coordinators.rules.groups.commits",
    "listeners.clients.driver.commit",
)


def seeds():
    topics = [("orders", uuid.UUID(bytes=ORDERS), [(0, 5, 0, "é"), (9, -1, 2, None)]), ("x", uuid.UUID(int=7), [])]
    return [commit_frame(topics, version=version, member_id="a") for version in range(commit.LOW, commit.HIGH + 1)]


def run(content):
    yield attempt(_answer, exact(content))


def _answer(frame):
    given = Cursor(frame)
    given.read_head(0, len(frame))
    table = commit.read(given, Names(), 100)
    asked = table.request(), table.parts, table.may_be_held
    for topic in table.topics:
        topic.found_id, topic.partition_count = ORDERS, 4
    check_rows(table, 3, NOW_MS)
    return asked, table.records, table.error_code(), commit.write(table, Output())
