"""Reserves loopback ports, so that a node restarts on the same address.

A bound socket that never listens keeps the kernel from assigning its port and refuses connections. With
SO_REUSEADDR, Linux still lets a server bind the same port.
"""

from __future__ import annotations

import socket
import sys

from raftkafka.model.frozen import frozen
from raftkafka.operations.local.layout import HOST
from raftkafka.testing.errors import ClusterError


class ReservedPort:
    """A TCP port that is held for a test cluster. `number` is free for our own servers until `release`."""

    def __init__(self, number: int = 0) -> None:
        self._socket = socket.socket()
        self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            self._socket.bind((HOST, number))
        except OSError as error:
            self.release()
            raise ClusterError(f"port {number} cannot be used ({error.strerror}); is another suite running?") from None
        self.number: int = self._socket.getsockname()[1]
        if sys.platform != "linux":
            # Other systems do not let the server bind a reserved port.
            self.release()

    def release(self) -> None:
        self._socket.close()


@frozen
class Door:
    """`outside` is where others connect, `inside` where the node listens; a proxy stands between where they differ."""

    outside: ReservedPort
    inside: ReservedPort

    @staticmethod
    def of(*, gated: bool, number: int = 0) -> Door:
        outside = ReservedPort(number)
        return Door(outside=outside, inside=ReservedPort() if gated else outside)


@frozen
class NodePorts:
    client: Door
    raft: Door
    http: ReservedPort

    @staticmethod
    def of(*, gated: bool, client_port: int = 0) -> NodePorts:
        return NodePorts(
            client=Door.of(gated=gated, number=client_port), raft=Door.of(gated=gated), http=ReservedPort()
        )

    @property
    def all(self) -> tuple[ReservedPort, ...]:
        return self.client.outside, self.client.inside, self.raft.outside, self.raft.inside, self.http

    def release(self) -> None:
        for port in self.all:
            port.release()
