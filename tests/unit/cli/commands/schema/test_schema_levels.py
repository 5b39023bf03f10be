"""`rk schema compatibility`, against the registry's own handlers."""

from __future__ import annotations

import asyncio
import json
from contextlib import asynccontextmanager
from types import SimpleNamespace

import pytest
from click.testing import CliRunner

from raftkafka.cli.commands.schema import command
from raftkafka.model.api.registry import AskRegistry
from raftkafka.model.errors import RaftKafkaError
from raftkafka.operations.terminal import session
from raftkafka.schemas.errors import Code, RegistryError
from raftkafka.services.registry.decision import decide
from raftkafka.services.registry.records import decode
from raftkafka.services.registry.state import State

RIGHTS = SimpleNamespace(may=lambda *_: True, admits=lambda *_: True)


@pytest.fixture
def registry(monkeypatch):
    """Its `state` has the configs, and it fails the methods in `failing`."""

    async def call(method, target, body=None):
        if method in fake.failing:
            raise RegistryError(Code.STORE_TIMED_OUT, "Timed out")
        request = AskRegistry(method=method, target=target, body=json.dumps(body).encode() if body else b"")
        decision = await decide(fake.state, None, request, RIGHTS)
        for key, value in decision.records:
            fake.state.apply(decode(json.dumps(key).encode(), value and json.dumps(value).encode()))
        return json.loads(decision.body)

    @asynccontextmanager
    async def registry_of(**_):
        yield fake, None

    def run(main):
        with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
            return runner.run(main)

    fake = SimpleNamespace(call=call, state=State(), failing=())
    monkeypatch.setattr(command, "registry_of", registry_of)
    monkeypatch.setattr(session, "run", run)
    return fake


def compatibility(*words):
    """Calls the command below the entry point, so that its errors reach the test."""
    return CliRunner().invoke(command.compatibility, words, catch_exceptions=False)


def test_a_subject_gets_a_level_and_returns_to_the_global_one(registry):
    assert compatibility().output == "The global compatibility level is BACKWARD.\n"
    assert (
        compatibility("a/b", "--set", "full_transitive").output
        == "Subject a/b has the compatibility level FULL_TRANSITIVE.\n"
    )
    assert json.loads(compatibility("--set", "NONE", "--json").output)["subject"] is None
    expected = {"subject": "a/b", "compatibility": "FULL_TRANSITIVE", "inherited": False}
    assert json.loads(compatibility("a/b", "--json").output) == expected
    for words in (["--reset"], ["--reset"], []):
        assert compatibility("a/b", *words).output == "Subject a/b inherits the compatibility level NONE.\n"
    assert list(registry.state.configs) == [""]


def test_a_reset_keeps_the_other_settings_or_names_them(registry):
    registry.state.configs["a"] = {"compatibilityLevel": "FULL", "normalize": True}
    assert "inherits the compatibility level BACKWARD" in compatibility("a", "--reset").output
    assert registry.state.configs["a"] == {"normalize": True}
    assert json.loads(compatibility("a", "--json").output)["inherited"] is None
    for method in ("DELETE", "PUT"):
        registry.failing = [method]
        with pytest.raises(RaftKafkaError, match=r'may be lost: \{"normalize":true\}'):
            compatibility("a", "--reset")


def test_a_reset_that_is_refused_has_lost_nothing(registry):
    registry.state.configs["a"] = {"compatibilityLevel": "FULL", "normalize": True}
    registry.state.modes["a"] = {"mode": "READONLY"}
    with pytest.raises(RegistryError):
        compatibility("a", "--reset")
    assert registry.state.configs["a"] == {"compatibilityLevel": "FULL", "normalize": True}


@pytest.mark.parametrize("words", [["--reset"], ["", "--set", "NONE"], ["a", "--set", "SIDEWAYS"]])
def test_a_wrong_command_line_changes_nothing(registry, words):
    assert compatibility(*words).exit_code == 2
    assert not registry.state.configs
