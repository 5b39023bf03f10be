"""Lists in messages stay short."""

from __future__ import annotations

import pytest

from raftkafka.model.listing import counted, some


@pytest.mark.parametrize(("items", "text"), [("", ""), ("ab", "a, b"), ("abc", "a, b and 1 more")])
def test_only_the_first_items_are_named(items, text):
    assert some(items, 2) == text


def test_only_one_is_singular():
    assert [counted(count, "topic") for count in (0, 1, 2)] == ["0 topics", "1 topic", "2 topics"]
