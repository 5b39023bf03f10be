"""ZooKeeper requests other than writes (`ops`), and their responses.

A read with `watch` sets a one-shot watch for the session. Any response may be an ErrorResult.
"""

from __future__ import annotations

from raftkafka.model.frozen import frozen
from raftkafka.model.zookeeper.acl import Acl, Identity
from raftkafka.model.zookeeper.events import AddWatchMode, WatcherType
from raftkafka.model.zookeeper.ops import ErrorResult, Operation, OperationResult
from raftkafka.model.zookeeper.stat import Stat


@frozen
class Exists:
    """If the node does not exist, the watch fires when it is created."""

    path: str
    watch: bool = False


@frozen
class GetData:
    path: str
    watch: bool = False


@frozen
class GetChildren:
    """getChildren, or getChildren2 where the answer is `with_stat`."""

    path: str
    watch: bool = False
    with_stat: bool = False


@frozen
class GetAcl:
    path: str


@frozen
class GetEphemerals:
    """Lists the session's ephemeral nodes whose paths start with `prefix`; "" and "/" match all."""

    prefix: str


@frozen
class GetAllChildrenNumber:
    """Counts all descendants."""

    path: str


@frozen
class MultiRead:
    """Each read has an answer or an error of its own."""

    reads: tuple[GetData | GetChildren, ...]


@frozen
class Sync:
    """Answered once this node has applied everything committed before the request."""

    path: str


@frozen
class SetWatches:
    """Restores watches after a reconnect. Changes since `relative_zxid` fire immediately (setWatches, setWatches2)."""

    relative_zxid: int
    data: tuple[str, ...] = ()
    exist: tuple[str, ...] = ()
    child: tuple[str, ...] = ()
    persistent: tuple[str, ...] = ()
    persistent_recursive: tuple[str, ...] = ()


@frozen
class AddWatch:
    path: str
    mode: AddWatchMode


@frozen
class CheckWatches:
    path: str
    kind: WatcherType


@frozen
class RemoveWatches:
    path: str
    kind: WatcherType


@frozen
class Auth:
    """Adds an identity to the connection. `auth` is `user:password` under `digest`. A refusal ends the connection."""

    scheme: str
    auth: bytes


@frozen
class WhoAmI:
    pass


@frozen
class Sasl:
    token: bytes | None


@frozen
class Reconfig:
    joining: str
    leaving: str
    new_members: str
    config_id: int


@frozen
class Ping:
    pass


@frozen
class CloseSession:
    pass


@frozen
class Unknown:
    """An operation with an unknown opcode, answered with UNIMPLEMENTED."""

    op_code: int


Request = (
    Operation
    | Exists
    | GetData
    | GetChildren
    | GetAcl
    | GetEphemerals
    | GetAllChildrenNumber
    | MultiRead
    | Sync
    | SetWatches
    | AddWatch
    | CheckWatches
    | RemoveWatches
    | Auth
    | WhoAmI
    | Sasl
    | Reconfig
    | Ping
    | CloseSession
    | Unknown
)


@frozen
class ExistsResult:
    stat: Stat


@frozen
class GetDataResult:
    data: bytes | None
    stat: Stat


@frozen
class GetChildrenResult:
    """Names, not paths, in any order; `stat` where it was asked for."""

    children: tuple[str, ...]
    stat: Stat | None = None


@frozen
class GetAclResult:
    acl: tuple[Acl, ...]
    stat: Stat


@frozen
class GetEphemeralsResult:
    paths: tuple[str, ...]


@frozen
class GetAllChildrenNumberResult:
    count: int


@frozen
class MultiReadResult:
    results: tuple[GetDataResult | GetChildrenResult | ErrorResult, ...]


@frozen
class SyncResult:
    path: str


@frozen
class WhoAmIResult:
    identities: tuple[Identity, ...]


@frozen
class ReconfigResult:
    data: bytes | None
    stat: Stat


@frozen
class SaslResult:
    token: bytes | None


@frozen
class Done:
    """The empty result of pings, watch requests, auth and session close."""


Answer = (
    OperationResult
    | ExistsResult
    | GetDataResult
    | GetChildrenResult
    | GetAclResult
    | GetEphemeralsResult
    | GetAllChildrenNumberResult
    | MultiReadResult
    | SyncResult
    | WhoAmIResult
    | ReconfigResult
    | SaslResult
    | Done
)


@frozen
class Reply:
    """`zxid` is that of the change for a write, otherwise the last one applied here; 0 if the tree was not consulted."""

    answer: Answer
    zxid: int = 0
