"""Human-readable JSON: text in any language stays readable, and terminal control characters are escaped."""

from __future__ import annotations

import json

import pytest

from raftkafka.operations.terminal.json_text import json_string, json_text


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


def test_a_string_by_itself_gets_the_same_escapes():
    texts = [start + chr(code) for code in [*range(0x2100), 0xD800, 0x1F600] for start in ("", "é")]
    assert list(map(json_string, texts)) == list(map(json_text, texts))
