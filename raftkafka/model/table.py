"""The form in which a node serves Produce, Fetch and OffsetCommit: one request as rows that also hold their results.

A codec fills a table, the broker acts on its rows, and the codec encodes the response from the same rows. See
docs/design/request-path.md. Compiled, each field also stands in `table.pxd`.
"""

from collections.abc import Callable

from raftkafka.model.errors import ErrorCode
from raftkafka.model.fetch_memory import Reserved


class Table:
    """What the tables of all three APIs have in common."""

    def __init__(self) -> None:
        # From the codec
        self.kafka_version = -1
        """-1 in the native protocol."""
        self.client_id = ""
        self.parts = 1
        """The number of rows, for the connection's limit on waiting requests."""
        self.envelope: object = None
        """What the codec needs for the response, besides the rows."""

        # From the caller
        self.may_pause = True
        """False in a round. The broker then serves only what it can without a yield point."""
        self.now_ms = 0
        self.has_lease = False
        """The broker reads this and `now_ms` again if it may have paused."""
        self.on_done: Callable[[], None] | None = None
        """Called once a table that `is_waiting` has its results. The caller may be changing a partition."""

        # From the broker
        self.may_be_held = False
        """Whether the node may not be ready for the request, so that `Readiness` must be asked first."""
        self.is_waiting = False
        """True if the request has had its effect, and some results are still to come."""
        self.cost = 0
        """The work that the request has caused, as the number of bytes that take as long to append."""
        self.throttle_ms = 0
        self.reserved: Reserved | None = None
        """The memory of the response's records, which is held until they have left the socket."""

    def finish(self) -> None:
        """All results are there."""
        on_done, self.on_done, self.is_waiting = self.on_done, None, False
        if on_done is not None:
            on_done()

    def cancel(self) -> None:
        """The response is no longer needed."""
        self.on_done = None

    def error_code(self) -> ErrorCode:
        """The error that the metrics count: that of the request, or else the first of its rows."""
        raise NotImplementedError
