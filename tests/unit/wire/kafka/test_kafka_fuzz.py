"""A part of `make fuzz`."""

from __future__ import annotations

import random

import pytest

from tests.fuzz import kafka as fuzz


@pytest.mark.long
def test_mutated_frames():
    counts = fuzz.run(frames=5_000, seed=random.randrange(1 << 32))
    assert counts["read"] > 500
    assert counts["refused"] > 500
