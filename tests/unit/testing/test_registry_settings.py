"""The settings of the nodes' own schema registry in test clusters."""

from __future__ import annotations

import asyncio

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

from raftkafka.client import Admin
from raftkafka.schemas.client import RegistryClient
from raftkafka.testing import Cluster, ClusterError
from raftkafka.testing.container_environment import properties_of

KEY = "schema.registry.listener"


async def test_several_nodes_cannot_share_the_port():
    with pytest.raises(ClusterError, match="3 nodes cannot share a port; use schema_registry=True"):
        async with Cluster(nodes=3, properties={KEY: "HTTP://localhost:18081"}):
            pass


@pytest.mark.long
async def test_a_node_runs_the_registry_that_its_properties_ask_for():
    async with Cluster(properties={KEY: "HTTP://127.0.0.1:0"}) as cluster, Admin(cluster.bootstrap) as admin:
        assert await RegistryClient(admin.ask_registry).call("GET", "/subjects") == []


def test_the_registry_variables_of_a_container_do_not_reach_the_node():
    variables = {"KAFKA_SCHEMA_REGISTRY_LISTENER": "HTTP://:8081", "KAFKA_SCHEMA_REGISTRY_URL": "http://registry:8081"}
    found = properties_of(variables, listener="PLAINTEXT", protocol="PLAINTEXT", volumes={})
    assert found == ({}, [f"the variable {name}" for name in variables])


@pytest.mark.long
async def test_the_nodes_lead_to_the_registry_of_the_test():
    async with Cluster(schema_registry=True) as cluster, Admin(cluster.bootstrap) as admin:
        with SchemaRegistryClient({"url": cluster.schema_registry_url}) as client:
            number = await asyncio.to_thread(client.register_schema, "orders-value", Schema('"string"', "AVRO"))
        found = await RegistryClient(admin.ask_registry).call("GET", f"/schemas/ids/{number}")
        assert found["schema"] == '"string"'
