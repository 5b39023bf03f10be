"""The limits of HTTP requests, in the shared module and for each of its callers."""

from __future__ import annotations

import asyncio
import gzip
import logging
import socket
import ssl
import threading
from base64 import b64encode
from contextlib import contextmanager, suppress
from dataclasses import replace
from datetime import UTC, datetime
from socketserver import StreamRequestHandler, ThreadingTCPServer
from types import SimpleNamespace

import httpx2
import pytest

from raftkafka.adapters import oauth
from raftkafka.client.connection import tokens
from raftkafka.client.http_proxies import proxy_of
from raftkafka.client.http_request import (
    REDIRECTS_MAX,
    HttpLimits,
    HttpRequest,
    NoResponseError,
    origin,
    send,
    send_blocking,
)
from raftkafka.model.api.links import SourceTokens
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.local.processes import readiness_at
from raftkafka.operations.local.status import _metrics_of
from raftkafka.operations.pod import kubernetes_api
from raftkafka.schemas import transport
from raftkafka.schemas.errors import RegistryError
from raftkafka.security.authority import issue, new_authority
from raftkafka.settings.sasl import OAuthSettings
from tests.support.outside_services import Clock
from tests.support.security.issuers import key_set, published
from tests.support.waiting import eventually

LIMITS = HttpLimits(total_s=60, wait_s=60, response_bytes=1_000)
INDIRECT = replace(LIMITS, is_outside=True, follows_redirects=True)
OK = b"HTTP/1.1 200 OK\r\n\r\n"
CHUNKED = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
FAR = "service.invalid"
"""Only a proxy of the test gets this name."""
TOKEN = OK + b'{"access_token": "t"}'


def redirect(url, status=302):
    return f"HTTP/1.1 {status} Found\r\nLocation: {url}\r\n\r\n".encode()


class Handler(StreamRequestHandler):
    def handle(self):
        server = self.server
        head = b""
        with suppress(OSError):
            for line in self.rfile:
                head += line
                if line == b"\r\n":
                    break
            length = head.partition(b"Content-Length: ")[2].partition(b"\r")[0]
            server.requests.append((head + self.rfile.read(int(length or 0))).decode())
            self.wfile.write(server.response)
            while server.drip is not None and not server.is_closing.wait(0.01):
                self.wfile.write(server.drip)
        server.has_ended.set()


class Server(ThreadingTCPServer):
    """It ends its connections when it closes. A client that timed out while it connected closes its socket only in a later
    iteration of the event loop, which the test blocks until then.
    """

    def server_activate(self):
        super().server_activate()
        self.accepted = []

    def process_request(self, request, address):
        self.accepted.append(request)
        super().process_request(request, address)

    def server_close(self):
        for each in self.accepted:
            with suppress(OSError):
                socket.socket.shutdown(each, socket.SHUT_RDWR)  # below TLS, which the handler's thread may be using
        super().server_close()


@contextmanager
def serving(response, *, drip=None, tls=None):
    """A server on loopback that sends `response`, and then `drip` again and again."""
    with Server(("127.0.0.1", 0), Handler) as server:
        if tls is not None:
            server.socket = tls.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
        vars(server).update(response=response, drip=drip, requests=[], port=server.server_address[1])
        vars(server).update(is_closing=threading.Event(), has_ended=threading.Event())
        server.url = origin("https" if tls else "http", "127.0.0.1", server.port)
        thread = threading.Thread(target=server.serve_forever, args=(0.005,))
        thread.start()
        try:
            yield server
        finally:
            server.is_closing.set()
            server.shutdown()
            thread.join()


@pytest.fixture(autouse=True)
def no_proxies(monkeypatch):
    for name in ("http_proxy", "https_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


@pytest.fixture
def tls(tmp_path):
    """The contexts of a server and a client. `ca.crt` has their authority, and `own.pem` a key with its certificate."""
    authority = new_authority("authority", datetime.now(UTC))
    issued = issue(authority, "server", datetime.now(UTC), hosts=["127.0.0.1"], days=1)
    (tmp_path / "ca.crt").write_bytes(authority.certificate)
    (tmp_path / "own.pem").write_bytes(issued.key + issued.certificate)
    server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server.load_cert_chain(tmp_path / "own.pem")
    return SimpleNamespace(server=server, client=ssl.create_default_context(cafile=tmp_path / "ca.crt"))


@pytest.mark.parametrize("start", [b"HTTP/1.1 200 OK\r\nSlow: ", OK], ids=["headers", "body"])
@pytest.mark.parametrize("has_tls", [False, True])
def test_the_deadline_ends_a_response_that_drips(start, has_tls, tls):
    dripping = serving(start, drip=b"x", tls=tls.server if has_tls else None)
    with dripping as server, pytest.raises(OSError, match="no answer in time"):
        send_blocking(HttpRequest(url=server.url, tls=tls.client), replace(LIMITS, total_s=0.1))


def test_the_deadline_covers_the_tunnel_of_a_proxy(monkeypatch):
    with serving(b"HTTP/1.1 200 ", drip=b"x") as proxy:
        monkeypatch.setenv("https_proxy", proxy.url)
        with pytest.raises(OSError, match="no answer in time"):
            send_blocking(HttpRequest(url=f"https://{FAR}"), replace(INDIRECT, total_s=0.1))


def test_a_silent_server_gets_only_the_shorter_wait():
    with serving(OK, drip=b"") as server, pytest.raises(OSError, match="no answer in time"):
        send_blocking(HttpRequest(url=server.url), replace(LIMITS, total_s=3_600, wait_s=0.05))


async def test_a_cancelled_request_closes_its_connection():
    limits = replace(LIMITS, total_s=3_600, response_bytes=1 << 20)
    with serving(OK, drip=b"x") as server:
        request = asyncio.create_task(send(HttpRequest(url=server.url), limits))
        await eventually(lambda: server.requests)
        request.cancel()
        assert await asyncio.to_thread(server.has_ended.wait, 60)


@pytest.mark.parametrize(
    ("response", "reason"),
    [
        (OK + bytes(1_001), "more than 1000 bytes"),
        (b"HTTP/1.1 200 OK\r\nLong: " + b"x" * (1 << 20) + b"\r\n\r\n", "not HTTP"),
        (CHUNKED + b"1\r\nx\r\n" * 1_001 + b"0\r\n\r\n", "more than 1000 bytes"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 999999999999999\r\n\r\nx", "incomplete"),
        (CHUNKED + b"5\r\nx", "incomplete"),
        (b"secret\r\n", "^its answer is not HTTP, or is incomplete$"),
    ],
    ids=["body", "headers", "chunks", "announced", "cut", "foreign"],
)
def test_a_large_or_broken_response_is_refused(response, reason):
    with serving(response) as server, pytest.raises(OSError, match=reason):
        send_blocking(HttpRequest(url=server.url), LIMITS)


def test_a_response_of_exactly_the_limit_is_read():
    with serving(OK + bytes(1_000)) as server:
        assert send_blocking(HttpRequest(url=server.url), LIMITS).body == bytes(1_000)


def test_a_compressed_response_is_neither_requested_nor_decompressed():
    packed = gzip.compress(bytes(500_000))
    with serving(b"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n" + packed) as server:
        assert send_blocking(HttpRequest(url=server.url), LIMITS).body == packed
        assert "Accept-Encoding: identity" in server.requests[0]


async def test_a_blocking_request_may_come_from_the_thread_of_a_loop():
    with serving(OK) as server:
        assert send_blocking(HttpRequest(url=server.url), LIMITS).status == 200


@pytest.mark.parametrize("has_proxy", [False, True])
def test_the_path_and_the_headers_arrive_as_given(has_proxy, monkeypatch):
    with serving(OK) as server:
        monkeypatch.setenv("http_proxy", server.url)
        base = f"http://{FAR}" if has_proxy else server.url
        headers = [("user-agent", " mine ")]
        send_blocking(HttpRequest(url=f"{base}/subjects/./a%2Fb?c=%20#d", headers=headers), INDIRECT)
        assert "/subjects/./a%2Fb?c=%20 HTTP/1.1" in server.requests[0]
        assert "User-Agent: mine\r\n" in server.requests[0]
        assert "raftkafka" not in server.requests[0]


def test_no_given_header_changes_the_framing_of_the_body():
    headers = [("content-length", "1"), ("Transfer-Encoding", "chunked")]
    with serving(OK) as server:
        send_blocking(HttpRequest(url=server.url, method="POST", headers=headers, body=b"a=b"), LIMITS)
        assert server.requests[0].endswith("\r\n\r\na=b")
        assert "Content-Type: application/x-www-form-urlencoded" in server.requests[0]


@pytest.mark.parametrize("host", ["127.0.0.1", "localhost"])
def test_a_refused_connection_is_named_and_may_be_tried_again(host):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        with pytest.raises(NoResponseError, match="Connection refused") as raised:
            send_blocking(HttpRequest(url=origin("http", host, closed.getsockname()[1])), LIMITS)
    assert (raised.value.is_final, raised.value.was_sent) == (False, False)


@pytest.mark.parametrize("url", ["http://", "http://[", "http://127.0.0.1:x", "http://127.0.0.1:65536", "http://a\0b"])
def test_an_invalid_url_is_a_final_failure(url):
    with pytest.raises(NoResponseError, match="is not valid") as raised:
        send_blocking(HttpRequest(url=url), LIMITS)
    assert raised.value.is_final


@pytest.mark.parametrize(("status", "is_final"), [(403, True), (407, True), (429, False), (502, False)])
def test_a_proxy_that_refuses_a_tunnel_is_quoted(status, is_final, monkeypatch):
    with serving(b"HTTP/1.1 %d No\r\n\r\n" % status) as proxy:
        monkeypatch.setenv("https_proxy", proxy.url.replace("http://", "me:1#/@%40@"))
        with pytest.raises(NoResponseError, match=f"^Tunnel connection failed: {status} No$") as raised:
            send_blocking(HttpRequest(url=f"https://{FAR}"), INDIRECT)
        assert raised.value.is_final == is_final
        assert b64encode(b"me:1#/@@").decode() in proxy.requests[0]


@pytest.mark.parametrize(
    ("proxy", "reason"),
    [("socks5://127.0.0.1", "proxy's URL must begin with"), ("127.0.0.1:65536", "proxy's URL is not valid")],
)
def test_an_unusable_proxy_is_refused(proxy, reason, monkeypatch):
    monkeypatch.setenv("http_proxy", proxy)
    with pytest.raises(NoResponseError, match=reason):
        send_blocking(HttpRequest(url=f"http://{FAR}"), INDIRECT)


@pytest.mark.parametrize("form", [" http://me:a://b@{} ", "http://me:a://b@{}\r", "me:a://b@{}"])
def test_a_proxy_may_have_blanks_around_it_and_any_password(form, monkeypatch):
    with serving(OK) as proxy:
        monkeypatch.setenv("http_proxy", form.format(f"127.0.0.1:{proxy.port}"))
        assert send_blocking(HttpRequest(url=f"http://{FAR}"), INDIRECT).status == 200
        assert b64encode(b"me:a://b").decode() in proxy.requests[0]


def test_a_repeated_header_keeps_its_value():
    with serving(b"HTTP/1.1 429 Later\r\n" + b"Retry-After: 5\r\n" * 2 + b"\r\n") as server:
        assert send_blocking(HttpRequest(url=server.url), LIMITS).headers == {"retry-after": "5"}


def test_redirects_are_limited_and_their_bodies_are_not_read():
    with serving(redirect("/a b"), drip=b"x") as server:
        with pytest.raises(NoResponseError, match="302: the redirect cannot be followed"):
            send_blocking(HttpRequest(url=server.url), INDIRECT)
        assert len(server.requests) == 1 + REDIRECTS_MAX
        assert server.requests[1].startswith("GET /a%20b ")


@pytest.mark.parametrize("status", [307, 308])
def test_a_redirect_that_asks_for_the_body_is_not_followed(status):
    with serving(OK) as other, serving(redirect(other.url, status)) as server:
        with pytest.raises(NoResponseError, match=f"{status}: the redirect cannot be followed"):
            send_blocking(HttpRequest(url=server.url, method="POST", body=b"secret"), INDIRECT)
        assert other.requests == []
        assert send_blocking(HttpRequest(url=server.url), INDIRECT).status == 200


def test_files_and_servers_are_not_confused(tmp_path):
    (tmp_path / "file").write_bytes(b"12345")
    url = (tmp_path / "file").as_uri()
    with pytest.raises(OSError, match="must begin with https"):
        send_blocking(HttpRequest(url=url), INDIRECT)
    with serving(redirect(url)) as server, pytest.raises(OSError, match="302: the redirect cannot be followed"):
        send_blocking(HttpRequest(url=server.url), INDIRECT)


def test_a_redirect_does_not_leave_tls(tls):
    with serving(OK) as plain, serving(redirect(plain.url), tls=tls.server) as server:
        with pytest.raises(OSError, match="302: the redirect cannot be followed"):
            send_blocking(HttpRequest(url=server.url, tls=tls.client), INDIRECT)
        assert plain.requests == []


def test_both_certificates_are_checked(tls, tmp_path):
    tls.server.verify_mode = ssl.CERT_REQUIRED
    tls.server.load_verify_locations(tmp_path / "ca.crt")
    with serving(OK, tls=tls.server) as server:
        with pytest.raises(OSError, match="CERTIFICATE_VERIFY_FAILED"):
            send_blocking(HttpRequest(url=server.url), LIMITS)
        with pytest.raises(OSError):
            send_blocking(HttpRequest(url=server.url, tls=tls.client), LIMITS)
        tls.client.load_cert_chain(tmp_path / "own.pem")
        assert send_blocking(HttpRequest(url=server.url, tls=tls.client), LIMITS).status == 200


def test_without_a_context_the_systems_authorities_are_trusted(tls, tmp_path, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.crt"))
    with serving(OK, tls=tls.server) as server:
        assert send_blocking(HttpRequest(url=server.url), LIMITS).status == 200


async def test_no_log_has_a_secret_and_an_applications_requests_are_still_logged(caplog):
    caplog.set_level(logging.DEBUG)
    with serving(OK) as other, serving(redirect(f"{other.url}/?secret")) as server:
        await send(HttpRequest(url=f"{server.url}/?secret", headers=[("Authorization", "secret")]), INDIRECT)
        assert "secret" not in caplog.text
        async with httpx2.AsyncClient(verify=False) as client:
            await client.get(other.url)
        assert "receive_response_headers" in caplog.text


def test_errors_quote_no_secret():
    with serving(OK) as server:
        for request in (
            HttpRequest(url=server.url, headers=[("Authorization", "secret\nMore: 1")]),
            HttpRequest(url=f"{server.url}/?a secret"),
            HttpRequest(url=server.url.replace("//", "//me:secret@")),
        ):
            with pytest.raises(OSError) as raised:
                send_blocking(request, LIMITS)
            assert "secret" not in f"{raised.value} {request}"


def test_an_ipv6_address_gets_brackets():
    assert origin("http", "::1", 80) == origin("http", "[::1]", 80) == "http://[::1]:80"


# The callers


def token_from(url, timeout_ms=60_000):
    request = SourceTokens(url=url, headers=(("Authorization", "secret"),), body=b"secret", timeout_ms=timeout_ms)
    return tokens.Issuer(request, None, timing=Clock().timing)()


async def test_tokens_follow_redirects_without_the_secret():
    with serving(TOKEN) as other, serving(redirect(other.url)) as server:
        assert await token_from(server.url) == "t"
        assert server.requests[0].count("secret") == 2
        assert "secret" not in other.requests[0]


async def test_tokens_are_limited_in_time_and_size():
    with serving(TOKEN, drip=b" ") as server, pytest.raises(ConfigurationError, match="no answer in time"):
        await token_from(server.url, timeout_ms=5)
    too_large = TOKEN.ljust(len(OK) + tokens.ANSWER_BYTES_MAX + 1)
    with serving(too_large) as server, pytest.raises(ConfigurationError, match="more than"):
        await token_from(server.url)


def keys_from(url):
    return oauth.TokenCheck(OAuthSettings(jwks_url=url), timing=Clock().timing)._read()


def subjects_from(url):
    return transport.http_transport(url, timeout_s=60, timing=Clock().timing)("GET", "/subjects", b"")


async def test_key_sets_follow_redirects():
    with serving(OK + key_set(published("P-256"))) as other, serving(redirect(other.url)) as server:
        assert await keys_from(server.url)
        assert "User-Agent: raftkafka/" in other.requests[0]


@pytest.mark.parametrize("ask", [token_from, keys_from, subjects_from])
async def test_every_outside_service_is_reached_through_the_proxy_except_on_loopback(ask, monkeypatch):
    answer = OK + b'{"access_token": "t", "keys": []}'
    with serving(answer) as proxy, serving(answer) as server:
        monkeypatch.setenv("http_proxy", proxy.url.replace("//", "//me:hunter2@"))
        await ask(server.url)
        await ask(f"http://{FAR}")
        [direct], [proxied] = server.requests, proxy.requests
        assert f" http://{FAR}" in proxied
        assert ("Proxy-Authorization" in proxied, "Proxy-Authorization" in direct) == (True, False)
        proxy.response = b"HTTP/1.1 407 Who\r\n\r\n"
        with pytest.raises(Exception, match=rf"HTTP 407 .*through the proxy 127.0.0.1:{proxy.port}; see no_proxy"):
            await ask(f"http://{FAR}")


def test_the_login_for_a_proxy_follows_no_redirect(monkeypatch):
    with serving(OK) as server, serving(redirect(server.url)) as proxy:
        monkeypatch.setenv("http_proxy", proxy.url.replace("//", "//me:hunter2@"))
        assert send_blocking(HttpRequest(url=f"http://{FAR}"), INDIRECT).status == 200
        assert "proxy-authorization" not in server.requests[0].lower()


@pytest.mark.parametrize(
    ("url", "proxy"),
    [
        ("http://a.invalid", "plain.invalid:1"),
        ("https://a.invalid", "tunnel.invalid:2"),
        ("http://localhost.invalid", "plain.invalid:1"),
        ("http://198.51.100.1", "plain.invalid:1"),
        *[
            (f"http://{each}:81", None)
            for each in ("LOCALHOST", "a.localhost.", "127.1.2.3", "[::1]", "[::ffff:7f00:1]")
        ],
        *[(f"https://{each}:81", None) for each in ("inner.invalid", "a.inner.invalid", "192.0.2.7")],
    ],
)
def test_the_environment_chooses_the_proxy(url, proxy, monkeypatch):
    monkeypatch.setenv("http_proxy", "http://me:hunter2@plain.invalid:1/")
    monkeypatch.setenv("HTTPS_PROXY", "tunnel.invalid:2")
    monkeypatch.setenv("no_proxy", "inner.invalid, 192.0.2.0/24")
    assert proxy_of(url) == proxy


@pytest.mark.parametrize(
    ("answer", "requests"), [(b"HTTP/1.1 429 Later\r\n\r\n", 12), (b"HTTP/1.1 504 Late\r\n\r\n", 1), (b"", 1)]
)
async def test_a_change_is_repeated_only_if_the_registry_has_not_carried_it_out(answer, requests):
    with serving(answer) as server:
        ask = transport.http_transport(f"{server.url}/a,{server.url}/b", timeout_s=60, timing=Clock().timing)
        with pytest.raises(RegistryError):
            await ask("DELETE", "/subjects/a/versions/latest", b"")
        assert len(server.requests) == requests


async def test_a_registrys_own_refusal_keeps_its_code_and_loses_the_password():
    with serving(b'HTTP/1.1 404 No\r\n\r\n{"error_code": 40401, "message": "Not for hunter2"}') as server:
        with pytest.raises(RegistryError, match=r"^Not for \*\*\*$") as raised:
            await transport.http_transport(server.url, user_info="me:hunter2", timeout_s=60)("GET", "/subjects/a", b"")
        assert raised.value.code == 40401


async def test_a_registry_that_drips_gets_a_limited_time_and_number_of_requests():
    with serving(OK, drip=b" ") as server:
        ask = transport.http_transport(server.url, timeout_s=3_600)
        waiting = [asyncio.ensure_future(ask("GET", "/subjects", b"")) for _ in range(transport.REQUESTS_MAX + 1)]
        await eventually(lambda: len(server.requests) >= transport.REQUESTS_MAX)
        with pytest.raises(RegistryError, match="no answer in time"):
            await transport.http_transport(server.url, timeout_s=0.1)("GET", "/other", b"")
        assert sum("/subjects" in each for each in server.requests) == transport.REQUESTS_MAX
        for each in waiting:
            each.cancel()
        await asyncio.wait(waiting)


def test_probes_of_nodes_use_no_proxy_and_no_redirect(monkeypatch):
    with serving(OK + b"raftkafka_connections 1") as other, serving(redirect(other.url) + b"x" * 2_000) as server:
        monkeypatch.setenv("http_proxy", other.url)
        assert readiness_at("127.0.0.1", server.port) == "x" * 1_000
        assert _metrics_of(SimpleNamespace(ports=SimpleNamespace(http=server.port))) == {}
        assert other.requests == []


def test_kubernetes_gets_its_token_directly_and_over_verified_tls(tls, tmp_path, monkeypatch):
    (tmp_path / "token").write_text("secret")
    monkeypatch.setattr(kubernetes_api, "_ACCOUNT", tmp_path)
    with serving(OK) as other, serving(OK + b"[1]", tls=tls.server) as server:
        monkeypatch.setenv("https_proxy", other.url)
        environment = {"KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(server.port)}
        assert kubernetes_api.call("PATCH", "/a?b", environment, {}, "merge-patch+json") == [1]
        for part in ("PATCH /a?b ", "Bearer secret\r\n", "application/merge-patch+json\r\n", "\r\n\r\n{}"):
            assert part in server.requests[0]
        assert "User-Agent" not in server.requests[0]
        server.response = redirect(other.url)
        with pytest.raises(kubernetes_api.KubernetesError, match="302 Found"):
            kubernetes_api.read_object("/a", environment)
        (tmp_path / "ca.crt").write_bytes(new_authority("other", datetime.now(UTC)).certificate)
        with pytest.raises(kubernetes_api.KubernetesError, match="CERTIFICATE_VERIFY_FAILED"):
            kubernetes_api.read_object("/a", environment)
        assert other.requests == []
