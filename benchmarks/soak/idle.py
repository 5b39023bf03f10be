"""The memory that one node keeps for connections that have each written 1 MB, and then stay idle."""

from __future__ import annotations

import asyncio
import resource
import socket
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

from benchmarks.crowd import connect, tls_context
from benchmarks.figures import Figure, at_most
from benchmarks.load.brokers import tls_stores
from benchmarks.load.control import Control
from benchmarks.nodes import NodeProcess, cluster
from benchmarks.soak.churn import PATIENCE_S
from benchmarks.soak.leaks import REST_S
from benchmarks.soak.visitors import API_VERSIONS, Target, produce, produce_error, response

CONNECTIONS: Final = 10_000
COST_MAX_KB: Final = 40
TLS_COST_MAX_KB: Final = 70
"""OpenSSL keeps 33 kB after the handshake, and 22 kB for a record, beside the 8 kB of a plain connection."""
_AT_ONCE: Final = 20
_PER_TOPIC: Final = 500
"""Each topic is deleted after so many writes, which bounds the use of the disk."""


def measure(directory: Path, count: int, *, tls: bool) -> Figure:
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    if most < 2 * count:
        raise SystemExit(f"{count} connections need {2 * count} descriptors, but `ulimit -Hn` is {most}")
    authority, stores = tls_stores(directory)
    context = tls_context(authority if tls else None)
    room = {"max.connections": count + 100, "max.connections.per.ip": count + 100, "connections.max.idle.ms": 3_600_000}
    with cluster(1, parent=directory, with_tls_port=True, **stores, **room) as nodes, ExitStack() as stack:
        asyncio.run(nodes[0].ready(PATIENCE_S))
        node, links = nodes[0], list[socket.socket]()
        stack.enter_context(_explained(node, links))
        before_mb = node.resident_mb()
        while len(links) < count:
            target = Target(node.tls_port if tls else node.port, context, f"idle-{len(links)}", 0)
            with Control([node.port], None) as control:  # the last connection will need its place
                if links:
                    control.delete(f"idle-{len(links) - _PER_TOPIC}")
                control.create(target.topic, 1, {})
            until = min(count, len(links) + _PER_TOPIC)
            while more := min(_AT_ONCE, until - len(links)):
                links += [_greeted(stack.enter_context(connect(target.port, context))) for _ in range(more)]
                _write(links[-more:], target)
        time.sleep(REST_S)
        after_mb = node.resident_mb()
        for link in links:  # a connection that the node has closed would cost nothing
            _greeted(link)
    name = f"soak: {count:,} idle connections, {'TLS' if tls else 'plaintext'}"
    remarks = {"before_mb": round(before_mb), "after_mb": round(after_mb)}
    return at_most(
        TLS_COST_MAX_KB if tls else COST_MAX_KB, name, "kB each", (after_mb - before_mb) * 1_000 / count, remarks
    )


@contextmanager
def _explained(node: NodeProcess, links: Sequence[socket.socket]) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        log = node.logged()
        error.add_note(f"{len(links)} connections were open; the end of the node's log:\n{log[-3000:]}")
        raise


def _greeted(link: socket.socket) -> socket.socket:
    """A client's first request has a deadline, which 20 large writes can miss on a busy machine."""
    link.sendall(API_VERSIONS)
    response(link)
    return link


def _write(links: Sequence[socket.socket], target: Target) -> None:
    request = produce(target, 1_000_000)
    for link in links:
        link.sendall(request)
    for link in links:
        if code := produce_error(link, target):
            raise RuntimeError(f"a write has failed with error code {code}")
