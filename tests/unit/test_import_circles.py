"""No two source files import each other, not even late or only for types."""

from __future__ import annotations

from graphlib import TopologicalSorter

import grimp
import pytest


@pytest.mark.long
def test_the_imports_have_no_circle():
    graph = grimp.build_graph("raftkafka", cache_dir=None)
    imports = {each: graph.find_modules_directly_imported_by(each) - {each} for each in graph.modules}
    assert len([*TopologicalSorter(imports).static_order()]) > 500  # raises CycleError with the circle
