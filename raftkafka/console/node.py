"""The console's interface to the node that serves it.

Invariant: the node offers the console no image and no client of its own. Every way into the cluster belongs to a caller.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from raftkafka.model.frozen import frozen
from raftkafka.ports.access import Caller, Sessions
from raftkafka.ports.caller_view import CallerView
from raftkafka.ports.clock import Clock

if TYPE_CHECKING:
    from raftkafka.client.connection.pool import Connect

ConnectAs = Callable[[Caller], "Connect"]
"""Returns the function that opens connections in the name of a caller."""


@frozen
class NodeFacts:
    """What every route may know of the node."""

    node_id: int
    cluster_id: Callable[[], str]
    has_acls: bool
    sessions: Sessions
    clock: Clock


@frozen
class ConsoleNode:
    """Only `callers.Callers` uses this, so a route cannot act as another caller. Clients connect to `address`."""

    facts: NodeFacts
    address: Callable[[], tuple[str, int]]
    view_of: Callable[[Caller], CallerView]
    connect_as: ConnectAs | None = None
    """None if the brokers do not identify callers."""
    connect: Connect | None = None
    """Opens the connections of all callers if there is no `connect_as`."""
