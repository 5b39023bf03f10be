"""The compiled encoder of a snapshot gives the bytes of its Python twin."""

from __future__ import annotations

import contextvars

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.compiled import COMPILED
from raftkafka.replica.producer_entry import BATCHES_REMEMBERED, HEAD, WRITTEN
from raftkafka.storage.producers import snapshot_entries as rolling
from tests.example_counts import examples

pytestmark = pytest.mark.skipif(not rolling.IS_COMPILED, reason="the module is not compiled")


def signed(bits: int) -> st.SearchStrategy[int]:
    return st.integers(-(1 << bits - 1), (1 << bits - 1) - 1)


BATCHES = st.builds(
    lambda sequence, last_offset, delta, time: WRITTEN.pack(0, sequence, last_offset - delta, last_offset, time),
    signed(32),
    st.integers(0, (1 << 63) - 1),
    st.integers(0, (1 << 31) - 1),
    signed(64),
)
ENTRIES = st.builds(
    lambda head, batches: head + b"".join(batches),
    st.builds(HEAD.pack, signed(16), signed(32), signed(64), signed(64)),
    st.lists(BATCHES, max_size=BATCHES_REMEMBERED),
)


def in_python(function, *arguments) -> bytes:
    context = contextvars.copy_context()
    context.run(COMPILED.set, False)
    return context.run(function, *arguments)


@settings(max_examples=examples(200))
@given(st.dictionaries(signed(64), ENTRIES, max_size=5))
def test_snapshot_rows_are_equal(packed):
    assert rolling._rolling.snapshot_rows(packed) == in_python(rolling.snapshot_rows, packed)


@pytest.mark.parametrize("packed", [{1: b""}, {1: bytes(HEAD.size + 1)}, {1: None}, {"1": bytes(HEAD.size)}])
def test_malformed_entries_are_refused(packed):
    with pytest.raises(ValueError, match="packed entries"):
        rolling._rolling.snapshot_rows(packed)
