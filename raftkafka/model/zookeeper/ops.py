"""ZooKeeper's write operations and their results.

A version must match the node's, unless it is ANY_VERSION. Data may be None, which ZooKeeper distinguishes from
empty. Results are in the order of the operations; a Multi is atomic.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.model.zookeeper.acl import Acl
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.stat import Stat

ANY_VERSION: Final = -1
NO_TTL: Final = -1


@frozen
class Create:
    """create, create2, createContainer and createTTL. For a sequential node, the number is appended to the path."""

    path: str
    data: bytes | None
    acl: tuple[Acl, ...]
    mode: CreateMode = CreateMode.PERSISTENT
    ttl_ms: int = NO_TTL
    with_stat: bool = False
    """All but the oldest form are answered with the new node's Stat."""


@frozen
class Delete:
    path: str
    version: int = ANY_VERSION


@frozen
class SetData:
    path: str
    data: bytes | None
    version: int = ANY_VERSION


@frozen
class SetAcl:
    """Replaces the ACL of a znode. `version` is compared with the Stat's aversion."""

    path: str
    acl: tuple[Acl, ...]
    version: int = ANY_VERSION


@frozen
class Check:
    """Fails unless the node exists with this version, and changes nothing. Used within a Multi."""

    path: str
    version: int = ANY_VERSION


SingleOp = Create | Delete | SetData | SetAcl | Check
"""A Multi may contain any of these except SetAcl, which ZooKeeper's format does not allow."""


@frozen
class Multi:
    operations: tuple[SingleOp, ...]


Operation = SingleOp | Multi


@frozen
class CreateResult:
    """A created znode: `path` with the number of a sequential node; `stat` where the operation asked for it."""

    path: str
    stat: Stat | None = None


@frozen
class DeleteResult:
    pass


@frozen
class SetDataResult:
    stat: Stat


@frozen
class SetAclResult:
    stat: Stat


@frozen
class CheckResult:
    pass


@frozen
class ErrorResult:
    """In a failed Multi, operations before the failed one report OK and later ones RUNTIMEINCONSISTENCY."""

    code: ZkErrorCode


SingleResult = CreateResult | DeleteResult | SetDataResult | SetAclResult | CheckResult | ErrorResult


@frozen
class MultiResult:
    results: tuple[SingleResult, ...]

    @property
    def failed(self) -> bool:
        return any(isinstance(result, ErrorResult) for result in self.results)


OperationResult = SingleResult | MultiResult


def failed_multi(count: int, at: int, code: ZkErrorCode) -> MultiResult:
    """The answer to a Multi of `count` operations of which number `at` was refused."""
    before, behind = ZkErrorCode.OK, ZkErrorCode.RUNTIMEINCONSISTENCY
    codes = (*(before for _ in range(at)), code, *(behind for _ in range(at + 1, count)))
    return MultiResult(results=tuple(ErrorResult(code=each) for each in codes))
