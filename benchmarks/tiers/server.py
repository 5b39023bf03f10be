"""A small S3 server on loopback: `python -m benchmarks.tiers.server DIRECTORY` prints its port.

It sends objects with `sendfile`, checks no signature and syncs nothing, so it leaves the cores to the node. `POST /conditions`
sets its delay and bandwidth, and `GET /counts` reports what it has served.
"""

from __future__ import annotations

import json
import os
import re
import socket
import sys
import threading
import time
from collections import Counter
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import parse_qs, unquote, urlsplit

PIECE_BYTES: Final = 512 << 10
"""A limited bandwidth is spent in pieces of this size."""
_CREDIT_S: Final = 0.01
"""A transfer makes up for so much lost time, because timers fire late."""
_MODIFIED: Final = "Thu, 01 Jan 2026 00:00:00 GMT"


class Conditions(NamedTuple):
    """`delay_s` passes before the first byte. A rate of 0 is unlimited. A store that is down closes every connection."""

    delay_s: float = 0
    connection_bytes_per_s: float = 0
    total_bytes_per_s: float = 0
    is_down: bool = False


class Server(ThreadingHTTPServer):
    request_queue_size = 1_024

    def __init__(self, root: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.root = root
        self.conditions = Conditions()
        self.changed = threading.Event()
        self.lock = threading.Lock()
        self.counts = Counter[str]()
        self.sent: set[tuple[Path, int]] = set()
        self.free_at = 0.0


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Server

    def handle(self) -> None:
        with suppress(ConnectionError):
            super().handle()

    def log_message(self, *_: object) -> None:
        pass

    def serve(self) -> None:
        server, url = self.server, urlsplit(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if url.path == "/conditions":
            server.conditions, changed, server.changed = (
                Conditions(*json.loads(body)),
                server.changed,
                threading.Event(),
            )
            server.sent.clear()
            changed.set()
            return self._answer(200)
        if url.path == "/counts":
            return self._answer(200, json.dumps(server.counts).encode())
        self._count(requests=1)
        server.changed.wait(server.conditions.delay_s)
        path = server.root / unquote(url.path).strip("/")
        if server.conditions.is_down or not path.resolve().is_relative_to(server.root):
            return self.connection.shutdown(socket.SHUT_RDWR)
        if self.command == "PUT":
            return self._put(path, body)
        if self.command == "GET":
            return self._list(path, parse_qs(url.query).get("prefix", [""])[0]) if url.query else self._get(path)
        keys = re.findall("<Key>(.*?)</Key>", body.decode())
        for each in [path / key for key in keys if ".." not in key] or [path]:
            each.unlink(missing_ok=True)
        deleted = "".join(f"<Deleted><Key>{key}</Key></Deleted>" for key in keys)
        return self._answer(200, f"<DeleteResult>{deleted}</DeleteResult>".encode())

    do_GET = do_PUT = do_POST = do_DELETE = serve  # noqa: N815 - the base class looks for these names

    def _put(self, path: Path, body: bytes) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        (unfinished := self.server.root / f"put-{threading.get_ident()}").write_bytes(body)
        with self.server.lock:
            tag = _tag(path.stat()) if path.exists() else None
            if holds := self.headers.get("If-Match", tag) == tag and not (tag and "If-None-Match" in self.headers):
                tag = _tag(unfinished.replace(path).stat())
        self._count(put_bytes=len(body))
        self._answer(200 if holds else 412, ETag=tag or "")

    def _get(self, path: Path) -> None:
        if not path.is_file():
            return self._answer(404, b"<Error><Code>NoSuchKey</Code></Error>")
        with path.open("rb", buffering=0) as file:
            status = os.fstat(file.fileno())
            headers, span = {"ETag": _tag(status), "Last-Modified": _MODIFIED}, range(status.st_size)
            if asked := re.fullmatch(r"bytes=(\d+)-(\d+)", self.headers.get("Range", "")):
                span = span[int(asked[1]) : int(asked[2]) + 1]
                headers["Content-Range"] = f"bytes {span.start}-{span.stop - 1}/{status.st_size}"
            self._answer(206 if asked else 200, **headers, **{"Content-Length": str(len(span))})
            self._count(get_bytes=len(span), repeated_bytes=len(span) * ((path, span.start) in self.server.sent))
            self.server.sent.add((path, span.start))
            return self._send(file.fileno(), span)

    def _send(self, descriptor: int, span: range) -> None:
        server, (_, own_rate, total_rate, _) = self.server, self.server.conditions
        due_at, position = time.monotonic(), span.start
        while left := span.stop - position:
            if own_rate or total_rate:
                left = min(left, PIECE_BYTES)
                with server.lock:
                    server.free_at = max(server.free_at, time.monotonic() - _CREDIT_S) + (
                        total_rate and left / total_rate
                    )
                    due_at = max(due_at + (own_rate and left / own_rate), server.free_at)
                time.sleep(max(0, due_at - time.monotonic()))
            position += os.sendfile(self.connection.fileno(), descriptor, position, left)

    def _list(self, bucket: Path, prefix: str) -> None:
        rows = [
            f"<Contents><Key>{each.relative_to(bucket)}</Key><Size>{each.stat().st_size}</Size>"
            "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
            for each in sorted((bucket / prefix.replace("..", "")).rglob("*"))
            if each.is_file()
        ]
        self._answer(200, f"<ListBucketResult>{''.join(rows)}</ListBucketResult>".encode())

    def _count(self, **amounts: int) -> None:
        with self.server.lock:
            self.server.counts.update(amounts)

    def _answer(self, status: int, body: bytes = b"", **headers: str) -> None:
        lines = "".join(f"{name}: {value}\r\n" for name, value in ({"Content-Length": len(body)} | headers).items())
        self.wfile.write(f"HTTP/1.1 {status} -\r\n{lines}\r\n".encode() + body)


def _tag(status: os.stat_result) -> str:
    return f'"{status.st_ino}-{status.st_mtime_ns}"'


if __name__ == "__main__":
    with Server(Path(sys.argv[1]).resolve()) as running:
        print(running.server_port, flush=True)
        threading.Thread(target=running.serve_forever, daemon=True).start()
        sys.stdin.read()  # it ends with its parent
        os._exit(0)
