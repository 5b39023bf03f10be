"""`max.connections.per.ip.overrides` replaces the limit of an address, in any spelling or by its host name."""

from __future__ import annotations

import asyncio
import logging
import socket

import pytest

from raftkafka.adapters.sockets.budget import SocketBudget
from raftkafka.listeners import address_overrides
from raftkafka.listeners.address_overrides import AddressOverrides
from raftkafka.listeners.admission import Admission, Census
from raftkafka.listeners.listening_socket import ListeningSocket
from raftkafka.model.errors import StartupError
from raftkafka.settings.address_limits import address_limits
from raftkafka.settings.values import Listener, NetworkSettings
from tests.support.waiting import eventually


def listening_socket(overrides):
    return ListeningSocket(
        listener=Listener(name="PLAINTEXT", host="127.0.0.1", port=0),
        admission=Admission(
            NetworkSettings(connections_per_ip_max=2), Census(), SocketBudget(), overrides=address_limits(overrides)
        ),
        log=logging.getLogger("tests"),
    )


async def test_an_override_raises_or_lowers_the_limit():
    listening = listening_socket("localhost:4, 10.0.0.1:0,[2001:db8:0:0:0:0:0:7]:1,fe80::1 : 3")
    await listening.open(asyncio.Protocol)
    expected = {"127.0.0.1": 4, "10.0.0.1": 0, "::ffff:10.0.0.1": 0, "2001:db8::7": 1, "fe80::1%2": 3, "10.0.0.2": 2}
    try:
        for address, count in expected.items():
            admitted = [each for each in range(9) if listening.admit(each, address, None)]
            for each in admitted:
                listening.remove(each)
            assert len(admitted) == count, address
    finally:
        await listening.close()


async def test_a_name_that_cannot_be_resolved_stops_the_start(monkeypatch):
    def unknown(*_, **__):
        raise socket.gaierror(socket.EAI_NONAME, "unknown")

    monkeypatch.setattr(socket, "getaddrinfo", unknown)
    with pytest.raises(StartupError, match=r"max\.connections\.per\.ip\.overrides: .* gone "):
        await listening_socket("gone:1").open(asyncio.Protocol)


async def test_a_new_list_applies_its_addresses_at_once_and_its_names_when_they_are_known(monkeypatch, caplog):
    names = {}

    def look_up(host, _):
        if host not in names:
            raise socket.gaierror(socket.EAI_NONAME, "unknown")
        return [((names[host], 0),)]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    monkeypatch.setattr(address_overrides, "RETRY_S", 0)
    overrides = AddressOverrides(address_limits("192.0.2.9:9"))
    overrides.replace(address_limits("later:1,192.0.2.2:2"))
    assert [overrides.of(f"192.0.2.{each}") for each in (1, 2, 9)] == [None, 2, None]
    await eventually(lambda: "the host name later cannot be resolved" in caplog.text)
    names["later"] = "192.0.2.1"
    await eventually(lambda: overrides.of("192.0.2.1") == 1)
    names.clear()
    overrides.replace(address_limits("later:5"))
    assert [overrides.of(f"192.0.2.{each}") for each in (1, 2)] == [5, None]


@pytest.mark.parametrize("text", ["10.0.0.1", "10.0.0.1:-1", "10.0.0.0/8:5", "10.*:5", ":5", "::1", "a..b:1"])
def test_a_malformed_entry_is_refused(text):
    with pytest.raises(ValueError, match="such as"):
        address_limits(text)
