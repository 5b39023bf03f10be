"""The node's way to another registry, against servers of the test's own."""

from __future__ import annotations

import asyncio
import json
import ssl
from collections.abc import AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

from raftkafka.model.api.registry import AskRegistry
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.rights import AclOperation
from raftkafka.schemas import remote
from raftkafka.schemas.errors import RegistryError
from raftkafka.schemas.remote import RemoteRegistry
from raftkafka.schemas.transport import http_transport
from raftkafka.settings.load import load
from raftkafka.settings.values import AuthorizerSettings, Settings
from tests.support.security.certificates import certify


@dataclass
class Rights:
    subjects: tuple[str, ...] = ()
    user: str = "ann"
    audited: list[str] = field(default_factory=list)

    def may(self, _operation: AclOperation, subject: str) -> bool:
        return subject in self.subjects

    def admits(self, operation: AclOperation, subject: str) -> bool:
        self.audited += [] if self.may(operation, subject) else [subject]
        return self.may(operation, subject)


@dataclass
class Server:
    """Without a `response` it stays silent."""

    response: bytes = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n[\r\n1\r\n]\r\n0\r\n\r\n"
    requests: list[str] = field(default_factory=list)
    address: str = ""

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            self.requests.append((await reader.readuntil(b"\r\n\r\n")).decode())
            writer.write(self.response or await reader.read())
        finally:
            writer.close()


@pytest.fixture
async def servers() -> AsyncIterator[tuple[Server, Server]]:
    pair = Server(), Server()
    async with (
        await asyncio.start_server(pair[0].serve, "127.0.0.1", 0) as first,
        await asyncio.start_server(pair[1].serve, "127.0.0.1", 0) as second,
    ):
        for server, listening in zip(pair, (first, second), strict=True):
            server.address = f"127.0.0.1:{listening.sockets[0].getsockname()[1]}"
        yield pair


async def ask(url: str, target: str, rights: Rights | None = None, method: str = "GET", login: str = "") -> Any:
    authorizer = AuthorizerSettings(class_name="" if rights is None else "StandardAuthorizer")
    registry = RemoteRegistry(Settings(schema_registry_url=url, schema_registry_user_info=login, authorizer=authorizer))
    response = await registry.answer(AskRegistry(method=method, target=target), rights or Rights())
    found = json.loads(response.body)
    return found if response.status == 200 else found["error_code"]


async def test_requests_stay_below_the_url(servers: tuple[Server, Server], monkeypatch: pytest.MonkeyPatch) -> None:
    server, other = servers
    monkeypatch.setenv("http_proxy", f"http://{other.address}")
    url = f"http://{server.address}/apis/ccompat/v7/"
    for target in (
        "/../x",
        "/config/..",
        "/config/%2e%2E",
        "/config/a%2F..%2F..",
        "/contexts",
        "//x/subjects",
        "subjects",
    ):
        assert await ask(url, target) == 404
    assert await ask(url, "/subjects/a/versions", method="POST") == 42205
    assert server.requests == []
    assert await ask(url, "/subjects/a b\r\nX: ü/versions?deleted=true&x=1", login="me:pw") == []
    [request] = server.requests
    assert request.startswith("GET /apis/ccompat/v7/subjects/a%20b%0D%0AX:%20%C3%BC/versions?deleted=true HTTP/1.1\r\n")
    assert "\r\nAuthorization: Basic bWU6cHc=\r\n" in request
    server.response = f"HTTP/1.1 307 Moved\r\nLocation: http://{other.address}/subjects\r\n\r\n".encode()
    assert await ask(url, "/subjects") == 50003
    assert other.requests == []


@pytest.mark.long
@pytest.mark.parametrize(
    "response",
    [b"", b"SSH-2.0\r\n", b"HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n[", b"HTTP/1.1 200 OK\r\n\r\n" + b" " * 2_000],
    ids=["silent", "foreign", "cut", "large"],
)
async def test_a_failing_url_gives_way_to_the_next(
    servers: tuple[Server, Server], response: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("raftkafka.schemas.transport.ANSWER_BYTES_MAX", 1_000)
    bad, good = servers
    bad.response = response
    with pytest.raises(RegistryError, match=f"^The registry at {bad.address} cannot be reached: ") as caught:
        await http_transport(f"http://{bad.address}", user_info="me:hunter2", timeout_s=0.2)("GET", "/subjects", b"")
    assert "hunter2" not in str(caught.value)
    bad.requests.clear()
    transport = http_transport(f"http://{bad.address},http://{good.address}", user_info="me:pw", timeout_s=3)
    assert [await transport("GET", "/subjects", b"") for _ in range(2)] == [(200, b"[]")] * 2
    assert len(bad.requests) == 1
    assert "Basic bWU6cHc=" in good.requests[0]


async def test_the_clusters_acls_apply(
    running: Any, client: SchemaRegistryClient, subject: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(remote, "_PAGE", 2)
    hidden, shared, own, secret = (f"{subject}-{each}" for each in "abcd")
    numbers = {
        name: client.register_schema(name, Schema(json.dumps({"type": "fixed", "name": subject, "size": size}), "AVRO"))
        for name, size in ((hidden, 1), (shared, 1), (own, 2), (secret, 3))
    }
    url, rights = running.url, Rights((shared, own))
    assert await ask(url, "/subjects", rights) == [shared, own]
    assert await ask(url, "/subjects?offset=1&limit=1", rights) == [own]
    assert [each["subject"] for each in await ask(url, "/schemas?latestOnly=true", rights)] == [shared, own]
    assert await ask(url, f"/schemas/ids/{numbers[shared]}/subjects", rights) == [shared]
    found = await ask(url, f"/schemas/ids/{numbers[shared]}?subject={hidden}", rights)
    assert '"size":1' in found["schema"]
    assert hidden not in json.dumps(found)
    assert await ask(url, f"/subjects/{own}/versions/9", rights) == 40402
    guids = {name: client.get_latest_version(name).guid for name in (shared, own, secret)}
    for name in (shared, own):
        assert "schema" in await ask(url, f"/schemas/guids/{guids[name]}", rights)
    assert rights.audited == []
    refused = (
        f"/schemas/ids/{numbers[secret]}?subject={own}",
        f"/schemas/guids/{guids[secret]}",
        f"/subjects/{secret}/versions/1",
        f"/config/{secret}",
    )
    for target in refused:
        assert await ask(url, target, rights) == 40301
    assert rights.audited == [secret] * len(refused)


@pytest.mark.parametrize(
    "url", ["registry:8081", "file:///a", "http://", "http://a:70000", "http://a?b", "http://me:hunter2@a", "http://a,"]
)
def test_a_wrong_url_gets_one_line(url: str) -> None:
    """Kafka and earlier releases ignore the key, so it must not stop the node."""
    loaded = load(f"schema.registry.url={url}", source="file")
    [note] = loaded.notes
    assert note.startswith("file:1: 'schema.registry.url' is ignored")
    assert ("must " in note, "hunter2" in note, loaded.settings.schema_registry_url) == (True, False, "")


def test_a_missing_authority_file_gets_one_line(tmp_path: Path) -> None:
    with pytest.raises(ConfigurationError, match="cannot load the schema registry's CA file"):
        http_transport("https://localhost:1", ca_file=tmp_path / "absent.pem")


@pytest.mark.parametrize(("encoding", "line_end"), [("utf-16", "\r\n"), ("utf-8", "\r")])
def test_an_authority_file_that_openssl_cannot_read_is_refused_with_the_form_it_needs(
    tmp_path: Path, encoding: str, line_end: str
) -> None:
    (file := tmp_path / "ca.pem").write_text(
        certify("authority", authority=True).pem.decode(), encoding=encoding, newline=line_end
    )
    with pytest.raises(ConfigurationError, match="it must be PEM in UTF-8, with LF or CRLF line ends"):
        http_transport("https://localhost:1", ca_file=file)


async def test_https_needs_a_trusted_certificate(tmp_path: Path) -> None:
    authority = certify("authority", authority=True)
    own = certify("registry", authority)
    (trusted := tmp_path / "ca.pem").write_bytes(authority.pem)
    (chain := tmp_path / "own.pem").write_bytes(own.key_pem + own.pem)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(chain)
    async with await asyncio.start_server(Server().serve, "127.0.0.1", 0, ssl=tls) as server:
        url = f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        assert await http_transport(url, ca_file=trusted)("GET", "/subjects", b"") == (200, b"[]")
        with pytest.raises(RegistryError, match="certificate verify failed"):
            await http_transport(url)("GET", "/subjects", b"")


def test_a_node_has_one_registry() -> None:
    with pytest.raises(ConfigurationError, match="this node has a registry of its own"):
        load("schema.registry.url=http://a\nschema.registry.listener=HTTP://localhost:1", source="file")
