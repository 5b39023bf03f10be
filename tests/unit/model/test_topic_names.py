"""A topic's name becomes the name of a directory, so it must not be a path."""

from __future__ import annotations

import pytest

from raftkafka.model.topics import why_illegal


@pytest.mark.parametrize("name", ["", ".", "..", "../a", "/a", "a\\b", "a\0", "a\n", "ü", "a" * 250])
def test_a_name_that_is_not_a_plain_file_name_is_illegal(name):
    assert why_illegal(name) is not None


@pytest.mark.parametrize("name", ["...", "a.B_c-1", "a" * 249])
def test_other_names_are_legal(name):
    assert why_illegal(name) is None
