"""A damaged build gets a successor, and a node that stays down gets back what it ran."""

from __future__ import annotations

import os
import shutil
import subprocess

import pytest

from deploy.bundle import builds, service
from deploy.bundle.contents import BundleError
from deploy.bundle.machine import Machine
from deploy.bundle.service import Service

pytestmark = pytest.mark.long

SERVING = "controller, term 3; 6 partitions"


@pytest.fixture
def machine(tmp_path, monkeypatch):
    monkeypatch.setattr(builds, "_has_systemd", lambda: False)
    machine = Machine(**{name: tmp_path / name for name in ("etc", "state", "units", "vendor_units", "opt", "run")})
    for path in (machine.etc, machine.run / "systemd/system"):
        path.mkdir(parents=True)
    return machine


def build(machine, name, *, trial="exit 0"):
    place = machine.opt / "versions" / name
    (place / "bin").mkdir(parents=True)
    for program, text in (("rk", "exit 0"), ("python", trial)):
        (place / "bin" / program).write_text(f"#!/bin/sh\ncat >/dev/null\n{text}\n")
        (place / "bin" / program).chmod(0o755)
    (place / "library.py").write_text("whole")
    return place


def link(machine, name):
    (machine.opt / "bin").unlink(missing_ok=True)
    (machine.opt / "bin").symlink_to(f"versions/{name}/bin")


def test_a_build_that_fails_its_trial_is_not_complete_and_shows_its_output(machine):
    place = build(machine, "1", trial="echo Traceback >&2; echo no libuv >&2; exit 1")
    with pytest.raises(BundleError, match="does not start: no libuv") as raised:
        builds.seal(place)
    assert raised.value.details == ["Traceback"]
    assert builds.complete(machine) == []
    assert builds.choose(machine, "1", starts_node=True) == ("1", "")


@pytest.mark.parametrize(
    ("name", "content"), [("library.py", None), ("library.py", "wh0le"), ("bin/rk", None), (builds.COMPLETE, None)]
)
def test_a_damaged_build_is_left_to_its_node_and_gets_a_successor(machine, name, content):
    builds.seal(place := build(machine, "1"))
    link(machine, "1")
    assert builds.choose(machine, "1", starts_node=False) == ("1", "")
    (place / name).unlink() if content is None else (place / name).write_text(content)
    successor, damage = builds.choose(machine, "1", starts_node=False)
    assert (successor, name in damage) == ("1-again-1", True)
    builds.seal(build(machine, successor))
    assert builds.choose(machine, "1", starts_node=False) == (successor, "")


def test_a_whole_build_is_tried_again_before_a_node_starts(machine, tmp_path):
    (tmp_path / "system-library").touch()
    builds.seal(build(machine, "1", trial=f"test -e {tmp_path}/system-library"))
    link(machine, "1")
    (tmp_path / "system-library").unlink()
    assert builds.choose(machine, "1", starts_node=False)[0] == "1"
    assert builds.choose(machine, "1", starts_node=True)[0] == "1-again-1"


_SYSTEMCTL = """#!/bin/sh
unit=RUN/systemd/system/$2
cp "$unit" RUN/../trial.service
value() { sed -n "s/^$1=\\(file:\\)\\?//p" "$unit"; }
$(value ExecStart) <"$(value StandardInput)" 2>"$(value StandardError)" || { echo Job failed >&2; exit 1; }
"""


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="needs systemd's tools")
@pytest.mark.parametrize(("trial", "cause"), [("echo no libuv >&2; exit 1", "no libuv"), ("exit 1", "Job failed")])
def test_the_trial_needs_only_systemctl_and_leaves_nothing(machine, monkeypatch, tmp_path, trial, cause):
    (tmp_path / "systemctl").write_text(_SYSTEMCTL.replace("RUN", str(machine.run)))
    (tmp_path / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setattr(builds, "_has_systemd", lambda: True)
    monkeypatch.setattr(builds, "RUN", machine.run)
    builds.prove(build(machine, "1"))
    with pytest.raises(BundleError, match=f"does not start: {cause}"):
        builds.prove(build(machine, "2", trial=trial))
    assert [each.name for each in machine.run.rglob("*")] == ["systemd", "system"]
    unit = tmp_path / "trial.service"
    assert {"DynamicUser=yes", "MemoryDenyWriteExecute=yes"} <= set(unit.read_text().splitlines())
    assert (
        unit.name
        not in subprocess.run(["systemd-analyze", "verify", unit], capture_output=True, text=True, check=True).stderr
    )


class Systemd:
    """Runs node 1. After a start with the build `new`, it reports `outcome`."""

    def __init__(self, machine, monkeypatch):
        self.machine, self.settings = machine, machine.etc / "server-1.properties"
        self.outcome, self.starts = {"ActiveState": "failed", "StatusText": ""}, []
        self.settings.write_text("log.dirs=one\n")
        (machine.etc / "cluster.secret").write_text("old")
        (machine.opt / "versions").mkdir(parents=True)
        link(machine, "old")
        self.call("restart")
        monkeypatch.setattr(service, "_systemctl", self.call)
        monkeypatch.setattr(service, "_show", lambda unit: self.shown if "@1" in unit[:11] else {"ActiveState": ""})
        monkeypatch.setattr(service, "_build_of", lambda _: self.starts[-1])
        monkeypatch.setattr(Service, "_log", lambda _: ["its last words"])

    def call(self, command, *_):
        if command == "restart":
            self.starts.append(builds.installed(self.machine))
            self.shown = {"ActiveState": "active", "StatusText": SERVING, "MainPID": "7", "NRestarts": "0"}
            self.shown |= {"InvocationID": str(len(self.starts)), **(self.outcome if self.starts[-1] == "new" else {})}
        return subprocess.CompletedProcess([], 0)

    def change(self):
        """What a run does before it restarts the node."""
        node = Service(self.machine, 1)
        node.remember()
        node.mark_outdated()
        self.settings.write_text("log.dirs=one,two\n")
        link(self.machine, "new")
        return node


@pytest.fixture
def systemd(machine, monkeypatch):
    return Systemd(machine, monkeypatch)


@pytest.mark.parametrize("outcome", [{"ActiveState": "failed"}, {"StatusText": "waiting for a majority"}])
def test_a_node_that_does_not_come_back_returns_to_what_it_ran(systemd, machine, outcome):
    systemd.outcome = outcome
    systemd.change()
    systemd.change().restart(0)  # the first run was killed before the restart, and this one after it
    (machine.etc / "cluster.secret").write_text("new")
    with pytest.raises(BundleError, match="It serves again") as raised:
        systemd.change().wait(0)
    assert raised.value.details == ["its last words"]
    assert (systemd.starts, systemd.settings.read_text()) == (["old", "new", "old"], "log.dirs=one\n")
    assert (machine.etc / "cluster.secret").read_text() == "new"
    assert not Service(machine, 1).state()["has_fallback"]


def test_a_node_that_only_catches_up_slowly_keeps_its_new_files(systemd):
    systemd.outcome = {"StatusText": f"{SERVING}; 3 partitions are behind"}
    (node := systemd.change()).restart(0)
    with pytest.raises(BundleError, match="is not ready"):
        node.wait(0)
    assert systemd.starts == ["old", "new"]


def test_a_node_that_came_back_is_never_returned_later(systemd, machine):
    systemd.outcome = {}
    (node := systemd.change()).restart(0)
    node.wait(0)
    systemd.shown["ActiveState"] = "failed"
    with pytest.raises(BundleError, match="does not stay up"):
        node.wait(0)
    assert builds.installed(machine) == "new"


def test_earlier_settings_that_would_leave_data_behind_do_not_return(systemd, machine):
    (node := systemd.change()).restart(0)
    (machine.home(1) / "two").mkdir(parents=True)
    (machine.home(1) / "two/meta.properties").write_text("cluster.id=shop\n")
    with pytest.raises(BundleError, match=r"It keeps its new files: log\.dirs would leave"):
        node.wait(0)
    assert (systemd.starts, systemd.settings.read_text()) == (["old", "new"], "log.dirs=one,two\n")
