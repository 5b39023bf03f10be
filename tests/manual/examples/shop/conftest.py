import json
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from queue import Queue
from threading import Event, Thread

import pytest


class Partner(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.calls.put((self.path, json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
        self.server.may_respond.wait()
        self.send_response(204)
        self.end_headers()


@pytest.fixture
def partner(settings):
    """The partner's service, which notes its `calls`."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Partner) as server:
        server.calls, server.may_respond = Queue(), Event()
        server.may_respond.set()
        settings.PARTNER_URL = f"http://127.0.0.1:{server.server_port}"
        Thread(target=server.serve_forever, args=[0.01]).start()
        yield server
        server.may_respond.set()
        server.shutdown()
