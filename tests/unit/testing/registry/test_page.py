"""The example in docs/schema-registry.md."""

from __future__ import annotations

from tests.clusters import ROOT
from tests.pages.blocks import blocks


def test_the_example_passes(rk_cluster):
    [example] = [each for each in blocks(ROOT / "docs/schema-registry.md") if each.language == "python"]
    names = {}
    exec(example.text, names)
    names["test_orders"](rk_cluster)
