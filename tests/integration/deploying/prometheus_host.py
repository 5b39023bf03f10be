"""A host with a real Prometheus on loopback, behind stand-ins for SSH, systemctl and journalctl, and a node to scrape."""

from __future__ import annotations

import base64
import http.server
import os
import shutil
import ssl
import subprocess
import sys
import threading
from collections.abc import Mapping
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final

from raftkafka.operations.authority_files import ensure_authority, read_authority
from raftkafka.operations.deploy import packaged
from raftkafka.operations.deploy.remote.prometheus import Prometheus
from raftkafka.operations.deploy.remote.session import Finished
from raftkafka.security.authority import issue
from tests.support.waiting import wait_until

DEPLOYMENT: Final = "ours"
PASSWORD: Final = "right"
CONFIG: Final = "# Ours\nscrape_configs:\n  # Own\n  - job_name: own\n"
_SYSTEMCTL: Final = """#!/bin/sh
case $1 in
  show) cat PLACE/pid ;;
  cat) echo ExecStart=/usr/bin/prometheus --config.file=PLACE/etc/prometheus.yml ;;
  reload) wc -c <PLACE/log >PLACE/since; kill -HUP "$(cat PLACE/pid)" ;;
esac
"""
_JOURNALCTL: Final = '#!/bin/sh\ntail -c "+$(cat PLACE/since)" PLACE/log\n'


class _Node(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        login = base64.b64encode(f"prometheus:{PASSWORD}".encode()).decode()
        self.send_response(200 if self.headers["Authorization"] == f"Basic {login}" else 401)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class PrometheusHost:
    """It is also the `Ssh` and the `Session` of the code under test."""

    def __init__(self, place: Path, ends: ExitStack) -> None:
        self.place, self._ends = place, ends
        self.config, self.folder = place / "etc/prometheus.yml", place / "etc/raftkafka"
        for name in ("etc", "bin"):
            (place / name).mkdir()
        self.config.write_text(CONFIG)
        (place / "pid").write_text("0")
        self.program("systemctl", _SYSTEMCTL)
        self.program("journalctl", _JOURNALCTL)
        ensure_authority(place / "certs", datetime.now(UTC))
        issued = issue(read_authority(place / "certs"), "node", datetime.now(UTC), hosts=["127.0.0.1"], days=2)
        self.keystore = place / "node.pem"
        self.keystore.write_bytes(issued.key + issued.certificate)
        self._node = self._serve_node()

    def program(self, name: str, script: str) -> None:
        (self.place / "bin" / name).write_text(script.replace("PLACE", str(self.place)))
        (self.place / "bin" / name).chmod(0o755)

    def start(self, *flags: str) -> None:
        log = self.place / "log"
        with log.open("wb") as output:
            command = ["prometheus", "--config.file", "etc/prometheus.yml", *flags]
            self._process = self._ends.enter_context(subprocess.Popen(command, cwd=self.place, stderr=output))
        self._ends.callback(self._process.kill)
        (self.place / "pid").write_text(str(self._process.pid))
        wait_until(lambda: "Server is ready" in log.read_text() or self._process.poll(), "Prometheus is ready")
        assert self._process.poll() is None, log.read_text()

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()
        (self.place / "pid").write_text("0")

    def connect(self) -> Prometheus:
        shutil.rmtree(self.place / "run", ignore_errors=True)
        (self.place / "run").mkdir()
        return Prometheus(self, "monitor.test", self._ends)

    def compared(self, password: str = PASSWORD, **changed: bytes) -> Prometheus:
        files = {f"rules/{name}": content for name, content in packaged.rules().items()} | {
            "ca.pem": (self.place / "certs/ca.pem").read_bytes(),
            "password": f"{password}\n".encode(),
            "targets.yml": f"- targets: ['127.0.0.1:{self._node.server_port}']\n".encode(),
            **changed,
        }
        cluster = SimpleNamespace(deployment=DEPLOYMENT)
        prometheus = self.connect()
        prometheus.compare(SimpleNamespace(cluster=cluster, content=lambda name: files[name.partition("/")[2]]))
        return prometheus

    def files(self) -> dict[Path, tuple[int, bytes]]:
        paths = (self.place / "etc").rglob("*")
        return {each: (each.stat().st_mode, each.read_bytes() if each.is_file() else b"") for each in paths}

    def probe(self, host: str | None) -> dict[str, list[str]]:
        return {"root": ["direct"], "python": [sys.executable]}

    def put(self, files: Mapping[str, bytes], directory: str = ".") -> None:
        for name, content in files.items():
            path = self.place / "run" / directory / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)

    def run(self, *command: object, **_: Any) -> Finished:
        variables = {**os.environ, "PATH": f"{self.place}/bin:{os.environ['PATH']}"}
        words = [*map(str, command)]
        done = subprocess.run(words, cwd=self.place / "run", env=variables, capture_output=True, text=True, check=False)
        return Finished(code=done.returncode, out=done.stdout.removesuffix("\n"), reason=done.stderr.strip())

    def output(self, *command: object) -> str:
        done = self.run(*command)
        assert done.code == 0, done
        return done.out

    def close(self) -> None:
        pass

    def _serve_node(self) -> http.server.HTTPServer:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.keystore)
        server = self._ends.enter_context(http.server.HTTPServer(("127.0.0.1", 0), _Node))
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self._ends.callback(server.shutdown)
        return server
