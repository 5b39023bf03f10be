"""A client connection for use inside a node, which decodes large responses in slices.

See docs/design/event-loop.md.
"""

from __future__ import annotations

import asyncio
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.connection.connection import Connection
from raftkafka.model.errors import ProtocolError
from raftkafka.record.compression import lazy_buffer

CLEARED_BYTES_MAX: Final = 2 << 20
"""Clearing a buffer takes about a millisecond for each MiB. The kernel clears a lazy one page by page, as it fills."""


class SlicedConnection(Connection):
    """Nothing is read while a response is decoded, so responses stay in order."""

    _scratch_bytes = 4 << 10
    """A response that fits is decoded at once. This much holds about a hundred partitions."""

    def _frame_buffer(self, size: int) -> memoryview:
        return lazy_buffer(size) if size > CLEARED_BYTES_MAX else super()._frame_buffer(size)

    def _on_whole_frame(self, frame: memoryview) -> None:
        assert self._transport is not None
        self._transport.pause_reading()
        in_slices(self._resolve, frame, stable=True).add_done_callback(self._on_decoded)

    def _on_decoded(self, decoded: asyncio.Future[tuple[int, int]]) -> None:
        try:
            decoded.result()
        except ProtocolError as error:
            self._broken(error)
        finally:
            if not self.closed and self._transport is not None:
                self._transport.resume_reading()
