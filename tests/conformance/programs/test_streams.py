"""Kafka Streams 4 keeps a state store exact, with the transaction protocol of KIP-890.

`test_transactions.py` runs Streams' own system test, which is published only for Streams 3 and its older protocol.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.conformance.copying import COPY, GROUP, SOURCE, survives_kills
from tests.conformance.programs.jvm import java
from tests.support.clusters import Cluster

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(600)]


async def test_a_state_store_counts_each_record_once(cluster: Cluster, tmp_path: Path) -> None:
    start = java("streams-4.4", "streams/Counter.java", tmp_path / "classes")
    counter = [*start, "Counter", cluster.bootstrap, GROUP, SOURCE, COPY, str(tmp_path / "state")]
    await survives_kills(cluster, tmp_path, counter)
