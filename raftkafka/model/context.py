"""The details of a request's connection that handlers may use."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Final

from raftkafka.model.consumer_pace import ConsumerPace
from raftkafka.model.errors import ErrorCode
from raftkafka.model.fetch_memory import FetchAccount
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE, NodeId, TopicId
from raftkafka.model.refused_batches import RefusedBatches

ANONYMOUS: Final = "ANONYMOUS"
ADMIN_CLIENT_ID: Final = "rk-admin"
CONSOLE_CLIENT_ID: Final = "raftkafka-console"
NATIVE_SOFTWARE: Final = ("raftkafka", "")


@frozen
class MeteredClient:
    """A client whose changes to topics count against its quota `controller_mutation_rate`."""

    user: str
    client_id: str
    is_strict: bool
    """Whether topics beyond the quota are refused. Otherwise they pass, and the client is only throttled."""


class Granted:
    """What one user is known to be allowed, under one image and one set of ACLs.

    It knows both by their numbers, because an idle connection would otherwise keep them alive.
    """

    __slots__ = ("_applied_index", "_generation", "_principal", "group_id", "readable", "transactional_id", "writable")

    def __init__(self, applied_index: int, generation: int, principal: str) -> None:
        self._applied_index, self._generation, self._principal = applied_index, generation, principal
        self.writable: set[TopicId] = set()
        """The topics that the user may write to and describe."""
        self.readable: set[TopicId] = set()
        """The topics that the user may read."""
        self.group_id: str | None = None
        """The last group that the user was allowed to read with."""
        self.transactional_id: str | None = None
        """The last one that the user was allowed to write with."""

    def holds_for(self, applied_index: int, generation: int, principal: str) -> bool:
        return applied_index == self._applied_index and generation == self._generation and principal == self._principal


@dataclass(slots=True, kw_only=True)
class RequestContext:
    """One per connection. `node_id` is set once the other side has proved that it knows the cluster secret."""

    listener: str
    client_address: str
    client_host: str = ""
    """The address without its port."""
    client_id: str = ""
    node_id: NodeId = NO_NODE
    has_secret: bool = False
    """The other side has proved the cluster secret, as a node or on behalf of a user. No connection limit applies to it."""
    is_operator: bool = False
    """It has proved the secret for an operator's command, and not for a user of the console. No quota applies to it."""
    principal: str = ANONYMOUS
    """The user that the client has logged in as."""
    kafka_version: int = -1
    """The version of the current request in Kafka's protocol, -1 in the native one. It is valid until the handler suspends."""
    software: tuple[str, str] = NATIVE_SOFTWARE
    """Name and version of the client library (KIP-511); empty if a Kafka client does not report them."""
    unanswered: ErrorCode = ErrorCode.NONE
    """The first error of a request that has no response (acks=0). The connection resets it."""
    refused_batches: RefusedBatches = field(default_factory=RefusedBatches)
    """Whatever refuses a row of a Produce request notes it here, before the next request is appended."""
    throttled_s: float = 0.0
    """Set by a handler. The connection stops reading for this long and resets the field (KIP-219)."""
    appending: Awaitable[object] | None = None
    """The task that finishes a Produce request that waits before its append. The connection resets the
    field, and serves no other request until the task is done.
    """
    on_close: dict[object, Callable[[], None]] = field(default_factory=dict)
    """Handlers add what must end with the connection, which calls each value once."""
    cut: Callable[[str], None] | None = None
    """Closes the connection at once, and logs the reason."""
    fetch_account: FetchAccount | None = None
    """Set by the first Fetch. The connection closes it."""
    takes_regions: bool = False
    """Whether the connection can send records that stay in their files, as regions."""
    pace: ConsumerPace | None = None
    """Set while a librdkafka consumer reads a backlog."""
    granted: Granted | None = None
    """Kept by `authorization.permits`."""
    trace_id: int = 0
    """Set from the moment that the next request is sampled until it is dispatched."""
    why_not_read: Callable[[RequestContext, str], ErrorCode] | None = None
    """Checks the client's right to read a topic. Set before each fetch reaches its handler, if ACLs apply to the client."""
    may_describe: Callable[[str], bool] | None = None
    """Whether the client may see a topic. Set before each ConsumerGroupHeartbeat reaches its handler, if ACLs apply."""

    @property
    def is_native(self) -> bool:
        """Whether the connection speaks the native protocol, and not Kafka's."""
        return self.kafka_version < 0

    @property
    def is_node(self) -> bool:
        """True for an authenticated node of this cluster. Only nodes may fetch as a replica or call the controller."""
        return self.node_id != NO_NODE
