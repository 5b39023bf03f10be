"""The check of a link names the source's schemas that cannot be parsed here, and the link keeps them."""

from __future__ import annotations

import json

from raftkafka.client import Admin, Producer
from raftkafka.model.api.links import LinkSettings
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.transport import http_transport
from raftkafka.services.links.controller.survey import schemas
from raftkafka.testing import Cluster
from raftkafka.testing.schema_registry import SchemaRegistry
from tests.support.waiting import eventually

SMALL = {"offsets.topic.num.partitions": "1"}
MONEY = '{"type":"fixed","name":"Money","size":8}'
ORDER = '{"type":"record","name":"Order","fields":[{"name":"price","type":"Money"}]}'
BROKEN = '{"type":"array","items":"Nothing"}'


def version(subject, schema_id, text, refers_to=None, **more):
    references = [{"name": "Money", "subject": refers_to, "version": 1}] if refers_to else []
    key = {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}
    value = {"subject": subject, "version": 1, "id": schema_id, "schema": text, "references": references, **more}
    return json.dumps(key).encode(), json.dumps(value).encode()


async def test_schemas_that_do_not_parse_are_named_and_keep_their_ids(monkeypatch):
    monkeypatch.setattr(schemas, "FETCH_BYTES", 300)
    records = [
        version("order", 2, ORDER, refers_to="money"),
        version("money", 1, MONEY),
        version("broken", 41, BROKEN),
        version("hidden", 4, "{", deleted=True),
        version("orphan", 5, ORDER, refers_to="absent"),
        version("removed", 6, BROKEN),
        (version("removed", 6, BROKEN)[0], None),
    ]
    async with Cluster(properties=SMALL) as there, Cluster(properties=SMALL) as here, Admin(here.bootstrap) as admin:
        async with Admin(there.bootstrap) as source, Producer(there.bootstrap, compression_type="gzip") as producer:
            await source.create_topic("_schemas", num_partitions=1, configs={"cleanup.policy": "compact"})
            for key, value in records:
                await producer.send_and_wait("_schemas", value, key=key)

        settings = LinkSettings(bootstrap_servers=there.bootstrap)
        broken, hidden, orphan = findings = (await admin.check_link(settings)).findings
        assert {(each.kind, bool(each.error_code)) for each in findings} == {("schemas", False)}
        assert broken.message.startswith("subject 'broken' version 1 (id 41) ")
        assert "Nothing" in broken.message
        assert hidden.message.startswith("subject 'hidden' version 1 (id 4, deleted) ")
        assert "needs version 1 of subject 'absent'" in orphan.message

        assert (await admin.create_link("move", settings)).findings == findings
        assert set(findings) <= set((await admin.check_link(name="move")).findings)
        async with SchemaRegistry(here.bootstrap) as served:
            call = RegistryClient(http_transport(served.url, timeout_s=60)).call

            async def has_arrived():
                return await call("GET", "/subjects") == ["broken", "money", "order", "orphan"]

            await eventually(has_arrived, "the schemas are copied")
            assert (await call("GET", "/schemas/ids/41"))["schema"] == BROKEN
            assert (await call("GET", "/subjects/broken/versions/1"))["id"] == 41
            assert (await call("POST", "/subjects/broken", {"schema": BROKEN}))["id"] == 41
