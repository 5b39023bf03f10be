"""What the driver needs for one API on one connection. Compiled, each field also stands in `server.pxd`.

Invariant: `read`, and a `serve` that returns False, have no effect that a repetition would not have. So the driver can
leave a frame in the receive buffer, and offer it again.
"""

from typing import Any, Final

from raftkafka.model.api import Request, Response, name_of
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ProtocolError
from raftkafka.model.table import Table
from raftkafka.ports.sender import FramePart
from raftkafka.wire.session import Incoming

ROUND_ROWS_MAX: Final = 512
"""A round cannot pause. So many topics and partitions take it a few milliseconds."""
ROUND_HEADER_MAX_BYTES: Final = 8 << 10
"""The same for the native protocol, whose rows are counted only once they are decoded."""


class Server:
    """This class speaks the native protocol, whose codecs make request objects. A subclass may speak Kafka's."""

    def __init__(self, api: type[Request], context: RequestContext, session: Any) -> None:
        self.api = api
        self.name = name_of(api)
        self.stand_in = Incoming(0, api.api_key, 0, "", None, None, None)
        """The queue of responses needs a request only for its API."""
        self.context = context
        self.session = session
        self.view: memoryview | None = None

    def open(self, view: memoryview) -> None:
        """The next frames are in this part of the receive buffer."""
        self.view = view

    def close(self) -> None:
        """Keep nothing of the receive buffer."""
        self.view = None

    def read(self, start: int, end: int, may_pause: bool) -> Table:
        """Decode the whole frame between two positions.

        Raises:
            ProtocolError: it is malformed or refused as a whole, or too large to be decoded without a pause.
        """
        assert self.view is not None
        frame = self.view[start:end]
        if not may_pause and int.from_bytes(frame[4:8]) > ROUND_HEADER_MAX_BYTES:
            raise ProtocolError("too many rows for a round")
        incoming = self.session.receive(frame, 1).requests[0]
        if type(incoming.request) is not self.api:
            raise ProtocolError("another API, or a version that is not served")
        table = self.table_of(incoming.request)
        table.client_id, table.envelope = incoming.client_id, incoming
        incoming.request = None  # it may have views of the receive buffer
        return table

    def table_of(self, request: Any) -> Table:
        raise NotImplementedError

    def locate(self, table: Table) -> None:
        """Find what the rows refer to, and set `may_be_held`."""
        raise NotImplementedError

    def serve(self, table: Table) -> bool:
        """Admit, check and act. False leaves the frame: it must be served where it may pause."""
        raise NotImplementedError

    def is_small(self, table: Table) -> bool:
        """Whether a round may encode the response. Errors may list a million bad records."""
        return table.parts <= ROUND_ROWS_MAX and not table.error_code()

    def response_of(self, table: Table) -> Response | ApiError:
        raise NotImplementedError

    def write(self, table: Table) -> list[FramePart] | None:
        """The parts of the response's frame. None closes the connection instead."""
        parts: list[FramePart] = self.session.encode_response(table.envelope, self.response_of(table))
        return parts

    def detach(self) -> None:
        """No frame is offered again. What still waits must not keep the connection."""
