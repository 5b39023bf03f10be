"""What a request class declares about its API. The listeners, the dispatch, the routes and the client derive from it."""

from __future__ import annotations

from enum import Enum, auto
from typing import Final

from raftkafka.model.api import purposes
from raftkafka.model.frozen import frozen


class Effect(Enum):
    """What a request does to the cluster, and so how a connection treats it."""

    READS = auto()
    """It changes nothing. A closed connection cancels its handler, and a node may send it twice."""
    WRITES = auto()
    """Its handler always finishes. A Kafka client's next request waits for the response, so that it sees the write.

    This is the safe choice for every API that changes something.
    """
    OVERLAPS = auto()
    """Its handler always finishes, but the next request does not wait for it.

    This is for an API that has its effect before the next request is read (Produce), or that may wait for long (JoinGroup).
    It also suffices for one that Kafka's protocol lacks, because a native client orders its requests itself.
    """


class ServedBy(Enum):
    """Where the response to a request is decided."""

    CONNECTION = auto()
    """The listener, as a part of the handshake. It has no handler."""
    RECEIVER = auto()
    """The node that receives it. Its handler may ask other nodes, or refuse what it does not lead."""
    CONTROLLER = auto()
    """A service of the controller. Any node forwards a client's request there."""


class SentBy(Enum):
    """Which callers a node accepts a request from."""

    ANYONE = auto()
    """Nodes, and clients that have the rights of the API's row in `handlers/authorization/table.py`."""
    NODES = auto()
    """Only an authenticated node, and only with its own id in the field `broker_id`."""
    NODES_FOR_CLIENTS = auto()
    """As `NODES`, but a node may send it in an Envelope, so that the controller checks the rights of its client."""


@frozen
class Rows:
    """The parts of a request that are answered one by one, each with its own error."""

    asked: str
    """The field of the request that has them."""
    answered: str
    """The field of the response that answers them."""
    name_topics: bool = False
    """Whether a row names a topic, so that a test cluster can choose it by that."""


BY_PARTITION: Final = Rows(asked="partitions", answered="partitions", name_topics=True)
BY_TOPIC: Final = Rows(asked="topics", answered="topics", name_topics=True)
BY_RESOURCE: Final = Rows(asked="resources", answered="resources", name_topics=True)
BY_GROUP: Final = Rows(asked="groups", answered="groups")


@frozen
class Facts:
    """The facts of one API. Those that no value would be safe for have no default."""

    effect: Effect
    served_by: ServedBy
    sent_by: SentBy
    rows: Rows | None
    """None if the request is refused only as a whole, or if its class overrides `refusal`."""
    purpose: str = purposes.FORWARD
    """The connection on which a node forwards a client's request to the controller."""

    @property
    def only_reads(self) -> bool:
        return self.effect is Effect.READS
