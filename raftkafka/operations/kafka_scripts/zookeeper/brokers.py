"""Finds a broker through the ZooKeeper port, for what the znodes do not hold.

The `--zookeeper` forms have no client settings, so only a listener without TLS and logins will do. The broker checks
the rights as for any other anonymous client.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.kafka_scripts.zookeeper.client import decoded
from raftkafka.operations.kafka_scripts.zookeeper.cluster import live_brokers
from raftkafka.operations.kafka_scripts.zookeeper.session import Client, NoNodeError, ZookeeperError

_PATIENCE_MS: Final = 10_000


@asynccontextmanager
async def admin_behind(client: Client) -> AsyncIterator[Admin]:
    """A started client of the cluster that the znodes describe. Raises ZookeeperError."""
    async with Admin(await _open_listener(client)) as admin:
        yield admin


async def _open_listener(client: Client) -> str:
    """All listeners are tried at once: the znodes do not tell the protocol of a listener with a name of its own."""
    addresses, cluster_id = [], None
    for node in live_brokers(client):
        with suppress(NoNodeError):
            cluster_id = decoded(client.get("/cluster/id")[0], "/cluster/id").get("id")
            path = f"/brokers/ids/{node}"
            broker = decoded(client.get(path)[0], path)
            for endpoint in broker.get("endpoints", ()):
                name, _, address = endpoint.partition("://")
                if broker.get("listener_security_protocol_map", {}).get(name) == "PLAINTEXT":
                    addresses.append(address)
    trials = [asyncio.create_task(_if_open(each, cluster_id)) for each in addresses]
    try:
        for trial in asyncio.as_completed(trials):
            if found := await trial:
                return found
    finally:
        for each in trials:
            each.cancel()
        await asyncio.gather(*trials, return_exceptions=True)
    raise ZookeeperError(
        "SCRAM credentials are kept by the brokers, and this ZooKeeper lists none with a PLAINTEXT listener that "
        "answers: use --bootstrap-server, with --command-config for a login"
    )


async def _if_open(address: str, cluster_id: str | None) -> str | None:
    """An address that is advertised for another network can lead to another cluster here."""
    with suppress(RaftKafkaError):
        async with Admin(address, default_api_timeout_ms=_PATIENCE_MS) as admin:
            if (await admin.describe_cluster()).cluster_id == cluster_id:
                return address
    return None
