"""A profile names a cluster, applies only where it was asked for, and gives its login to no other cluster."""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest

from raftkafka.cli import admin
from raftkafka.cli.commands import root
from raftkafka.model.errors import ConfigurationError, RaftKafkaError
from raftkafka.operations import profiles
from tests.support.command_lines.command_tree import commands
from tests.support.rk_in_process import rk_in_process

LOGIN = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=me\nsasl.password={}\n"
PROD = ("prod:1", "hunter2")


def rk(line: str):
    return rk_in_process(*line.split())


@pytest.fixture(autouse=True)
def stored(tmp_path, monkeypatch) -> Path:
    """The file of the profile `prod`. The properties `other` have another login, and no servers."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.chdir(tmp_path)
    Path("login").write_text("bootstrap.servers=prod:1\n" + LOGIN.format("hunter2"))
    Path("other").write_text(LOGIN.format("other"))
    assert rk("profile create prod --command-config login").code == 0
    return tmp_path / "config/raftkafka/profiles/prod.json"


@pytest.fixture(autouse=True)
def reached(monkeypatch) -> list[tuple[str, str | None]]:
    """The servers and the password of each client that a command asks for. None of them connects."""
    found = []

    def new_client(servers, timeout_ms, **options):
        found.append((servers, options.get("sasl_plain_password")))
        raise RaftKafkaError("not connecting")

    monkeypatch.setattr(admin, "new_client", new_client)
    return found


@pytest.mark.parametrize(
    ("variables", "options", "expected"),
    [
        ({}, "", ("localhost:9092", None)),
        ({"RK_PROFILE": ""}, "", ("localhost:9092", None)),
        ({}, "--profile prod", PROD),
        ({"RK_PROFILE": "prod"}, "", PROD),
        ({"RK_PROFILE": "prod", "RK_COMMAND_CONFIG": ""}, "", PROD),
        ({"RK_PROFILE": "x", "RK_BOOTSTRAP_SERVER": "x:1", "RK_COMMAND_CONFIG": "missing"}, "--profile prod", PROD),
        ({"RK_PROFILE": "prod"}, "--bootstrap-server x:1", ("x:1", None)),
        ({"RK_PROFILE": "prod"}, "-b localhost:9092", ("localhost:9092", None)),
        ({"RK_PROFILE": "prod"}, "--command-config other", ("localhost:9092", "other")),
        ({"RK_PROFILE": "prod", "RK_COMMAND_CONFIG": "other"}, "--bootstrap-server x:1", ("x:1", "other")),
    ],
)
def test_the_order_of_precedence(variables, options, expected, reached, monkeypatch):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    rk(f"topic list {options}")
    assert reached == [expected]


@pytest.mark.parametrize(
    ("variables", "options", "words"),
    [
        ({}, "--profile prod --bootstrap-server x:1", "choose one of"),
        ({}, "--profile prod --command-config other", "choose one of"),
        ({}, "--profile prod --server-properties other", "choose one of"),
        ({"RK_PROFILE": "prod", "RK_BOOTSTRAP_SERVER": "x:1"}, "", "RK_PROFILE and RK_BOOTSTRAP_SERVER are both set"),
        ({"RK_PROFILE": "prod", "RK_COMMAND_CONFIG": "other"}, "", "RK_PROFILE and RK_COMMAND_CONFIG are both set"),
        ({"RK_PROFILE": "prd"}, "", "there is no profile prd"),
        ({"RK_PROFILE": "prod"}, "--profile=", "cannot name a profile"),
        ({}, "--profile ../profiles/prod", "cannot name a profile"),
    ],
)
def test_an_unclear_choice_reaches_no_cluster(variables, options, words, reached, monkeypatch):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    done = rk(f"user list {options}")
    assert (done.code != 0, words in done.err, done.err.count("\n"), reached) == (True, True, 1, []), done


def test_the_settings_of_a_node_set_the_variable_aside(monkeypatch):
    monkeypatch.setenv("RK_PROFILE", "missing")
    assert rk("user list --server-properties absent").err.startswith("rk: absent")


def test_a_profile_from_the_environment_is_named_first(monkeypatch):
    assert "profile" not in rk("topic delete t --profile prod").err
    monkeypatch.setenv("RK_PROFILE", "prod")
    assert rk("topic delete t").err.startswith("rk: using profile prod (prod:1)\n")


def test_a_second_cluster_does_not_get_the_login(reached):
    Path("report").write_text(
        '{"partitions": [{"topic": "t", "partition": 0, "end_offset": 0, "aborted_transactions": 0}]}'
    )
    done = rk("link salvage report --promoted x:1 --profile prod")
    assert (done.code, "is not sent to x:1" in done.err, reached) == (2, True, []), done


def test_a_profile_follows_its_file_from_any_directory_unless_it_has_servers(reached, monkeypatch):
    assert rk("profile create fixed --command-config login --bootstrap-server fixed:1").code == 0
    Path("login").write_text("bootstrap.servers=moved:1\n" + LOGIN.format("new"))
    monkeypatch.chdir("config")
    rk("topic list --profile prod")
    rk("topic list --profile fixed")
    assert reached == [("moved:1", "new"), ("fixed:1", "new")]


def test_a_profile_with_a_typo_is_refused_with_its_line(stored):
    stored.write_text("{\n,}")
    with pytest.raises(ConfigurationError, match=r"is not a profile .*line 2"):
        profiles.load(stored.stem)


@pytest.mark.parametrize(
    "fault", ["no servers", "no file", "", "[]", '{"bootstrap_server": 1, "command_config": null}']
)
def test_a_broken_profile_does_not_fall_back_to_localhost(fault, stored, reached):
    if fault == "no servers":
        Path("other").replace("login")
    elif fault == "no file":
        Path("login").unlink()
    else:
        stored.write_text(fault)
    done = rk("topic list --profile prod")
    assert (done.code, "prod" in done.err, done.err.count("\n"), reached) == (1, True, 1, []), done
    assert json.loads(rk("profile list --json").out)["profiles"][0]["servers"] is None
    assert rk("profile delete prod").code == 0


def test_a_profile_is_private_and_neither_holds_nor_shows_a_password(stored, tmp_path, monkeypatch):
    monkeypatch.setenv("RK_PROFILE", "prod")
    assert (stored.stat().st_mode & 0o777, stored.parent.stat().st_mode & 0o777) == (0o600, 0o700)
    assert "hunter2" not in stored.read_text()
    login = str(tmp_path / "login")
    assert rk("profile list").out.splitlines()[1].split() == ["prod", "*", "prod:1", login]
    assert json.loads(rk("profile list --json").out) == {
        "profiles": [{"name": "prod", "current": True, "servers": "prod:1", "command_config": login}]
    }


@pytest.mark.parametrize(
    "words", ["prod --bootstrap-server x:1", "new", "new --command-config other", "a/b --bootstrap-server x:1"]
)
def test_a_refused_creation_changes_nothing(words, stored):
    before = stored.read_text()
    assert rk(f"profile create {words}").code == 1
    assert (list(stored.parent.iterdir()), stored.read_text()) == ([stored], before)


def test_a_deletion_keeps_the_properties(stored):
    assert [rk("profile delete prod").code for _ in range(2)] == [0, 1]
    assert (stored.exists(), Path("login").exists()) == (False, True)


def test_use_explains_the_variable_and_selects_nothing(reached):
    done = rk("profile use prod")
    assert (done.code, "export RK_PROFILE=prod" in done.err) == (2, True)
    rk("topic list")
    assert reached == [("localhost:9092", None)]


def test_a_relative_config_home_is_ignored(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.setenv("XDG_CONFIG_HOME", "config")
    assert rk("profile create prod --bootstrap-server x:1").code == 0
    assert (tmp_path / "home/.config/raftkafka/profiles/prod.json").exists()


def test_the_shell_completes_names(monkeypatch):
    variables = {"_RK_COMPLETE": "bash_complete", "COMP_WORDS": "rk topic list --profile p", "COMP_CWORD": "4"}
    for name, value in {**variables, "RK_PROFILE": "prod"}.items():
        monkeypatch.setenv(name, value)
    assert rk("")[1:] == ("plain,prod\n", "")


def test_every_command_that_talks_to_a_cluster_takes_a_profile():
    for path, command in commands(root):
        names = {each.name for each in command.params}
        assert ("profile" in names) == ("bootstrap_server" in names), path


def test_the_suite_has_a_config_home_of_its_own(monkeypatch):
    monkeypatch.undo()
    assert Path(os.environ["XDG_CONFIG_HOME"]).name.startswith("rk-config-")
