"""`rk user set` stores the password that was typed, whichever editor or shell has saved it."""

from __future__ import annotations

import asyncio
import io
from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from raftkafka.cli.main import main
from raftkafka.model.api.scram import DescribedUser


@pytest.fixture(params=["file", "stdin"])
def set_from(request, monkeypatch, tmp_path):
    """Returns the exit code and the stored passwords."""
    stored = []
    admin = SimpleNamespace(
        describe_user_scram_credentials=AsyncMock(return_value=[DescribedUser(user="app")]),
        set_password=AsyncMock(side_effect=lambda _, password: stored.append(password)),
    )
    monkeypatch.setattr(
        "raftkafka.cli.commands.user.command.with_admin", lambda _, __, call, ___: asyncio.run(call(admin))
    )

    def run(content):
        (tmp_path / "password").write_bytes(content)
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(content)))
        options = ["--password-file", str(tmp_path / "password")] if request.param == "file" else []
        return main(["user", "set", "app", *options]), stored

    return run


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
@pytest.mark.parametrize("end", ["", "\r\nmore\r\n"])
def test_marks_and_line_ends_are_no_part_of_a_password(set_from, capsys, encoding, end):
    assert set_from(f" größe 1 {end}".encode(encoding)) == (0, [" größe 1 "])
    assert ("byte-order mark" in capsys.readouterr().err) == (encoding == "utf-8-sig"), "0.4.0 stored that mark"


@pytest.mark.parametrize("password", ["비밀", "上海"])
def test_a_password_in_utf_16_needs_no_null_byte(set_from, password):
    assert set_from(f"{password}\n".encode("utf-16")) == (0, [password])


@pytest.mark.parametrize(
    "content", [b"\xef\xbb\xbf\r\n", "größe".encode("latin-1"), "ab\n".encode("utf-16-le"), b"\xff\xfea", b""]
)
def test_what_is_no_password_changes_nothing(set_from, capsys, content):
    code, stored = set_from(content)
    assert (bool(code), stored, capsys.readouterr().err.count("\n")) == (True, [], 1)
