"""A record that is decoded and encoded again keeps its value and its types for the format's own library, or is refused."""

from __future__ import annotations

import random

import pytest

from tests.support.example_counts import examples
from tests.unit.services.registry.round_trips import avro_samples, json_samples, protobuf_samples
from tests.unit.services.registry.round_trips.trip import replay

pytestmark = pytest.mark.long

RECORDS = 10
REFUSED_MAX = 0.05
"""The share of records that may be refused. The generators draw about 1% that must be, such as unknown fields."""
UNLUCKY_SCHEMAS = 1
"""A short run may draw a schema that suits few of its records."""


@pytest.mark.parametrize(
    ("samples", "schemas"),
    [(avro_samples, 400), (protobuf_samples, 120), (json_samples, 150)],
    ids=["avro", "protobuf", "json"],
)
async def test_a_replayed_record_is_the_same_or_is_refused(samples, schemas):
    count = examples(schemas)
    refusals = []
    for _ in range(count):
        seed = random.getrandbits(32)
        sample = samples.sample(random.Random(seed), RECORDS)
        outcomes = await replay(sample, "key" if seed % 4 == 0 else "value")
        for before, (line, after, reason) in zip(sample.bodies, outcomes, strict=True):
            expected = sample.read(before)
            if after is None:
                refusals.append(f"seed {seed}: {reason}")
            else:
                assert sample.read(after) == expected, f"seed {seed}\n{sample.text}\n{line.decode()}"
    assert len(refusals) <= RECORDS * (REFUSED_MAX * count + UNLUCKY_SCHEMAS), "\n".join(refusals)
