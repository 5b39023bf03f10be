"""Every option of every command that takes a duration or a size takes it with a unit too."""

from __future__ import annotations

import re

import click
import pytest

from raftkafka.cli.commands import root
from raftkafka.client.admin.admin import Admin
from tests.support.command_lines.command_tree import commands
from tests.support.rk_in_process import rk_in_process

PARAMETERS = [(path, each) for path, command in commands(root) for each in command.params]

AMOUNTS = {
    r"--.*-ms": ("2h", 7_200_000),
    r"--wait|--watch|--since": ("2m", 120),
    r"--days": ("48h", 2),
    r"--.*-bytes|--record-size": ("2KiB", 2_048),
    r"--throttle": ("2MB/s", 2_000_000),
}
"""By the names of options: a value, and the number that the command gets."""
WITHOUT_A_UNIT = (
    r"--(.*-)?(port|offset|partitions?|version|id)|--broker(-logger)?|--with-parent|--before|--shift-by|--rate"
    r"|--(attempts|concurrency|last|limit|lines|max-batches|max-messages|nodes|records|replicas|replication-factor)"
    r"|--processes"
)
"""Ids, offsets and counts. A new option with a number belongs here or above."""
AGES = {
    "--at": "backup verify",
    "--by-duration": "group reset-offsets g --topic t",
    "--from": "capture out --topic t",
    "--open-for": "transaction list",
    "--timestamp": "consume t",
    "--to": "capture out --topic t",
}
"""The options that take a duration but no plain number of some unit, each with a command."""
NOBODY = ("--bootstrap-server", "127.0.0.1:1", "--timeout-ms", "20ms")


def name_of(option: click.Parameter) -> str:
    return max(option.opts, key=len)


def test_a_number_has_a_unit_or_is_known_to_have_none():
    converted = set()
    for path, option in PARAMETERS:
        is_number = isinstance(option.type, click.types.IntParamType | click.types.FloatParamType)
        if not isinstance(option, click.Option) or not is_number or re.fullmatch(WITHOUT_A_UNIT, name_of(option)):
            continue
        rows = [row for names, row in AMOUNTS.items() if re.fullmatch(names, name_of(option))]
        assert rows, f"{path}: add {name_of(option)} to AMOUNTS or to WITHOUT_A_UNIT"
        [(text, number)] = rows
        assert option.type.convert(text, option, None) == option.type.convert(str(number), option, None) == number
        converted.add(name_of(option))
    assert {"--timeout-ms", "--wait", "--watch", "--days", "--record-size", "--throttle"} <= converted


def test_all_options_with_an_age_are_known():
    found = {
        name_of(each)
        for _, each in PARAMETERS
        if re.search("TIME|DURATION|AGE$", each.metavar or each.type.name.upper())
    }
    assert found - {"--to-datetime"} == set(AGES)


@pytest.mark.long
@pytest.mark.parametrize("option", AGES)
def test_an_age_takes_a_unit(option, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    right, wrong = (rk_in_process(*AGES[option].split(), option, age, *NOBODY) for age in ("2h", "2M"))
    assert (right.code, "127.0.0.1:1" in right.err) == (1, True), right
    assert (wrong.code, option in wrong.err) == (2, True), wrong


def test_every_config_takes_a_unit():
    found = set()
    for path, each in PARAMETERS:
        if "=VALUE" in (each.metavar or "") and name_of(each) != "--header":
            if isinstance(each.type, click.Tuple):
                assert each.type.convert(("host", "a.ms=1s"), each, None) == ("host", "a.ms=1000")
            else:
                assert each.type.convert("a.ms=1s", each, None) == "a.ms=1000"
                assert each.type.convert("a.secret= 1s=", each, None) == "a.secret= 1s="
            found.add(" ".join(path))
    assert {"topic create", "config set", "backup restore", "deploy"} <= found


def test_the_broker_gets_numbers(monkeypatch):
    sent = []

    async def nothing(*_):
        pass

    async def alter(_, changes, **__):
        sent.extend((each.name, each.value) for configs in changes.values() for each in configs)

    monkeypatch.setattr(Admin, "start", nothing)
    monkeypatch.setattr(Admin, "alter_configs", alter)
    done = rk_in_process("config", "set", "retention.ms=7d", "retention.bytes=10GiB", "--topic", "t", *NOBODY)
    assert sent == [("retention.ms", "604800000"), ("retention.bytes", "10737418240")], done


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("topic list --timeout-ms 1M", "'1M' is not a duration"),
        ("topic list --timeout-ms 0s", "not in the range"),
        ("cluster status --watch 1GB", "'1GB' is not a duration"),
        ("cluster status --watch 5ms", "not in the range"),
        ("cluster may-stop 1 --wait 1500ms", "not a whole number of seconds"),
    ],
)
def test_a_wrong_unit_gets_one_line(line, words):
    done = rk_in_process(*line.split(), *NOBODY[:2])
    assert (done.code, words in done.err, done.err.count("\n")) == (2, True, 1), done


def test_a_wrong_unit_in_a_config_fails_like_any_wrong_value():
    done = rk_in_process("topic", "create", "t", "--config", "retention.bytes=10G", *NOBODY[:2])
    assert (done.code, done.err.count("\n")) == (1, 1), done
    assert "retention.bytes: '10G' is not a size like 10GB" in done.err
