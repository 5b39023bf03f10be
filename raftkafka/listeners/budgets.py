"""The budgets that the connections of all ports of a node share."""

from __future__ import annotations

from raftkafka.adapters.sockets.budget import SocketBudget
from raftkafka.listeners.admission import Census
from raftkafka.listeners.clients.read_budget import ReadBudget
from raftkafka.listeners.held_bytes import HELD_MAX_BYTES, HeldBytes
from raftkafka.listeners.receive_buffers import BUFFER_BYTES, BufferPool


class ConnectionBudgets:
    """The budgets of one node. `descriptors` defaults to the limit of the process."""

    def __init__(
        self, *, buffer_bytes: int = BUFFER_BYTES, held_max_bytes: int = HELD_MAX_BYTES, descriptors: int | None = None
    ) -> None:
        self.sockets = SocketBudget(descriptors)
        self.clients = Census()
        """The connections that count against `max.connections`."""
        self.buffers = BufferPool(buffer_bytes)
        self.held = HeldBytes(held_max_bytes)
        self.reads = ReadBudget()
