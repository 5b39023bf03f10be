"""Human-readable JSON: text in any language stays readable, and terminal control characters are escaped."""

from __future__ import annotations

import json

import pytest

from raftkafka.operations.terminal.json_text import json_text


@pytest.mark.parametrize("text", ["세계", "café", "😀", "가\u3000나", "a\u200db"])
def test_languages_stand_as_they_are(text):
    assert text in json_text([text])
    assert json_text([text], ascii_only=True).isascii()


@pytest.mark.parametrize("text", ["\x1b[2J", "\x9b2J", "\x7f", "a\u2028b", "a\u202eb", "\ud800"])
def test_what_a_terminal_obeys_is_escaped(text):
    written = json_text([text])
    assert text not in written
    assert json.loads(written) == [text]
    assert written.encode().isascii()


def test_every_obeyed_character_is_escaped_and_not_printable():
    ranges = (0x7F, 0x9F), (0x2028, 0x202E), (0x2066, 0x2069), (0xD800, 0xDFFF)
    for code in [code for first, last in ranges for code in range(first, last + 1)]:
        assert json_text(f"é{chr(code)}") == f'"é\\u{code:04x}"'
        assert not chr(code).isprintable()
