"""`rk deploy` gives its cluster a profile, which later runs keep valid and no other directory takes over."""

from __future__ import annotations

import pytest

from raftkafka.operations import profiles
from raftkafka.operations.client_properties.security import options_of
from tests.support.rk_in_process import rk_in_process

pytestmark = pytest.mark.long

HOSTS = ("a.example", "b.example", "c.example")


@pytest.fixture(autouse=True)
def _own_home(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.chdir(tmp_path)


def deploy(*words):
    done = rk_in_process("deploy", *words)
    assert done.code == 0, done
    return done


def test_the_profile_follows_hosts_and_passwords(tmp_path):
    assert "For rk: export RK_PROFILE=a.example\n" in deploy(*HOSTS).out
    assert "RK_PROFILE" not in deploy("--renew").out
    (tmp_path / "cluster/secrets/admin.password").write_text("rotated")
    assert "RK_PROFILE=a.example\n" in deploy("d.example", *HOSTS[1:], "--replace", "a.example").out
    assert profiles.names() == ["a.example"]
    servers, properties = profiles.load("a.example").resolve()
    assert servers == "d.example:9092,b.example:9092,c.example:9092"
    assert options_of(properties)["sasl_plain_password"] == "rotated"


def test_a_directory_of_an_earlier_release_gets_one_with_its_next_run():
    deploy(*HOSTS)
    profiles.delete("a.example")
    assert "RK_PROFILE=a.example\n" in deploy().out
    assert profiles.names() == ["a.example"]


def test_another_directory_does_not_take_the_name(tmp_path):
    deploy(*HOSTS)
    done = deploy(*HOSTS, "--out", "second")
    assert "exists already" in done.err
    assert f"For rk: export RK_COMMAND_CONFIG={tmp_path}/second/admin.properties\n" in done.out
    assert profiles.load("a.example").command_config == f"{tmp_path}/cluster/admin.properties"


def test_a_home_that_cannot_be_written_fails_no_run(tmp_path):
    (tmp_path / "config").write_text("not a directory")
    assert "For rk: export RK_COMMAND_CONFIG=" in deploy(*HOSTS).out


def test_variables_that_exclude_a_profile_are_to_be_unset(monkeypatch):
    monkeypatch.setenv("RK_COMMAND_CONFIG", "cluster/admin.properties")
    assert "For rk: unset RK_COMMAND_CONFIG; export RK_PROFILE=a.example\n" in deploy(*HOSTS).out
