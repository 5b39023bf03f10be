"""Text files from different operating systems are read as they were meant, or refused with the cause."""

from __future__ import annotations

import subprocess
import sys

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.model.text_files import decode, text_of

TEXT = "a=1\r\n# 기간\n"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
def test_a_mark_names_the_encoding(encoding: str) -> None:
    file = decode(f"\ufeff{TEXT}".encode(encoding))
    assert (file.text, file.mark, file.first_foreign_line()) == (TEXT, "\ufeff".encode(encoding), None)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le"])
def test_a_doubled_mark_is_no_part_of_the_first_line(encoding: str) -> None:
    assert text_of(f"\ufeff\ufeff{TEXT}".encode(encoding)) == TEXT


@pytest.mark.parametrize("content", [b"", b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"])
def test_an_empty_file_is_empty_without_a_warning(content: bytes, caplog: pytest.LogCaptureFixture) -> None:
    assert (text_of(content), caplog.records) == ("", [])


@pytest.mark.parametrize("encoding", ["utf-8", "latin-1"])
def test_no_declaration_and_no_detector_changes_the_result(encoding: str) -> None:
    text = '<?xml version="1.0" encoding="koi8-r"?>\nÏðèâåò, ìèð, êàê äåëà'
    assert text_of(text.encode(encoding)) == text


@pytest.mark.parametrize("mark", [b"", b"\xef\xbb\xbf"])
@pytest.mark.parametrize(
    ("content", "text"),
    [
        ("a=/données\n".encode() + b"# \xe9\n", "a=/données\n# é\n"),
        (b"a=\xe9\r\n" + "b=기간".encode(), "a=é\r\nb=기간"),
        (b"# \xe9\r" + "a=\\\r#é".encode(), "# é\ra=\\\r#é"),
    ],
)
def test_a_stray_byte_changes_no_other_line(mark: bytes, content: bytes, text: str) -> None:
    assert text_of(mark + content, comments=("#",)) == text


@pytest.mark.parametrize("content", ["\na=café ".encode() + b"caf\xe9", "\na=5€".encode("cp1252")])
def test_a_line_that_would_be_misread_is_refused(content: bytes) -> None:
    with pytest.raises(ValueError, match="neither UTF-8 nor ISO 8859-1 in line 2:"):
        text_of(content, comments=("#",))


@pytest.mark.parametrize("rest", [b"", b"\r\nmore", b"\rmore", b"\n\xe9"])
def test_a_password_is_the_first_line(rest: bytes) -> None:
    assert decode(b" a b " + rest).password() == " a b "


@pytest.mark.parametrize("content", [b"gr\xfcn", "grün\n".encode() + b"\xe9"])
def test_a_password_is_never_guessed(content: bytes) -> None:
    with pytest.raises(ValueError, match="is not in UTF-8"):
        decode(content).password()


def test_only_comments_may_have_any_bytes() -> None:
    content = "# durée\n".encode() + " # 5€\na=é".encode("cp1252")
    assert text_of(content, comments=("#",)).endswith("\na=é")
    with pytest.raises(ValueError, match="nor ISO 8859-1 in line 2"):
        text_of(content)


@pytest.mark.parametrize(
    "content", [b"PK\x03\x04\0\0\0\0", TEXT.encode("utf-16-le"), TEXT.encode("utf-8-sig") + TEXT.encode("utf-16")]
)
def test_null_characters_are_refused(content: bytes) -> None:
    with pytest.raises(ValueError, match="UTF-16 without a byte-order mark"):
        decode(content)


@pytest.mark.parametrize("content", [b"\xff\xfea", TEXT.encode("utf-16")[:-1], b"\xfe\xff\xd8\x01ab"])
def test_damaged_utf_16_is_not_read_as_something_else(content: bytes) -> None:
    with pytest.raises(ValueError, match="is damaged: it begins as UTF-16"):
        decode(content)


@given(st.sampled_from([b"", b"\xef\xbb\xbf", b"\xff\xfe"]), st.binary(min_size=3))
def test_no_byte_is_lost(mark: bytes, rest: bytes) -> None:
    try:
        file = decode(mark + rest)
    except ValueError:
        return
    assert file.mark + file.text.encode(file.encoding) == mark + rest


@pytest.mark.long
def test_plain_input_does_not_import_the_library() -> None:
    program = (
        "import sys; from raftkafka.model.text_files import text_of, wide_encoding;"
        "text_of(b'a=1'); wide_encoding(b'\\xc3\\xa9'); sys.exit('bs4' in sys.modules)"
    )
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0
