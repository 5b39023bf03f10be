"""Every row of the stalls benchmark does its work on a tiny node. Times are not judged here."""

from __future__ import annotations

import pytest

from benchmarks.stalls.row import ask
from benchmarks.stalls.rows import ROWS
from benchmarks.stalls.scene import SIZE_MIN
from benchmarks.stalls.table import play
from raftkafka.model.api.cluster import Metadata

pytestmark = pytest.mark.nightly


@pytest.mark.timeout(1800)
async def test_every_row_succeeds(tmp_path):
    readings = await play(ROWS, SIZE_MIN, tmp_path)
    failures = [f"{row.name}: {each['failure']}" for row, each in zip(ROWS, readings, strict=True) if "failure" in each]
    assert not failures, "\n".join(failures)
    assert all(each["turn_ms"] > 0 for each in readings)


async def test_a_refused_or_small_request_fails_its_row(tmp_path):
    rows = [
        *ask(Metadata, lambda scene: Metadata(topics=("forbidden",)), only="kafka"),
        *ask(Metadata, lambda scene: Metadata(topics=(min(scene.topics),)), only="native"),
    ]
    refused, small = await play(rows, SIZE_MIN, tmp_path)
    assert "TOPIC_AUTHORIZATION_FAILED" in refused["failure"]
    assert f"instead of {SIZE_MIN}" in small["failure"]
