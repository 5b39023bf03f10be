"""Connecting by name, with a name server that the test holds up, breaks and changes."""

from __future__ import annotations

import asyncio
import socket
import subprocess
import sys
import threading
from concurrent.futures import Future

import pytest

from raftkafka.client.connection import names

HOST = "broker.test"
NOTHING_LISTENS = "::1"


class NameServer:
    def __init__(self, real) -> None:
        self._real = real
        self.answer: list[str] | OSError = ["127.0.0.1"]
        self.answers = threading.Event()
        self.answers.set()
        self.lookups = 0

    def __call__(self, host, *arguments, **named):
        if host != HOST:
            return self._real(host, *arguments, **named)
        self.lookups += 1
        self.answers.wait(60)
        if isinstance(self.answer, OSError):
            raise self.answer
        return [(0, socket.SOCK_STREAM, 0, "", (each, 0)) for each in self.answer]


@pytest.fixture
def dns(monkeypatch):
    server = NameServer(socket.getaddrinfo)
    monkeypatch.setattr(socket, "getaddrinfo", server)
    monkeypatch.setattr(names, "_NAMES", {})
    monkeypatch.setattr(names, "REUSE_FACTOR", 0)
    yield server
    server.answers.set()


@pytest.fixture
def port():
    with socket.create_server(("127.0.0.1", 0)) as listening:
        yield listening.getsockname()[1]


async def reached(port: int, **named) -> str:
    transport, _ = await names.connect(asyncio.Protocol, HOST, port, **named)
    address = transport.get_extra_info("peername")[0]
    transport.abort()
    return address


async def test_impatient_callers_share_one_lookup_that_serves_their_next_attempt(dns, port, monkeypatch):
    monkeypatch.setattr(names, "REUSE_FACTOR", 1e6)
    dns.answers.clear()
    attempts = [asyncio.wait_for(reached(port), 0.01) for _ in range(100)]
    assert {type(each) for each in await asyncio.gather(*attempts, return_exceptions=True)} == {TimeoutError}
    assert await asyncio.to_thread(lambda: "the pool is free") == "the pool is free"
    dns.answers.set()
    assert [await reached(port), await reached(port), dns.lookups] == ["127.0.0.1", "127.0.0.1", 1]


async def test_a_name_that_appears_late_or_changes_is_found(dns, port):
    dns.answer = socket.gaierror(socket.EAI_NONAME, "unknown")
    with pytest.raises(socket.gaierror, match="unknown"):
        await reached(port)
    dns.answer = [NOTHING_LISTENS]
    with pytest.raises(OSError, match="Errno"):
        await reached(port)
    dns.answer = [NOTHING_LISTENS, "127.0.0.1"]
    assert await reached(port) == "127.0.0.1"


async def test_only_a_caller_in_a_hurry_uses_the_previous_address_during_a_lookup(dns, port):
    await reached(port)
    dns.answers.clear()
    assert await reached(port, in_a_hurry=True) == "127.0.0.1"
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(reached(port), 2 * names.HURRY_S)


async def test_the_last_answer_outlasts_the_name_server_but_not_the_name(dns, port):
    await reached(port)
    dns.answer = socket.gaierror(socket.EAI_AGAIN, "down")
    assert await reached(port) == "127.0.0.1"
    dns.answer = socket.gaierror(socket.EAI_NONAME, "unknown")
    with pytest.raises(socket.gaierror, match="unknown"):
        await reached(port)


async def test_a_malformed_name_is_an_unknown_one(port):
    with pytest.raises(socket.gaierror, match="not a valid host name"):
        await names.connect(asyncio.Protocol, "a..b", port)


async def test_a_forked_child_does_not_wait_for_a_lookup_of_its_parent(dns, port, monkeypatch):
    inherited = names._name(HOST)
    inherited._lookup = Future()
    monkeypatch.setattr(inherited, "pid", inherited.pid + 1)
    assert await asyncio.wait_for(reached(port), 30) == "127.0.0.1"


@pytest.mark.long
def test_a_name_is_found_during_the_exit_when_producers_flush():
    program = """
import asyncio, atexit
from raftkafka.client.connection import names
async def look_up():
    print(*await names._name("localhost").addresses(in_a_hurry=False))
atexit.register(lambda: asyncio.run(look_up()))
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert "127.0.0.1" in done.stdout.split(), done.stderr
