"""A suggested command reaches the program with the names that it was made from."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest

import raftkafka
from raftkafka.cli.commands import root
from raftkafka.cli.spelling import in_our_words
from raftkafka.model.escaping import shell_command, shell_word
from raftkafka.operations.terminal.output import sentence

NAMES = ["plain", "", "a  b; c", "it's $HOME `true` \\", "*", "~", "-x", "--execute", "--", "주문", "a\n1'\x1b\u202e\\"]


@pytest.mark.parametrize("name", NAMES)
def test_a_name_survives_the_message_the_shell_and_the_parser(name):
    shown = sentence(
        ValueError(shell_command("group reset-offsets", name, topic=[name, "t"], to_offset=0, share=False))
    )
    assert shown.isprintable()
    printed = subprocess.run(["bash", "-c", rf"printf '%s\0' {shown}"], capture_output=True, check=True).stdout
    words = os.fsdecode(printed).split("\0")[:-1]
    assert len(shlex.split(shown)) == len(words)
    command = root.get_command(None, "group").commands["reset-offsets"]
    found = command.make_context("rk", in_our_words(words, root)[2:]).params
    assert (found["name"], found["topics"], found["to_offset"]) == (name, (name, "t"), 0)
    assert (found["execute"], found["share"]) == (False, False)


def test_nul_does_not_shorten_a_name():
    assert shell_word("billing\0x") == r"$'billing\134x00x'"


@pytest.mark.long
def test_no_message_puts_a_bare_name_into_a_command():
    bare = re.compile(
        r"\brk( [a-z-]+)+[ =]\{[\w.]*(name|topic|partition|group|group_id|transactional_id|file|path|host)\}"
    )
    found = [
        f"{path}:{number}"
        for path in Path(raftkafka.__file__).parent.rglob("*.py")
        for number, line in enumerate(path.read_text(encoding="utf-8").split("\n"), 1)
        if "rk " in line and bare.search(line)
    ]
    assert not found, "use shell_command"
