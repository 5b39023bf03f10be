"""Retention of a tiered partition counts both tiers once, and deletes whole chunks and segments from the oldest on."""

import pytest

from raftkafka.services.tiering.remote_retention import retained_from
from tests.unit.services.tiering.uploaded import uploaded

BATCH_BYTES = 79


@pytest.mark.parametrize(
    ("config", "start"),
    [
        ({}, 0),
        ({"retention_ms": 90}, 0),
        ({"retention_ms": 89}, 1),
        ({"retention_ms": 69}, 1),  # the second chunk is newer than the third
        ({"retention_ms": 55}, 4),
        ({"retention_ms": 45}, 5),
        ({"retention_ms": 0, "cleanup_policy": ""}, 0),
        ({"retention_bytes": 5 * BATCH_BYTES + 1}, 0),
        ({"retention_bytes": 5 * BATCH_BYTES}, 1),
        ({"retention_bytes": 2 * BATCH_BYTES}, 4),
        ({"retention_bytes": BATCH_BYTES}, 5),
    ],
)
async def test_the_start_of_three_chunks_and_three_local_segments(config, start, monkeypatch):
    monkeypatch.setattr("raftkafka.services.tiering.segment_upload.PAGE_SEGMENTS", 2)
    async with uploaded(**config) as tier:
        for count, time_ms in enumerate((10, 35, 20, 40, 50, 60)):
            tier.roll()
            if count <= 3:
                await tier.upload()
            tier.append(time_ms)
        assert (tier.head.end, tier.head.size_bytes) == (3, 3 * BATCH_BYTES)
        assert (await retained_from(tier, tier.objects, 100)).start == start
