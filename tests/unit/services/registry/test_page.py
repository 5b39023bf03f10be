"""The example and the capture recipe in docs/guides/schema-registry.md."""

from __future__ import annotations

import pytest
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient

from tests.support.page_blocks import blocks
from tests.support.paths import ROOT
from tests.support.rk import rk


def test_the_example_passes(rk_cluster):
    [example] = [each for each in blocks(ROOT / "docs/guides/schema-registry.md") if each.language == "python"]
    names = {}
    exec(example.text, names)
    names["test_orders"](rk_cluster)


@pytest.mark.release
def test_captured_schemas_keep_their_ids(running, client, rk_cluster, tmp_path):
    registered = client.register_schema_full_response("a", Schema('"int"'))
    file = tmp_path / "schemas.rkcap"
    options = ["--bootstrap-server", running.bootstrap, "--topic", "_schemas", "--mask", "none"]
    rk("capture", *options, file)
    with SchemaRegistryClient({"url": rk_cluster(load=file, schema_registry=True).schema_registry_url}) as loaded:
        assert loaded.get_latest_version("a") == registered
        assert loaded.register_schema("a", Schema('"long"')) == registered.schema_id + 1
