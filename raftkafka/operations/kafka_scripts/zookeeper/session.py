"""A minimal ZooKeeper client for the scripts: one connection, one request at a time, no watches.

A script finishes in seconds, so the session needs no pings. A lost connection ends it and leaves the outcome of a
pending change unknown.
"""

from __future__ import annotations

import contextlib
import socket
import time
from collections.abc import Sequence
from types import TracebackType
from typing import Any, Final, Self

from raftkafka.model.errors import ProtocolError, RaftKafkaError
from raftkafka.model.zookeeper.acl import OPEN_ACL
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.modes import CreateMode
from raftkafka.model.zookeeper.ops import Create, ErrorResult, SetData
from raftkafka.model.zookeeper.requests import CloseSession, Exists, GetChildren, GetData, Request
from raftkafka.model.zookeeper.sessions import ConnectRequest, ConnectResponse
from raftkafka.model.zookeeper.stat import Stat
from raftkafka.wire.zookeeper.session import ClientSession, Outcome

_CONNECT_S: Final = 10.0
_RETRY_S: Final = 0.2
_RECEIVE_BYTES: Final = 65_536
_ANY_VERSION: Final = -1
_NAMES: Final = {
    ZkErrorCode.BADARGUMENTS: "BadArguments",
    ZkErrorCode.BADVERSION: "BadVersion",
    ZkErrorCode.CONNECTIONLOSS: "ConnectionLoss",
    ZkErrorCode.INVALIDACL: "InvalidACL",
    ZkErrorCode.NOAUTH: "NoAuth",
    ZkErrorCode.NODEEXISTS: "NodeExists",
    ZkErrorCode.NONODE: "NoNode",
    ZkErrorCode.NOTEMPTY: "NotEmpty",
    ZkErrorCode.QUOTAEXCEEDED: "QuotaExceeded",
    ZkErrorCode.SESSIONEXPIRED: "SessionExpired",
    ZkErrorCode.UNIMPLEMENTED: "Unimplemented",
}
"""The error names in ZooKeeper's own exceptions."""

Address = tuple[str, int]


class ZookeeperError(RaftKafkaError):
    """The server refused a request or was unreachable."""


class NoNodeError(ZookeeperError):
    pass


class NodeExistsError(ZookeeperError):
    pass


class Client:
    """Use it as a context manager; leaving the block ends the session. Paths are below `chroot`, which is "" for none."""

    def __init__(self, connection: socket.socket, session: ClientSession, chroot: str) -> None:
        self._connection = connection
        self._session = session
        self._chroot = chroot
        self._received = bytearray()
        self._xid = 0

    @classmethod
    def connect(cls, servers: Sequence[Address], *, chroot: str, timeout_s: float) -> Client:
        """A session with the first server that grants one; a server without a quorum closes the connection.

        Raises:
            ConnectionRefusedError: no server listens.
            TimeoutError: no session within `timeout_s`.
        """
        deadline = time.monotonic() + timeout_s
        while True:
            listening = False
            for address in servers:
                try:
                    connection = socket.create_connection(address, timeout=_CONNECT_S)
                except OSError:
                    continue
                listening = True
                connection.settimeout(timeout_s)
                client = cls(connection, ClientSession(), chroot)
                try:
                    client._open(int(timeout_s * 1000))
                except OSError, ProtocolError, ZookeeperError:
                    connection.close()
                    continue
                return client
            if not listening:
                raise ConnectionRefusedError
            if time.monotonic() > deadline:
                raise TimeoutError
            time.sleep(_RETRY_S)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        try:
            self._connection.settimeout(_CONNECT_S)
            self._ask(CloseSession(), "")
        except ZookeeperError:
            pass  # it times out on the servers
        finally:
            self._connection.close()

    def exists(self, path: str) -> bool:
        try:
            self._ask(Exists(path=self._chroot + path), path)
        except NoNodeError:
            return False
        return True

    def get(self, path: str) -> tuple[bytes | None, Stat]:
        """Raises NoNodeError."""
        answer = self._ask(GetData(path=self._chroot + path), path)
        return answer.data, answer.stat

    def get_children(self, path: str) -> tuple[str, ...]:
        """Names, in any order. Raises NoNodeError."""
        children: tuple[str, ...] = self._ask(GetChildren(path=self._chroot + path), path).children
        return children

    def set(self, path: str, data: bytes, *, version: int = _ANY_VERSION) -> None:
        """Raises NoNodeError, and ZookeeperError where the node has another version."""
        self._ask(SetData(path=self._chroot + path, data=data, version=version), path)

    def create(self, path: str, data: bytes, *, sequence: bool = False, makepath: bool = False) -> None:
        """Raises NodeExistsError, and NoNodeError where the parent is missing and `makepath` does not make it."""
        mode = CreateMode.PERSISTENT_SEQUENTIAL if sequence else CreateMode.PERSISTENT
        request = Create(path=self._chroot + path, data=data, acl=OPEN_ACL, mode=mode)
        try:
            self._ask(request, path)
        except NoNodeError:
            parent = path.rpartition("/")[0]
            if not makepath or not parent:
                raise
            with contextlib.suppress(NodeExistsError):  # another client was quicker
                self.create(parent, b"", makepath=True)
            self._ask(request, path)

    def create_ephemeral(self, path: str, data: bytes) -> None:
        """The node ends with the session, which the caller keeps alive with requests. Raises as `create`."""
        self._ask(Create(path=self._chroot + path, data=data, acl=OPEN_ACL, mode=CreateMode.EPHEMERAL), path)

    def _open(self, timeout_ms: int) -> None:
        """Raises OSError, ProtocolError, ZookeeperError."""
        self._connection.sendall(self._session.encode_connect(ConnectRequest(timeout_ms=timeout_ms)))
        answer = self._next()
        if not isinstance(answer, ConnectResponse) or answer.refused:
            raise ZookeeperError("the session was refused")

    def _ask(self, request: Request, path: str) -> Any:
        """The answer, of the type that belongs to the request; `path` is for messages. Raises ZookeeperError."""
        self._xid += 1
        try:
            self._connection.sendall(self._session.encode_request(self._xid, request))
            while not isinstance(outcome := self._next(), Outcome):
                pass  # an event: nothing is watched
        except OSError, ProtocolError:
            raise _error(ZkErrorCode.CONNECTIONLOSS, path) from None
        answer = outcome.reply.answer
        if isinstance(answer, ErrorResult):
            if answer.code is ZkErrorCode.NOAUTH and isinstance(request, GetData | GetChildren | Exists):
                raise ZookeeperError(
                    f"KeeperErrorCode = NoAuth for {path}: the ACLs do not let anonymous users read it"
                )
            raise _error(answer.code, path)
        return answer

    def _next(self) -> object:
        """The next message. Raises OSError and ProtocolError."""
        while True:
            found, consumed = self._session.receive(memoryview(bytes(self._received)))
            del self._received[:consumed]
            if found:
                assert len(found) == 1, "one request at a time has one answer"
                return found[0]
            received = self._connection.recv(_RECEIVE_BYTES)
            if not received:
                raise ConnectionResetError
            self._received += received


def _error(code: ZkErrorCode, path: str) -> ZookeeperError:
    if code is ZkErrorCode.NOAUTH:
        return ZookeeperError(
            "KeeperErrorCode = NoAuth: beyond loopback the port only reads, unless zookeeper.writable=true"
        )
    kind = {ZkErrorCode.NONODE: NoNodeError, ZkErrorCode.NODEEXISTS: NodeExistsError}.get(code, ZookeeperError)
    return kind(f"KeeperErrorCode = {_NAMES.get(code, code.name)}" + (f" for {path}" if path else ""))
