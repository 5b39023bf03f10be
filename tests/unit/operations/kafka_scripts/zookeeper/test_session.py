"""The scripts' ZooKeeper client against a minimal server; tests/integration covers real nodes."""

from __future__ import annotations

import socket
import threading
from collections.abc import Iterator

import pytest

from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.model.zookeeper.ops import Create, CreateResult, ErrorResult, SetData, SetDataResult
from raftkafka.model.zookeeper.requests import (
    Answer,
    CloseSession,
    Done,
    Exists,
    ExistsResult,
    GetChildren,
    GetChildrenResult,
    GetData,
    GetDataResult,
    Reply,
)
from raftkafka.model.zookeeper.sessions import ConnectResponse
from raftkafka.model.zookeeper.stat import Stat
from raftkafka.operations.kafka_scripts.zookeeper.session import Client, NodeExistsError, NoNodeError, ZookeeperError
from raftkafka.wire.zookeeper.session import ServerSession

PATIENCE_S = 60.0


class Server:
    """Serves connections in turn; closes the first `silent` ones at once, like a node without a quorum."""

    def __init__(self, silent: int = 0) -> None:
        self.nodes: dict[str, bytes] = {"": b""}
        self.refuse: ZkErrorCode | None = None
        self.cut = False
        """Close the connection instead of responding."""
        self._silent = silent
        self._listening = socket.create_server(("127.0.0.1", 0))
        self.address: tuple[str, int] = self._listening.getsockname()
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def close(self) -> None:
        self._listening.shutdown(socket.SHUT_RDWR)
        self._listening.close()
        self._thread.join()

    def _serve(self) -> None:
        while True:
            try:
                connection, _ = self._listening.accept()
            except OSError:
                return
            with connection:
                if self._silent:
                    self._silent -= 1
                    continue
                self._talk(connection)

    def _talk(self, connection: socket.socket) -> None:
        session, received = ServerSession(), b""
        while piece := connection.recv(100):
            received += piece
            given = session.receive(memoryview(received))
            received = received[given.consumed :]
            if given.opening is not None:
                frame = session.encode_connect(ConnectResponse(timeout_ms=9, session_id=7))
                # In two pieces, as a network may deliver it.
                connection.sendall(frame[:5])
                connection.sendall(frame[5:])
            for each in given.requests:
                if self.cut:
                    return
                connection.sendall(session.encode_reply(each, Reply(answer=self._answer(each.request))))

    def _answer(self, request: object) -> Answer:
        if self.refuse is not None:
            return ErrorResult(code=self.refuse)
        match request:
            case CloseSession():
                return Done()
            case Create(path=path, data=data):
                if path in self.nodes:
                    return ErrorResult(code=ZkErrorCode.NODEEXISTS)
                if path.rpartition("/")[0] not in self.nodes:
                    return ErrorResult(code=ZkErrorCode.NONODE)
                self.nodes[path] = data or b""
                return CreateResult(path=path)
            case Exists(path=path) | GetData(path=path) | GetChildren(path=path) | SetData(path=path):
                if path not in self.nodes:
                    return ErrorResult(code=ZkErrorCode.NONODE)
        match request:
            case Exists():
                return ExistsResult(stat=Stat())
            case GetData():
                return GetDataResult(data=self.nodes[path], stat=Stat(version=3))
            case GetChildren():
                return GetChildrenResult(
                    children=tuple(each.rpartition("/")[2] for each in self.nodes if each.rpartition("/")[0] == path)
                )
            case SetData(version=version, data=data):
                if version not in (-1, 3):
                    return ErrorResult(code=ZkErrorCode.BADVERSION)
                self.nodes[path] = data or b""
                return SetDataResult(stat=Stat())
        raise AssertionError(request)


@pytest.fixture
def server() -> Iterator[Server]:
    server = Server()
    yield server
    server.close()


def connect(server: Server, chroot: str = "") -> Client:
    return Client.connect([server.address], chroot=chroot, timeout_s=PATIENCE_S)


def test_nodes_are_written_and_read_below_the_chroot(server: Server) -> None:
    server.nodes["/kafka"] = b""
    with connect(server, "/kafka") as client:
        client.create("/admin/delete_topics/x", b"1", makepath=True)
        client.create("/admin/delete_topics/y", b"", makepath=True)
        assert client.get("/admin/delete_topics/x")[0] == b"1"
        client.set("/admin/delete_topics/x", b"2", version=client.get("/admin/delete_topics/x")[1].version)
        assert set(client.get_children("/admin/delete_topics")) == {"x", "y"}
        assert client.exists("/admin")
        assert not client.exists("/brokers")
    assert server.nodes["/kafka/admin/delete_topics/x"] == b"2"


def test_refusals_have_the_names_of_zookeeper(server: Server) -> None:
    with connect(server) as client:
        client.create("/a", b"")
        with pytest.raises(NodeExistsError, match="KeeperErrorCode = NodeExists for /a"):
            client.create("/a", b"")
        with pytest.raises(NoNodeError, match="KeeperErrorCode = NoNode for /b"):
            client.create("/b/c", b"")
        with pytest.raises(ZookeeperError, match="KeeperErrorCode = BadVersion for /a"):
            client.set("/a", b"", version=8)
        server.refuse = ZkErrorCode.NOAUTH
        with pytest.raises(ZookeeperError, match="NoAuth: beyond loopback the port only reads"):
            client.set("/a", b"")


def test_a_lost_connection_is_an_error_and_leaves_the_outcome_open(server: Server) -> None:
    with connect(server) as client:
        server.cut = True
        with pytest.raises(ZookeeperError, match="KeeperErrorCode = ConnectionLoss for /a"):
            client.create("/a", b"")


def test_a_server_without_a_quorum_is_asked_again() -> None:
    server = Server(silent=2)
    with connect(server) as client:
        assert client.exists("")
    server.close()


def test_without_a_session_the_client_gives_up() -> None:
    server = Server(silent=1_000_000)
    with pytest.raises(TimeoutError):
        Client.connect([server.address], chroot="", timeout_s=0)
    server.close()
    with pytest.raises(ConnectionRefusedError):
        Client.connect([server.address], chroot="", timeout_s=PATIENCE_S)
