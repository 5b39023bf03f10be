"""Text from Windows in `rk produce`: kept with a notice, or converted on request, wherever the chunks end."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest

from raftkafka.cli.commands.produce.records import Drafts
from raftkafka.cli.commands.produce.text import Text


async def read(content: bytes, size: int, *, convert: bool) -> tuple[list[bytes], list[str]]:
    async def chunks() -> AsyncIterator[bytes]:
        for at in range(0, len(content), size):
            yield content[at : at + size]

    told: list[str] = []
    return [each async for group in Text(convert=convert, tell=told.append).groups(chunks()) for each in group], told


@pytest.mark.parametrize("size", [1, 3, 1000])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be", "utf-32-le"])
async def test_marked_text_is_converted_or_kept_with_one_notice(encoding: str, end: str, size: int) -> None:
    content = f"\ufeffa,1{end}{end}\u010a\U0001f600,2{end}".encode(encoding)
    assert await read(content, size, convert=True) == ([b"a,1", b"", "\u010a\U0001f600,2".encode()], [])
    lines, (notice,) = await read(content, size, convert=False)
    assert b"\n".join(lines) == content.removesuffix(b"\n")
    assert "--text" in notice


@pytest.mark.parametrize("content", [b"plain\n\xef\xbc\xa1", b"\x00\x00\x00\x00\x01\r\n\x02\r\x03\r", b"\xff"])
async def test_plain_and_binary_lines_pass_without_a_notice(content: bytes) -> None:
    assert await read(content, 2, convert=False) == (content.split(b"\n"), [])


@pytest.mark.parametrize(
    ("content", "cause"),
    [(b"a\ngr\xfcn", "not UTF-8"), ("a\r\nb".encode("utf-16-le"), "UTF-16 without"), (b"\0\1\r\n\2\r\3\r", "binary")],
)
async def test_what_cannot_be_converted_is_kept_with_one_notice(content: bytes, cause: str) -> None:
    lines, (notice,) = await read(content, 2, convert=True)
    assert (lines, cause in notice) == (content.split(b"\n"), True)


@pytest.mark.parametrize(("encoding", "cause"), [("latin-1", "not UTF-8"), ("utf-16-le", "UTF-16 without")])
async def test_a_document_in_another_encoding_is_refused_with_the_cause(encoding: str, cause: str) -> None:
    drafts, problem = await Drafts(documents=True, key_separator=None).of(['{"value": "é"}'.encode(encoding)])
    assert (drafts, cause in str(problem)) == ([], True)


@pytest.mark.parametrize("typed", [b"\n", b"a\n", b"\xff\n"])
async def test_a_short_line_does_not_wait_for_more_input(typed: bytes) -> None:
    async def chunks() -> AsyncIterator[bytes]:
        yield typed
        pytest.fail("the line was held back")

    groups = Text(convert=True, tell=None).groups(chunks())
    assert await anext(groups) == [typed[:-1]]


async def test_truncated_utf_16_is_an_error() -> None:
    with pytest.raises(ValueError, match="UTF-16 text is damaged"):
        await read("ab".encode("utf-16")[:-1], 100, convert=True)
