"""A terminal gets escapes for control characters, and a pipe gets every byte."""

from __future__ import annotations

import os
import pty
import subprocess
import sys
import tty
from contextlib import suppress

import pytest

TEXT = "\x1b]0;x\x07\r\x9b\u202e\t주문 👩\u200d💻\r\n"
SHOWN = r"\x1b]0;x\x07\r\x9b\u202e" + "\t주문 👩\u200d💻\r\n"
START = """
import sys
from raftkafka.operations.terminal import ending, escaping, live_line, output
ending.open_standard_streams()
text = sys.argv[1]
"""
EVERY_WAY = r"print(text, end='', flush=True); sys.stderr.write(text); sys.stdout.buffer.write(text.encode() + b'\x9b')"


def run(code, stream):
    command = [sys.executable, "-X", "utf8", "-c", START + code, TEXT]
    return subprocess.run(command, stdout=stream, stderr=subprocess.STDOUT, check=True, timeout=60).stdout


def on_terminal(code):
    ours, theirs = pty.openpty()
    tty.setraw(theirs)
    os.set_blocking(ours, False)
    shown = b""
    with open(ours, "rb"), open(theirs, "wb"), suppress(BlockingIOError):
        run(code, theirs)
        while True:
            shown += os.read(ours, 4096)
    return shown.decode()


def test_text_errors_and_bytes_are_escaped():
    assert on_terminal(EVERY_WAY) == SHOWN * 3 + r"\x9b"


def test_a_pipe_gets_every_byte():
    assert run(EVERY_WAY, subprocess.PIPE) == TEXT.encode() * 3 + b"\x9b"


@pytest.mark.long
@pytest.mark.parametrize(
    ("code", "shown"),
    [
        (r"escaping.clear_screen(); output.line('a\nb')", "\x1b[H\x1b[2Ja\\nb\n"),
        ("output.table(['H'], [[text[0]]]); output.line('end')", "\x1b[1mH\x1b[0m\n\\x1b\nend\n"),
        ("live_line.LiveLine().show(text[0])", "\r\x1b[K\\x1b"),
    ],
)
def test_only_our_own_sequences_pass(monkeypatch, code, shown):
    monkeypatch.delenv("NO_COLOR", raising=False)
    monkeypatch.setenv("TERM", "xterm")
    assert on_terminal(code) == shown
