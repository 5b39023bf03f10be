"""Security properties of a client, and the certificates and the token issuer that they name."""

from __future__ import annotations

import json
import ssl
import threading
from base64 import b64decode
from contextlib import contextmanager
from datetime import UTC, datetime
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

from raftkafka.security.authority import issue, new_authority

LOGIN = "security.protocol=sasl_plaintext\nsasl.mechanisms=plain\n"
TOKENS = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
TLS = "security.protocol=ssl\n"
TRUSTING = f"{TLS}ssl.ca.location=ca.crt\n"
JAAS = 'sasl.jaas.config = PlainLoginModule required \\\n    username="ann" \\\n    password="grün";  \n'


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    """A working directory with NAME.key, NAME.crt, and both in NAME.pem."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("KAFKA_OPTS", raising=False)
    now = datetime.now(UTC)
    issued = {name: new_authority(name, now) for name in ("ca", "other")}
    issued["ann"] = issue(issued["ca"], "ann", now, days=1)
    issued["broker"] = issue(issued["ca"], "broker", now, hosts=["broker", "127.0.0.1"], days=1)
    for name, each in issued.items():
        for suffix, content in (("key", each.key), ("crt", each.certificate), ("pem", each.key + each.certificate)):
            Path(f"{name}.{suffix}").write_bytes(content)


def inline(path):
    return Path(path).read_text().replace("\n", "\\n")


def broker_context():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("broker.pem")
    context.load_verify_locations("ca.crt")
    context.verify_mode = ssl.CERT_OPTIONAL
    return context


class Issuer(BaseHTTPRequestHandler):
    """Its token repeats the request."""

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        client = b64decode(self.headers["Authorization"].removeprefix("Basic ")).decode()
        self.send_response_only(200)
        self.end_headers()
        self.wfile.write(json.dumps({"access_token": f"{client} {body}"}).encode())


@contextmanager
def issuer():
    with HTTPServer(("127.0.0.1", 0), Issuer) as server:
        server.socket = broker_context().wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield f"https://127.0.0.1:{server.server_port}/token"
        finally:
            server.shutdown()
            thread.join()
