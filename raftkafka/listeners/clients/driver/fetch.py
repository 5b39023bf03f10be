"""Fetch in the driver: it joins the codecs of both protocols to `broker.fetch`."""

from asyncio import CancelledError, get_running_loop
from typing import Any, Final

from raftkafka.broker.fetch.fetching import Fetching
from raftkafka.broker.fetch.watch import ConnectionWatch
from raftkafka.listeners.clients.driver.server import ROUND_ROWS_MAX, Server
from raftkafka.model import fetch_table
from raftkafka.model.api import Response
from raftkafka.model.api.fetch import Fetch
from raftkafka.model.errors import ApiError
from raftkafka.model.fetch_table import FetchTable
from raftkafka.model.table import Table
from raftkafka.ports.sender import FramePart
from raftkafka.wire.kafka import fetch
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.output import Output

# A server gets only the tables that it has made. mypy cannot know that, and compiled code checks it.
# mypy: disable-error-code="arg-type, assignment"

_KAFKA_ROUND_ROWS_MAX: Final = 4_096
"""Kafka's codec makes one object for a row, so a round has time for more of them than of other rows."""


class FetchServer(Server):
    def __init__(self, driver: Any) -> None:
        Server.__init__(self, Fetch, driver.context, driver.exchange.session)
        self._fetching: Fetching = driver.node.routes[Fetch].fetching
        self._watch = ConnectionWatch(get_running_loop(), is_kept=True)
        self._in_round = driver.run_in_round

    def table_of(self, request: Any) -> Table:
        return fetch_table.table_of(request)

    def locate(self, table: Table) -> None:
        self._fetching.locate(table)

    def serve(self, table: Table) -> bool:
        rows: FetchTable = table
        rows.watch, rows.in_round = self._watch, self._in_round
        return self._fetching.serve(self.context, rows)

    def is_small(self, table: Table) -> bool:
        rows: FetchTable = table
        # The native codec removes aborted records.
        return len(rows.entries) <= ROUND_ROWS_MAX and not any([row.aborted for row in rows.entries])  # noqa: C419

    def response_of(self, table: Table) -> Response | ApiError:
        rows: FetchTable = table
        return rows.failure or rows.response()  # type: ignore[return-value]

    def write(self, table: Table) -> list[FramePart] | None:
        rows: FetchTable = table
        if rows.failure is not None:
            if isinstance(rows.failure, CancelledError):
                return None  # the node is stopping
            if not isinstance(rows.failure, ApiError):
                raise rows.failure
            rows.refusal = rows.failure.code
        return self._encode(rows)

    def _encode(self, table: FetchTable) -> list[FramePart] | None:
        return Server.write(self, table)

    def detach(self) -> None:
        self._watch.close()


class KafkaFetchServer(FetchServer):
    def __init__(self, driver: Any) -> None:
        FetchServer.__init__(self, driver)
        self._names, self._addresses = self.session.names, self.session.address
        self._output: Output = driver.node.output

    def open(self, view: memoryview) -> None:
        self._cursor = Cursor(view)

    def close(self) -> None:
        self._cursor = None

    def read(self, start: int, end: int, may_pause: bool) -> Table:
        self._cursor.read_head(start, end)
        return fetch.read(self._cursor, self._names, self.session.rows_max if may_pause else _KAFKA_ROUND_ROWS_MAX)

    def is_small(self, table: Table) -> bool:
        rows: FetchTable = table
        return len(rows.entries) <= _KAFKA_ROUND_ROWS_MAX

    def _encode(self, table: FetchTable) -> list[FramePart] | None:
        return fetch.write(table, Output() if table.may_pause else self._output, self._names, self._addresses)


def new_server(driver: Any) -> Server:
    return KafkaFetchServer(driver) if driver.speaks_kafka else FetchServer(driver)
