"""Produce in the driver: it joins the codecs of both protocols to `broker.produce`."""

from typing import Any

from raftkafka.broker.produce.producing import Producing
from raftkafka.listeners.clients.driver.server import ROUND_ROWS_MAX, Server
from raftkafka.model.api import Response
from raftkafka.model.api.produce import Produce
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError
from raftkafka.model.table import Table
from raftkafka.ports.sender import FramePart
from raftkafka.record import produce_table
from raftkafka.record.batch_cursor import BatchCursor
from raftkafka.record.produce_table import ProduceTable
from raftkafka.wire.kafka import produce
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.output import Output

# A server gets only the tables that it has made. mypy cannot know that, and compiled code checks it.
# mypy: disable-error-code="arg-type, assignment"


class ProduceServer(Server):
    def __init__(self, context: RequestContext, session: Any, producing: Producing) -> None:
        Server.__init__(self, Produce, context, session)
        self._producing = producing

    def table_of(self, request: Any) -> Table:
        return produce_table.table_of(request)

    def locate(self, table: Table) -> None:
        self._producing.locate(table)

    def serve(self, table: Table) -> bool:
        return self._producing.serve(self.context, table)

    def response_of(self, table: Table) -> Response | ApiError:
        rows: ProduceTable = table
        return rows.failure or rows.response()

    def write(self, table: Table) -> list[FramePart] | None:
        rows: ProduceTable = table
        return Server.write(self, table) if rows.acks else []


class KafkaProduceServer(ProduceServer):
    """`output` is shared with the connections of the same round."""

    def __init__(self, context: RequestContext, session: Any, producing: Producing, output: Output) -> None:
        ProduceServer.__init__(self, context, session, producing)
        self._names, self._addresses, self._output = session.names, session.address, output

    def open(self, view: memoryview) -> None:
        self._cursor, self._batch = Cursor(view), BatchCursor(view)

    def close(self) -> None:
        self._cursor = self._batch = None

    def read(self, start: int, end: int, may_pause: bool) -> Table:
        self._cursor.read_head(start, end)
        rows_max = self.session.rows_max if may_pause else ROUND_ROWS_MAX
        return produce.read(self._cursor, self._batch, self._names, rows_max)

    def write(self, table: Table) -> list[FramePart] | None:
        rows: ProduceTable = table
        if not rows.acks:
            return None if rows.first_error() else []  # so that the producer refreshes its metadata
        return [produce.write(rows, Output() if rows.may_pause else self._output, self._addresses)]


def new_server(driver: Any) -> Server:
    node, session = driver.node, driver.exchange.session
    producing = node.routes[Produce].producing
    if driver.speaks_kafka:
        return KafkaProduceServer(driver.context, session, producing, node.output)
    return ProduceServer(driver.context, session, producing)
