"""Command lines that use the vocabulary of Kafka's scripts or docker, and typos."""

from __future__ import annotations

import click
import pytest

from raftkafka.cli.commands import root
from raftkafka.cli.spelling import in_our_words


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("topic create x --partitions 3", "topic create x --partitions 3"),
        ("topics --create --topic x --partitions 3", "topic create x --partitions 3"),
        ("topic create --partitions 3 --topic=x", "topic create x --partitions 3"),
        ("topic ls", "topic list"),
        ("topic rm x y", "topic delete x y"),
        ("topic inspect x", "topic describe x"),
        ("topic --describe --topic x --broker-list h:1", "topic describe x --bootstrap-server h:1"),
        ("topic --help", "topic --help"),
        ("groups --describe --group g", "group describe g"),
        ("config set a=b --topic x", "config set a=b --topic x"),
        ("config show --topic x", "config describe --topic x"),
        ("reassign generate --topic x --brokers 1,2", "reassign generate --topic x --brokers 1,2"),
        ("consume --topic x --group-id g", "consume x --group g"),
        ("produce x --key-separator --topic", "produce x --key-separator --topic"),
        ("produce x -- --topic", "produce x -- --topic"),
        ("cat x", "consume x"),
        ("ls", "topic list"),
        ("ps", "cluster status"),
        ("help", "--help"),
        ("help topic create", "topic create --help"),
        ("version", "--version"),
        ("--version", "--version"),
    ],
)
def test_what_was_meant(typed, meant):
    assert in_our_words(typed.split(), root) == meant.split()


@pytest.mark.parametrize(("typed", "path"), [("", "rk"), ("topics", "rk topic"), ("topic --", "rk topic")])
def test_a_missing_command_is_refused_with_the_help(typed, path):
    with pytest.raises(click.UsageError, match=rf"(?s)^Usage: {path} \[OPTIONS.*-h, --help.*Commands:"):
        in_our_words(typed.split(), root)


@pytest.mark.parametrize(
    ("typed", "answer"),
    [
        ("topc list", "No such command 'topc'. Did you mean 'topic'?"),
        ("topic crate x", "No such command 'crate'. Did you mean 'create' or 'alter'?"),
        ("frobnicate", "No such command 'frobnicate'."),
    ],
)
def test_what_comes_close(typed, answer):
    with pytest.raises(click.UsageError) as refused:
        in_our_words(typed.split(), root)
    assert refused.value.format_message() == answer


@pytest.mark.parametrize(
    "typed", ["topic create caf\udce9", "consume t --group \udcc7\udcd1", "topic create --topic=caf\udce9"]
)
def test_text_in_another_encoding_is_refused(typed):
    with pytest.raises(click.UsageError, match="is not valid UTF-8: it was typed or saved in another encoding"):
        in_our_words(typed.split(), root)


def test_a_file_may_have_any_name():
    assert in_our_words(["produce", "t", "--file", "caf\udce9"], root) == ["produce", "t", "--file", "caf\udce9"]
    assert in_our_words(["lint", "caf\udce9"], root) == ["lint", "caf\udce9"]
