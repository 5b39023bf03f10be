"""A listener of Spring for Apache Kafka copies a topic exactly once, through rollbacks and kills."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.conformance.copying import COPY, GROUP, PARTITIONS, SOURCE, survives_kills
from tests.conformance.programs.jvm import java
from tests.conformance.programs.reading import reading
from tests.support.clusters import Cluster

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(600)]


async def test_a_transactional_listener_copies_each_record_once(cluster: Cluster, tmp_path: Path) -> None:
    start = java("spring-4.2", "spring/Copier.java", tmp_path / "classes")
    properties = (f"-Dservers={cluster.bootstrap}", f"-Dgroup={GROUP}", f"-Dsource={SOURCE}", f"-Dcopy={COPY}")
    await survives_kills(cluster, tmp_path, [*start, *properties, "Copier"])
    with reading(cluster, COPY, PARTITIONS, "read_uncommitted") as written:
        await written.to_end()
    assert written.numbers.count(0) > PARTITIONS, "the first batch was not written and rolled back"
