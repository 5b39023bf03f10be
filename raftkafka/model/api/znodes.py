"""From a broker to the controller, for its ZooKeeper clients: AlterZkSession (10002), ChangeZnodes (10003),
TouchZkSessions (10004).

Kafka has no such APIs. The response does not carry the result of a change: the broker learns it when it
applies the change.
"""

from __future__ import annotations

from dataclasses import field
from enum import IntEnum
from typing import Annotated, ClassVar

from raftkafka.model.api import Request, Response
from raftkafka.model.api.facts import Effect, Facts, SentBy, ServedBy
from raftkafka.model.encoding.fields import INT32, BrokerId, Int64, Size
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import RaftIndex
from raftkafka.model.zookeeper.acl import Identity
from raftkafka.model.zookeeper.ops import Operation


class SessionStep(IntEnum):
    """The requested change to a session."""

    CREATE = 0
    MOVE = 1
    """The client has reconnected to this broker."""
    END = 2


@frozen
class AlterZkSession(Request["AlterZkSessionResponse"]):
    """Only nodes may send this request, ChangeZnodes and TouchZkSessions. `step` is 0 to open a session, 1 when its
    client has reconnected, and 2 to close it.
    """

    api_key: ClassVar[int] = 10_002
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.CONTROLLER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    session_id: Int64
    password: bytes = field(repr=False)
    timeout_ms: int
    step: SessionStep


@frozen
class AlterZkSessionResponse(Response):
    """The result of a change to a ZooKeeper session. `attached` is the Raft entry that attached the session to its
    broker. The broker waits until it has applied that entry.

    RESOURCE_NOT_FOUND: the session does not exist. SASL_AUTHENTICATION_FAILED: the password is wrong. POLICY_VIOLATION:
    there are too many sessions.
    """

    error_code: ErrorCode = ErrorCode.NONE
    attached: RaftIndex = RaftIndex(-1)


@frozen
class ChangeZnodes(Request["ChangeZnodesResponse"]):
    """A ZooKeeper client's write, forwarded to the controller. `cxid` identifies the change and is unique until the
    broker restarts. `identities` lists the client's authenticated identities.
    """

    api_key: ClassVar[int] = 10_003
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.CONTROLLER, sent_by=SentBy.NODES_FOR_CLIENTS, rows=None)

    broker_id: BrokerId
    session_id: Int64
    cxid: Size
    identities: tuple[Identity, ...]
    change: Annotated[Operation, INT32, "ZooKeeper's opcode; the operation follows the header, in ZooKeeper's encoding"]


@frozen
class ChangeZnodesResponse(Response):
    """NONE: the change is committed. MESSAGE_TOO_LARGE: it does not fit in a Raft entry."""

    error_code: ErrorCode = ErrorCode.NONE


@frozen
class HeardSession:
    session_id: Int64
    age_ms: Size
    """Time since the client's last message."""


@frozen
class TouchZkSessions(Request["TouchZkSessionsResponse"]):
    api_key: ClassVar[int] = 10_004
    facts = Facts(effect=Effect.OVERLAPS, served_by=ServedBy.CONTROLLER, sent_by=SentBy.NODES, rows=None)

    broker_id: BrokerId
    heard: tuple[HeardSession, ...]


@frozen
class TouchZkSessionsResponse(Response):
    error_code: ErrorCode = ErrorCode.NONE
