"""The encoding of the numbers in a key set, and of the parts of a token."""

from __future__ import annotations

import pytest

from raftkafka.security.key_sets import base64url_decode


@pytest.mark.parametrize("text", ["-_8", "-_8=", "+/8", "+/8="])
def test_both_alphabets_are_read_without_a_warning(text):
    assert base64url_decode(text) == b"\xfb\xff"


def test_a_single_last_digit_is_refused():
    with pytest.raises(ValueError, match="number of data characters"):
        base64url_decode("AAAAA")
