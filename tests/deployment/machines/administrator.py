"""What the administrator does on the machines: types the manual's commands, and looks at the cluster."""

from __future__ import annotations

import json
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, Final

from tests.deployment.machines.obstacles import until_none
from tests.deployment.machines.site import Site, shell, side_by_side
from tests.deployment.machines.workstation import CHECKOUT, readme_installation
from tests.deployment.systemd.machine import Machine
from tests.support.service_python import PYTHON

DIRECTORY: Final = "/root/cluster"
"""Where the manual's `rk deploy` writes."""


def unpack(archive: Path, machine: Machine, directory: str = "deploy") -> None:
    shutil.copy(archive, machine.path("/root/archive.tar.gz"))
    machine.path(f"/root/{directory}").mkdir()
    machine.run("tar", "-xzf", "/root/archive.tar.gz", "--strip-components=1", "-C", f"/root/{directory}")


class Administrator:
    def __init__(self, site: Site) -> None:
        self._site = site
        self._exports: list[str] = []

    def install_by_readme(self) -> None:
        self.run(f"cd {CHECKOUT}\n{readme_installation()}ln -s $VIRTUAL_ENV/bin/rk /usr/local/bin/rk")

    def install_wheel(self, archive: Path) -> None:
        """Give the administrator the `rk` of the archive's wheel, in a virtual environment."""
        self.run("rm -rf wheel venv")
        unpack(archive, self._site.admin, "wheel")
        install = "venv/bin/pip install --quiet --no-index --no-compile --find-links wheel/wheels 'raftkafka[registry]'"
        self.run(f"{PYTHON} -m venv venv && {install} && rm -r wheel && ln -sf /root/venv/bin/rk /usr/local/bin/rk")

    def follow(self, commands: Sequence[str]) -> str:
        """Return the output of the last command."""
        output = ""
        for command in commands:
            output = self.run(command)
            if command.startswith("export "):
                self._exports.append(command)
        return output

    def run(self, command: str, *, code: int = 0) -> str:
        return shell(self._site.admin, command, code=code, prelude="\n".join(self._exports))

    def kill_after(self, command: str, is_last: Callable[[str], bool]) -> str:
        """Kill the command and its ssh processes. Return what it has printed."""
        script = f"cd /root; echo $$; PYTHONUNBUFFERED=1 exec {command}"
        lines = []
        with self._site.admin.start("setsid", "bash", "-c", script) as process:
            assert process.stdout is not None
            group = int(process.stdout.readline())
            for line in process.stdout:
                lines.append(line)
                if is_last(line):
                    self._site.admin.run("bash", "-c", f"kill -KILL -- -{group}", check=False)
                    break
        print(f"killed after: {lines[-1]}", end="", flush=True)
        return "".join(lines)

    def read(self, path: str) -> str:
        return self._site.admin.path(f"{DIRECTORY}/{path}").read_text()

    def status(self) -> dict[str, Any]:
        """The output of `rk cluster status`, or only `error` if the command fails."""
        script = "\n".join(["cd /root", *self._exports, "rk cluster status --json 2>errors || { cat errors; exit 1; }"])
        done = self._site.admin.run("bash", "-c", script, check=False)
        return {"error": done.stdout} if done.returncode else json.loads(done.stdout)

    def wait_until_healthy(self) -> None:
        def obstacle() -> object:
            status = self.status()
            if "error" in status or status["risks"]:
                return status.get("risks", status)
            fenced = [each["fenced"] for each in status["brokers"]]
            connected = [each["connected"] for each in status["voters"]]
            is_whole = status["healthy"] and fenced == [False] * len(self._site.hosts) and connected == [True] * 3
            return not is_whole and status

        until_none(obstacle, "the cluster is healthy")

    def certificates(self, node: int) -> set[str]:
        """The fingerprints of the certificates that a new client gets on the node's ports."""
        name = self._site.hosts[node].name
        found = set()
        for port in (9092, 9093, 9644):
            connect = f"openssl s_client -connect {name}:{port} 2>/dev/null"
            found.add(self._site.admin.run("bash", "-c", f"{connect} | openssl x509 -noout -fingerprint").stdout)
        return found

    def processes(self) -> dict[int, int]:
        """The process id of each node."""
        show = ("systemctl", "show", "--value", "--property=MainPID")
        return {node: int(host.run(*show, f"raftkafka@{node}").stdout) for node, host in self._site.hosts.items()}

    def reboot_all(self) -> None:
        hosts = self._site.hosts.values()
        side_by_side(Machine.reboot, hosts)
        self.wait_until_healthy()
        for host in hosts:
            assert len(shell(host, "journalctl --quiet --list-boots").splitlines()) == 2
            assert shell(host, "systemctl list-units --failed --no-legend 'raftkafka*'") == ""

    def install_by_hand(self, node: int, script: str) -> None:
        """Copy the host's bundle there, install it, and delete the copy."""
        host = self._site.hosts[node]
        self._site.copy(f"{DIRECTORY}/{host.name}", host)
        shell(host, f"{script} {host.name}")
        shutil.rmtree(host.path(f"/root/{host.name}"))
