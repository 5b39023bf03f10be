"""A node does not import features that it does not use: imports cost every node memory and startup time."""

from __future__ import annotations

import subprocess
import sys

import pytest

from tests.support.paths import ROOT


@pytest.mark.long
def test_a_node_without_traces_loads_nothing_of_them() -> None:
    program = "import sys, raftkafka.node.main; print(*sorted(sys.modules))"
    done = subprocess.run(
        [sys.executable, "-c", program],
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
        cwd=ROOT,
    )
    loaded = set(done.stdout.split())
    assert "raftkafka.node.assembly" in loaded
    assert not {name for name in loaded if name.partition(".")[0] in {"opentelemetry", "google", "requests"}}
    assert not loaded & {"raftkafka.handlers.requests.tracing", "raftkafka.adapters.tracing.export"}
