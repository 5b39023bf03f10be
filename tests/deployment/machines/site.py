"""Machines with a booted systemd on one private switch: the hosts of a cluster, and the administrator's machine.

Each has its own name and address, and finds the others by their names. No route leads out, so nothing can be downloaded.
"""

from __future__ import annotations

import contextlib
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final, Self

from tests.deployment.machines import logins, workstation
from tests.deployment.systemd.machine import Machine, MachineError
from tests.support.faults.hosts import Hosts
from tests.support.paths import ROOT

NODES: Final = (1, 2, 3)
MACHINES_MAX: Final = 6
ADMIN: Final = "workstation.corp.example.com"
COMMAND_S: Final = 900.0
"""Longer than the waits in the manual's commands, which then report their own reason."""


def host_name(node: int) -> str:
    """It is as long as the names in a company are."""
    return f"kafka-prod-0{node}.eu-central-1.corp.example.com"


def side_by_side[Item](action: Callable[[Item], object], items: Iterable[Item]) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(action, items))


def shell(machine: Machine, command: str, *, code: int = 0, prelude: str = "") -> str:
    """Run a command in root's home directory, print it with its output, and return the output."""
    done = machine.run(
        "bash", "-eo", "pipefail", "-c", f"cd /root\n{prelude}\n{command}", check=False, timeout_s=COMMAND_S
    )
    print(f"{machine.name.partition('.')[0]}# {command}\n{done.stdout}".rstrip(), flush=True)
    assert done.returncode == code, f"{command}: exit code {done.returncode} on {machine.name}, expected {code}"
    return done.stdout


class Site:
    """`with Site() as site` boots the machines, and removes them on exit. `hosts` are by node id."""

    admin: Machine

    def __init__(self) -> None:
        self.hosts: dict[int, Machine] = {}
        self._numbers: dict[str, int] = {}
        self._ends = contextlib.ExitStack()

    def __enter__(self) -> Self:
        with contextlib.ExitStack() as self._ends:
            self._switch = Hosts(MACHINES_MAX)
            self._ends.callback(self._switch.close)
            self._free = iter(self._switch.nodes)
            for node in NODES:
                self.hosts[node] = self._boot(host_name(node))
            # Only this machine sees the checkout: it runs the browser and the clients.
            self.admin = self._boot(ADMIN, ROOT, Path(sys.prefix))
            self._publish_names()
            workstation.prepare(self.admin)
            logins.prepare_client(self.admin)
            side_by_side(lambda host: logins.prepare_server(host, self.admin), self.hosts.values())
            self._ends = self._ends.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._ends.close()

    def lose(self, node: int) -> None:
        """The host vanishes without closing its connections."""
        host = self.hosts.pop(node)
        self._switch.isolate(self._numbers[host.name], from_clients=True)
        host.cut_power()

    def last_words(self) -> str:
        """The end of the nodes' journals."""
        parts = []
        for machine in self.hosts.values():
            with contextlib.suppress(MachineError):
                journal = machine.run(
                    "journalctl", "--quiet", "--no-hostname", "--lines=60", "--unit=raftkafka*", check=False
                ).stdout
                parts.append(f"\n## The journal of {machine.name}\n{journal}")
        return "".join(parts)

    def start(self, module: str, *arguments: str) -> subprocess.Popen[str]:
        """Run a `program` in the background, with pipes for lines. It ends with the site at the latest."""
        command = self.program(module, *arguments)
        process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self._ends.enter_context(process)
        self._ends.callback(process.kill)
        return process

    def provide(self, node: int) -> Machine:
        """Boot an empty machine with a new address. It takes over the name of this node's host."""
        self.hosts[node] = self._boot(host_name(node))
        self._publish_names()
        logins.prepare_server(self.hosts[node], self.admin)
        return self.hosts[node]

    def copy(self, path: str, host: Machine) -> None:
        """Copy a directory of the administrator's into root's home on a host, as `scp -r` does."""
        shutil.copytree(self.admin.path(path), host.path(f"/root/{Path(path).name}"))

    def copy_in(self, directory: Path, host: Machine, target: str) -> None:
        """Copy a directory of the tests' own machine to a host."""
        shutil.copytree(directory, host.path(target), symlinks=True)

    def program(self, module: str, *arguments: str) -> list[str]:
        """The command that runs a module of this package on the administrator's machine."""
        python = [sys.executable, "-m", f"tests.deployment.machines.{module}"]
        return [*self.admin.prefix(), "env", f"--chdir={ROOT}", "HOME=/root", "TMPDIR=/tmp", *python, *arguments]

    def _boot(self, name: str, *shared: Path) -> Machine:
        number = self._numbers[name] = next(self._free)
        return self._ends.enter_context(Machine(name, network=self._switch.namespace(number), shared=shared))

    def _publish_names(self) -> None:
        lines = ["127.0.0.1 localhost", *[f"{Hosts.address(number)} {name}" for name, number in self._numbers.items()]]
        for machine in (*self.hosts.values(), self.admin):
            staged = machine.path("/etc/hosts.new")
            staged.write_text("\n".join(lines) + "\n")
            staged.chmod(0o644)
            staged.replace(machine.path("/etc/hosts"))
