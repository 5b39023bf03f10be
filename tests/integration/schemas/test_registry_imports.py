"""What a node loads of the schema registry: nothing while it is off, and never the formats' libraries."""

from __future__ import annotations

import os
import signal

import httpx2

from tests.support.nodes.fixtures import QUICK
from tests.support.registries import turn_on

LIBRARIES = ("avro", "jsonschema", "referencing", "google.protobuf", "grpc_tools")
SCHEMAS = {"AVRO": '"int"', "JSON": "{}", "PROTOBUF": "message M {}"}
REPORTER = """
import os, signal, sys
signal.signal(signal.SIGURG, lambda *_: os.write(2, f"modules of {os.getpid()}: {' '.join([*sys.modules])}\\n".encode()))
"""


async def loaded(cluster, *packages):
    os.kill(cluster.pid(1), signal.SIGURG)
    modules = (await cluster.logged(1, f"modules of {cluster.pid(1)}:")).split()
    assert "raftkafka.node.assembly" in modules
    return {package for package in packages for name in modules if f"{name}.".startswith(f"{package}.")}


async def test_a_node_loads_the_registry_only_if_it_is_on_and_the_libraries_never(new_cluster, tmp_path, monkeypatch):
    (tmp_path / "sitecustomize.py").write_text(REPORTER)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    cluster = new_cluster(1, QUICK)
    cluster.start()
    await cluster.ready()
    assert await loaded(cluster, "raftkafka.services.registry", *LIBRARIES) == set()

    await cluster.stop(1)
    url = turn_on(cluster)[1]
    cluster.start()
    await cluster.ready()
    async with httpx2.AsyncClient(timeout=60, trust_env=False) as http:
        for kind, text in SCHEMAS.items():
            answer = await http.post(f"{url}/subjects/{kind}/versions", json={"schemaType": kind, "schema": text})
            assert answer.status_code == 200, answer.text
    assert await loaded(cluster, "raftkafka.services.registry", *LIBRARIES) == {"raftkafka.services.registry"}
