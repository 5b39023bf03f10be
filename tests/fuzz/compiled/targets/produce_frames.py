"""Kafka's Produce frames, from the receive buffer to the log and the response. An input has flags, and a frame without its size."""

import asyncio

from raftkafka.model.context import RequestContext
from raftkafka.record.batch_cursor import BatchCursor
from raftkafka.settings.values import FlushPolicy
from raftkafka.wire.kafka import produce
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.output import Output
from tests.fuzz.compiled.inputs import FITS_LENGTH, attempt, exact, repaired, split
from tests.support.partitions.leading_node import Node
from tests.support.partitions.logs import Logs
from tests.support.partitions.produce_frames import Orders, frame, in_transaction, plain
from tests.support.partitions.random_batches import compressed, state

MODULES = (
    "wire.kafka.cursor",
    "wire.kafka.output",
    "wire.kafka.produce",
    "record.framing",
    "record.produce_table",
    "broker.produce.producing",
    "broker.produce.row_checks",
)
_ROWS_MAX = 40


def seeds():
    rows = [(0, compressed(plain(0)[0][1], 4)), *plain(1, 9)]
    for version in (3, 6, 8, 9, 13):
        yield b"\0" + frame(plain(0), version=version)[4:]
        yield b"\0" + frame(rows, plain(0), version=version, acks=1)[4:]
        yield b"\0" + frame(plain(0), version=version, name="other")[4:]
    for version in (7, 12):
        rows = [in_transaction(0, 0), in_transaction(0, 1), in_transaction(0, 0)]
        yield b"\0" + frame(rows, version=version, transactional_id="billing")[4:]


def run(content):
    flags, body = split("B", content)
    yield attempt(asyncio.run, _served(exact(len(body).to_bytes(4) + body), flags))


async def _served(view, flags):
    cursor = Cursor(view)
    cursor.read_head(0, len(view))
    table = produce.read(cursor, BatchCursor(view), Orders(), _ROWS_MAX)
    for row in table.rows:
        view[row.start : row.end] = repaired(bytes(row.records), flags & ~FITS_LENGTH)

    node, context = Node(FlushPolicy.OS, Logs().disk(), ""), RequestContext(listener="", client_address="")
    for config in ({}, {"cleanup_policy": "compact"}):
        await node.add(config)
    node.handler.producing.locate(table)
    node.handler.producing.serve(context, table)
    if context.appending is not None:
        await context.appending
    return produce.write(table, Output(), lambda _: ("node", 9092, None)), [state(each.log) for each in node.partitions]
