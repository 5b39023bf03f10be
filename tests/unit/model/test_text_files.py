"""Text files from different operating systems are decoded, and encoded back to the same bytes."""

from __future__ import annotations

import codecs

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.model.text_files import as_latin_1, decode, has_foreign_bytes

TEXT = "a=1\r\n# 기간\n"
MARKED = {
    "utf-8": codecs.BOM_UTF8,
    "utf-16-le": codecs.BOM_UTF16_LE,
    "utf-16-be": codecs.BOM_UTF16_BE,
    "utf-32-le": codecs.BOM_UTF32_LE,
}


@pytest.mark.parametrize("encoding", MARKED)
def test_a_mark_names_the_encoding(encoding: str) -> None:
    content = MARKED[encoding] + TEXT.encode(encoding)
    file = decode(content)
    assert (file.text, file.encoding) == (TEXT, encoding)
    assert file.encoded(file.text) == content


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_an_encoding_without_a_mark(encoding: str) -> None:
    assert decode(TEXT.encode(encoding)).text == TEXT


def test_other_bytes_are_marked_beside_sound_text() -> None:
    file = decode("café ".encode() + b"caf\xe9")
    assert has_foreign_bytes(file.text)
    assert as_latin_1(file.text) == "café café"
    assert not has_foreign_bytes(decode("café".encode()).text)


@pytest.mark.parametrize("content", [b"PK\x03\x04\0\0\0\0", b"ab\0", b"\xff\xfea"])
def test_what_is_no_text(content: bytes) -> None:
    with pytest.raises(ValueError, match=r"^is (no text file|damaged)"):
        decode(content)


@given(st.binary())
def test_any_bytes_come_back(content: bytes) -> None:
    try:
        file = decode(content)
    except ValueError:
        return
    assert file.encoded(file.text) == content
