"""What `rk deploy --install` says about hosts that it cannot use."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path

import pytest

from raftkafka.operations.deploy import packaged
from raftkafka.operations.deploy.remote.connecting import connect_all
from raftkafka.operations.deploy.remote.session import HostError, Session, Ssh
from raftkafka.operations.deploy.wishes import Draft
from tests.unit.operations.deploy.fake_hosts import Site

SILENT = "echo no route >&2"
WITHOUT_SUDO = "echo '#rk-deploy time' $(date +%s); echo '#rk-deploy missing sudo'"
NEW_KEY = "echo Host key verification failed. >&2"
DENIED = "echo 'Permission denied (publickey).' >&2"


@pytest.mark.parametrize(
    ("ssh", "hints"),
    [(SILENT, [True, True, True, False]), *[(each, [False] * 4) for each in (WITHOUT_SUDO, NEW_KEY, DENIED)]],
)
def test_only_an_unreachable_host_of_the_cluster_may_be_gone(ssh, hints, capsys):
    cluster = Site(4).cluster
    draft = Draft(cluster=cluster, stored=replace(cluster, nodes=cluster.nodes[:3]), notes=())
    with ExitStack() as ends, pytest.raises(HostError) as raised:
        connect_all(Ssh(["sh", "-c", ssh, "ssh"], packaged.kit()), draft, ends)
    lines = [*capsys.readouterr().err.splitlines(), str(raised.value)]
    assert ["--replace" in line for line in lines if "host-" in line] == hints
    assert ("ssh-keygen -R host-1" in lines[1]) == (ssh == NEW_KEY)


@pytest.mark.long
@pytest.mark.skipif(shutil.which("ssh") is None, reason="needs ssh")
@pytest.mark.parametrize(
    ("own", "used"),
    [
        ("", {"connecttimeout 15", "serveraliveinterval 10"}),
        ("ConnectTimeout 120\nServerAliveCountMax 60", {"connecttimeout 120", "serveralivecountmax 60"}),
        ("ServerAliveInterval 99\nRemoteCommand tmux", {"connecttimeout 15", "serveraliveinterval 99"}),
    ],
)
def test_the_operators_timeouts_stay(tmp_path, own, used):
    (tmp_path / "config").write_text(own)
    _, *words = Ssh(["ssh", "-F", str(tmp_path / "config")], {}).line("host.example", ["true"])
    assert used <= set(subprocess.check_output(["ssh", "-G", *words], text=True).splitlines())  # -G connects to nothing


@pytest.mark.long
@pytest.mark.parametrize(("login", "is_named"), [("read answer", True), ("read -n1 key", True), ("true", False)])
def test_a_login_script_that_reads_is_named_before_it_gets_a_password(login, is_named):
    ssh = Ssh(["bash", "-c", f'[[ $* == *-G* ]] || {{ {login}; eval "${{!#}}"; }}', "ssh"], packaged.kit())
    assert any("login script reads input" in each for each in ssh.probe("host").get("missing", ())) == is_named


@pytest.mark.long
@pytest.mark.skipif(os.geteuid() != 0, reason="the agent works as root")
def test_text_of_a_login_script_does_no_harm_and_a_failure_shows_its_output(capsys):
    ssh = Ssh(
        ["bash", "-c", 'printf "raftkafka \\377 welcomes you"; [[ $* == *-G* ]] || eval "${!#}"', "ssh"], packaged.kit()
    )
    assert ssh.probe("host")["root"] == ["direct"]
    with closing(Session(ssh, "host", root="direct", python=sys.executable, purpose=f"test-{os.getpid()}")) as session:
        Path(f"/run/raftkafka-test-{os.getpid()}.lock").unlink()
        with pytest.raises(HostError, match="host: it has failed"):
            session.output("sh", "-c", "echo the cause >&2; echo install.sh: it has failed >&2; exit 1")
    assert "host: the cause" in capsys.readouterr().err
