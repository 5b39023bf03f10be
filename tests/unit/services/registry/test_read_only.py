"""The registry refuses writes while a link or a restore fills `_schemas`."""

from __future__ import annotations

from dataclasses import replace

import httpx2
import pytest

from raftkafka.model.backup import RESTORE_MARK
from raftkafka.testing import Cluster, schema_registry
from raftkafka.testing.schema_registry import SchemaRegistry

pytestmark = pytest.mark.long


@pytest.mark.parametrize(
    ("mark", "until"), [("east", "link 'east' is promoted"), (RESTORE_MARK, "its restore is done")]
)
async def test_a_refused_write_names_what_it_waits_for(monkeypatch, mark, until):
    sync = schema_registry._Nodes.sync

    async def marked(nodes, request):
        return replace(await sync(nodes, request), link=mark)

    monkeypatch.setattr(schema_registry._Nodes, "sync", marked)
    async with (
        Cluster() as cluster,
        SchemaRegistry(cluster.bootstrap) as registry,
        httpx2.AsyncClient(base_url=registry.url, timeout=60, verify=False) as http,
    ):
        response = await http.post("/subjects/a/versions", json={"schema": '"int"'})
    assert response.json()["message"].startswith(f"The registry is in read-only mode until {until}")
