"""Each property of --command-config is applied, or named on a terminal, or meant for another kind of client."""

from __future__ import annotations

import inspect

import click
import pytest

from raftkafka.cli import client_tuning
from raftkafka.cli.commands import root
from raftkafka.client import Consumer, Producer
from raftkafka.operations.client_properties.reading import properties_in


@pytest.fixture
def tuned(capsys, monkeypatch):
    def tuned(line, text, *, terminal=True):
        monkeypatch.setattr("sys.stderr.isatty", lambda: terminal)
        command, context, words = root, click.Context(root, info_name="rk", **root.context_settings), line.split()
        while isinstance(command := command.get_command(context, name := words.pop(0)), click.Group):
            context = click.Context(command, info_name=name, parent=context)
        with command.make_context(name, words, parent=context) as context:
            given = properties_in(text.replace(" ", "\n").encode(), source="file", warn=print)
            return client_tuning.tuning(given, context), capsys.readouterr().err.partition(f"{name}: ")[2].strip()

    return tuned


@pytest.mark.parametrize(("command", "client"), [("rk produce", Producer), ("rk consume", Consumer)])
def test_the_client_has_each_applied_property(command, client):
    assert {key.replace(".", "_") for key in client_tuning._APPLIED[command]} <= {*inspect.signature(client).parameters}


def test_the_properties_that_apply(tuned):
    text = "max.request.size=5000000 client.rack=east"
    assert tuned("produce t", text) == ({"max_request_size": 5_000_000}, "")
    assert tuned("consume t", text) == ({"client_rack": "east"}, "")


def test_a_file_cannot_lower_the_size_of_a_record(tuned):
    default = inspect.signature(Producer).parameters["max_request_size"].default
    assert tuned("produce t", "max.request.size=16384") == ({"max_request_size": default}, "")


@pytest.mark.parametrize("line", ["produce t", "consume t --group g", "topic list"])
def test_the_file_of_an_application_changes_nothing_for_a_script(tuned, line):
    text = (
        "client.id=app max.block.ms=0 delivery.timeout.ms=1 compression.type=inherit max.request.size=${env:UNSET} "
        "session.timeout.ms=3000 max.poll.interval.ms=1 group.remote.assignor=uniform default.api.timeout.ms=0"
    )
    assert tuned(line, text, terminal=False) == ({}, "")


@pytest.mark.parametrize(
    ("line", "text", "named"),
    [
        ("produce t", "acks=0 transactional.id=billing", "acks (use --acks), transactional.id"),
        ("produce t", "max.request.size=0.5 lingr.ms=1", "max.request.size (its value is unusable), lingr.ms"),
        ("produce t", "compression.type=zstd", "compression.type (use --compression)"),
        (
            "consume t",
            "group.id=app auto.offset.reset=earliest",
            "group.id (use --group), auto.offset.reset (use --from-beginning)",
        ),
        ("consume t", "isolation.level=read_committed", "isolation.level (use --isolation-level)"),
        ("topic list", "default.api.timeout.ms=1", "default.api.timeout.ms (use --timeout-ms)"),
        ("bench producer t", "linger.ms=5", "linger.ms"),
        ("topic list", "eyJhbGci.eyJzdWIi.c2VjcmV0", "the line file:1"),
        ("produce t", "acks=-1 group.id=app bootstrap.servers=a:1 security.protocol=PLAINTEXT", ""),
        ("consume t --group g", "group.id=app auto.offset.reset=latest linger.ms=5", ""),
        ("topic list", "acks=1 max.request.size=1 session.timeout.ms=1", ""),
    ],
)
def test_what_is_not_applied(tuned, line, text, named):
    assert tuned(line, text) == ({}, named)
