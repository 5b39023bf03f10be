"""The declared length of an array is checked before its elements are read."""

from __future__ import annotations

import struct

import pytest

from raftkafka.model.errors import ProtocolError
from raftkafka.wire.kafka.cursor import Cursor


def cursor(*counts, elements_max):
    content = struct.pack(f">{len(counts)}i", *counts) + bytes(10)
    return Cursor(memoryview(content), 0, flexible=False, elements_max=elements_max)


def test_an_array_is_not_longer_than_the_rest_of_its_frame():
    assert cursor(10, elements_max=100).count() == 10
    with pytest.raises(ProtocolError, match="more than is there"):
        cursor(11, elements_max=100).count()


@pytest.mark.parametrize("negative", [-1, -(1 << 31)])
def test_a_negative_length_does_not_raise_the_limit_on_elements(negative):
    arrays = cursor(negative, 6, elements_max=5)
    assert arrays.count() == 0
    with pytest.raises(ProtocolError, match="too many"):
        arrays.count()
