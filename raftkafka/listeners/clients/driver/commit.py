"""OffsetCommit in the driver: it joins the codecs of both protocols to `coordinators.groups.committing`."""

from typing import Any, Final

from raftkafka.coordinators.groups.committing import Committing
from raftkafka.listeners.clients.driver.server import ROUND_ROWS_MAX, Server
from raftkafka.model.api import Response
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.commit_table import CommitTable, table_of
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ProtocolError
from raftkafka.model.table import Table
from raftkafka.ports.sender import FramePart
from raftkafka.wire.kafka import commit
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.output import Output

ROUND_FRAME_MAX_BYTES: Final = 12 << 10
"""A round cannot pause. This holds the most rows that it serves, each with a member id as its metadata."""

# A server gets only the tables that it has made, which mypy cannot know. Compiled code checks it.
# mypy: disable-error-code="arg-type, assignment"


class CommitServer(Server):
    def __init__(self, context: RequestContext, session: Any, committing: Committing) -> None:
        Server.__init__(self, OffsetCommit, context, session)
        self._committing = committing

    def table_of(self, request: Any) -> Table:
        return table_of(request)

    def locate(self, table: Table) -> None:
        self._committing.locate(table)

    def serve(self, table: Table) -> bool:
        return self._committing.serve(self.context, table)

    def response_of(self, table: Table) -> Response | ApiError:
        rows: CommitTable = table
        return rows.failure if isinstance(rows.failure, ApiError) else rows.response()


class KafkaCommitServer(CommitServer):
    """`output` is shared with the connections of the same round."""

    def __init__(self, context: RequestContext, session: Any, committing: Committing, output: Output) -> None:
        CommitServer.__init__(self, context, session, committing)
        self._names, self._output = session.names, output

    def open(self, view: memoryview) -> None:
        self._cursor = Cursor(view)

    def close(self) -> None:
        self._cursor = None

    def read(self, start: int, end: int, may_pause: bool) -> Table:
        if not may_pause and end - start > ROUND_FRAME_MAX_BYTES:
            raise ProtocolError("too large for a round")
        self._cursor.read_head(start, end)
        rows_max = self.session.rows_max if may_pause else ROUND_ROWS_MAX
        return commit.read(self._cursor, self._names, rows_max)

    def write(self, table: Table) -> list[FramePart] | None:
        rows: CommitTable = table
        if rows.failure is not None and not isinstance(rows.failure, ApiError):
            raise rows.failure
        return [commit.write(rows, Output() if rows.may_pause else self._output)]


def new_server(driver: Any) -> Server:
    node, session = driver.node, driver.exchange.session
    committing = node.routes[OffsetCommit].committing
    if driver.speaks_kafka:
        return KafkaCommitServer(driver.context, session, committing, node.output)
    return CommitServer(driver.context, session, committing)
