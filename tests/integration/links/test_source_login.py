"""The client that reads other clusters logs in again before its login expires."""

from __future__ import annotations

import asyncio
import contextlib

import pytest

from raftkafka.adapters.source.connection import BrokerConnection, Options
from raftkafka.client.connection.address import Address
from raftkafka.client.connection.security import client_security
from raftkafka.wire.kafka import client as wire
from tests.support.clusters import Cluster
from tests.support.nodes.security import SECURE

pytestmark = pytest.mark.release

LIFETIME_S = 2


async def test_a_request_after_the_end_of_the_login_is_served(tmp_path):
    cluster = Cluster(tmp_path / "secure", 1, {"connections.max.reauth.ms": str(LIFETIME_S * 1_000)}, security=SECURE)
    with contextlib.closing(cluster):
        cluster.start()
        await cluster.ready()
        await cluster.security.prepare()
        host, _, port = cluster.bootstrap.rpartition(":")
        options = Options(
            security=client_security(cluster.security.options()), client_id="c", timeout_s=60, security_option=""
        )
        with contextlib.closing(BrokerConnection(Address(host, int(port)), options)) as connection:
            assert (await connection.request(wire.METADATA, topics=[]))["brokers"]
            await asyncio.sleep(LIFETIME_S + 0.2)
            assert (await connection.request(wire.METADATA, topics=[]))["brokers"]
