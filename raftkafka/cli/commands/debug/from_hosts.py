"""Collects what only the hosts of a deployment have: journals, the states of the units, builds and settings files.

It only reads. Invariant: a host's journal joins the bundle only after the host's secrets have been read, so that they can be
removed from it. The secrets themselves stay in this process.
"""

from __future__ import annotations

import re
from contextlib import closing
from pathlib import Path
from typing import Final

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.cli.commands.debug.bundle import FILE_BYTES_MAX, Bundle
from raftkafka.cli.commands.debug.from_cluster import STATUS
from raftkafka.cli.commands.debug.secrets import Secrets
from raftkafka.cli.commands.debug.settings import learn_settings, pairs_in, shown
from raftkafka.operations.deploy.cluster import Cluster, Node
from raftkafka.operations.deploy.node_settings import ETC, file_name
from raftkafka.operations.deploy.remote.hosts import RK
from raftkafka.operations.deploy.remote.session import HostError, Session, Ssh

COMMAND_MAX_S: Final = 60
"""A hanging disk must not hold up the rest."""
_SECRET_FILE_BYTES_MAX: Final = 1 << 20
_SECRET_FILES: Final = ("*.secret*", "*.password*", "logins.json*", "*.pem*", "*.properties*")
"""The stars at the end match earlier versions, whose secrets may be in an old line of the journal."""
_FILE_KEYS: Final = ("secret.file", "secret.key.file", "token.file", "private.key.file", "keystore.location")
_PROVIDED: Final = re.compile(r"\$\{\w+:(/[^:}]+):")
# The environment and the command line are left out, because they may hold secrets.
_UNIT_FACTS: Final = (
    "Id,LoadState,UnitFileState,ActiveState,SubState,Result,StatusText,NRestarts,MainPID,ExecMainCode,ExecMainStatus,"
    "ActiveEnterTimestamp,InactiveEnterTimestamp,MemoryCurrent,MemoryMax,CPUUsageNSec,TasksCurrent,LimitNOFILE,DropInPaths"
)
_BUILD: Final = """
bin=$(readlink -e "${0%/rk}") || { echo "${0%/rk} leads to no build"; exit; }
echo "installed: $bin"
ls -l "${0%/bin/rk}/versions" 2>&1
find "$bin/.." -maxdepth 5 -name '*.dist-info' -printf '%f\\n' | sort
"$0" --version 2>&1 || true
"""
_MACHINE: Final = """
exec 2>&1
date -u; uname -a; grep PRETTY_NAME /etc/os-release; nproc; cat /proc/loadavg; head -n 5 /proc/meminfo
ls -l "$0"; df -hl || true
"""


def learn_directory(directory: Path, cluster: Cluster, bundle: Bundle) -> None:
    """Remember the secrets of a deployment's directory. A copy from git has none."""
    for settings in (cluster.settings, *(node.settings for node in cluster.nodes)):
        learn_settings([(key, value) for key, value in settings.items() if value], bundle.secrets)
    for pattern in _SECRET_FILES:
        for path in (*directory.glob(pattern), *directory.glob(f"*/{pattern}")):
            with bundle.trying(f"a search for the secrets of {path}"):
                _learn_file(path.name, read_bounded(path, SETTINGS).decode(errors="replace"), bundle.secrets)


def collect(bundle: Bundle, ssh: Ssh, node: Node, since_s: int) -> None:
    with bundle.trying(f"the journal and the files of node {node.node_id}"):
        probed = ssh.probe(node.host)
        if "root" not in probed:
            raise HostError(f"{node.host}: {probed['missing'][0]}")
        python = probed.get("python", ["python3"])[0]
        # A purpose of its own, so that it does not wait for a running `rk deploy`.
        with closing(Session(ssh, node.host, root=probed["root"][0], python=python, purpose="debug")) as session:
            _Host(bundle, session, node).collect(since_s)


def _learn_file(name: str, text: str, secrets: Secrets) -> None:
    if ".properties" in name:
        learn_settings(pairs_in(text), secrets)
    elif ".pem" in name or "-----BEGIN CERTIFICATE" in text:
        secrets.learn_keys(text)
    elif "\0" not in text:  # a binary keystore is in no log
        secrets.learn(text)


class _Host:
    """Its methods raise HostError."""

    def __init__(self, bundle: Bundle, session: Session, node: Node) -> None:
        self._bundle, self._session, self._node = bundle, session, node
        self._units = f"raftkafka@{node.node_id}", f"raftkafka-logins@{node.node_id}"
        self._properties = f"{ETC}/{file_name(node)}"

    def collect(self, since_s: int) -> None:
        bundle, folder = self._bundle, f"node-{self._node.node_id}"
        self._learn_files()
        self._learn_environment()
        with bundle.trying(f"{folder}/server.properties"):
            bundle.add(f"{folder}/server.properties", shown(pairs_in(self._output("cat", self._properties))))
        journal = ["journalctl", *(f"--unit={each}" for each in self._units), f"--since=-{since_s}s"]
        journal += ["--utc", "--output=short-iso-precise", "--no-pager"]
        # One byte more than fits, so that the bundle sees that the first line may be cut.
        tail = f'set -o pipefail; "$@" | tail -c {FILE_BYTES_MAX + 1}'
        commands = {
            f"{folder}/journal.txt": ["bash", "-c", tail, "bash", *journal],
            f"{folder}/unit.txt": ["systemctl", "show", f"--property={_UNIT_FACTS}", *self._units],
            f"{folder}/build.txt": ["sh", "-c", _BUILD, RK],
            f"{folder}/machine.txt": ["sh", "-c", _MACHINE, ETC],
        }
        # The operator's machine may have neither a route to the nodes nor a password.
        for name, words in STATUS.items():
            if name not in bundle:
                commands[name] = [RK, *words.split(), "--timeout-ms=5000", "--server-properties", self._properties]
        for name, command in commands.items():
            with bundle.trying(f"{name} over SSH"):
                bundle.add(name, self._output(*command))

    def _learn_files(self) -> None:
        paths = set(self._output("sh", "-c", f'cd "$0" && ls -d {" ".join(_SECRET_FILES)} || true', ETC).splitlines())
        paths = {f"{ETC}/{each}" for each in paths}
        for key, value in pairs_in(self._read(self._properties)):
            if key.endswith(_FILE_KEYS):
                paths.add(value)
            for provided in _PROVIDED.findall(value):
                for _, each in pairs_in(self._read(provided)):
                    self._bundle.secrets.learn(each)
        for path in paths:
            _learn_file(path.rpartition("/")[2], self._read(path), self._bundle.secrets)

    def _learn_environment(self) -> None:
        """The process has the variables in use. The unit has those of a node that is down."""
        show = "systemctl", "show", "--value", self._units[0], "--property"
        lines = self._read(f"/proc/{self._output(*show, 'MainPID')}/environ").split("\0")
        lines += re.findall(r'"(?:[^"\\]|\\.)*"|\S+', self._output(*show, "Environment"))
        for path in re.findall(r"(?m)^(/.*) \(ignore_errors", self._output(*show, "EnvironmentFiles")):
            lines += self._read(path).splitlines()
        for line in lines:
            name, _, value = line.strip('"').partition("=")
            self._bundle.secrets.learn_variables({name: value.strip("\"'")})

    def _read(self, path: str) -> str:
        """The beginning of a file, or an empty string if there is none."""
        return self._output("sh", "-c", f'[ ! -f "$0" ] || head -c {_SECRET_FILE_BYTES_MAX} "$0"', path)

    def _output(self, *command: str) -> str:
        done = self._session.run("timeout", "--kill-after=5", COMMAND_MAX_S, *command, only_waits=True)
        if done.code:
            raise HostError(f"{self._node.host}: {done.reason or f'{command[0]} has ended with {done.code}'}")
        return done.out
