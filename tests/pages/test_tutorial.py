"""docs/tutorial.md, typed on three machines with the addresses of the tutorial."""

from __future__ import annotations

import os
import re
import shutil
import sys
from pathlib import Path
from typing import Final

import pytest

from tests.chaos.hosts import Hosts, why_no_hosts
from tests.clusters import ROOT
from tests.pages.terminal import Terminal
from tests.runbooks.pages import Command, _commands, not_printed

PAGE: Final = ROOT / "docs" / "tutorial.md"
START: Final = "bin/kafka-server-start.sh config/server.properties"
_PARTS: Final = re.compile(
    r"<!-- on servers (?P<servers>[\d ]+) -->\s+```console\n(?P<text>.*?)^```$", re.DOTALL | re.MULTILINE
)

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


class Servers(Hosts):
    @staticmethod
    def address(number: int) -> str:
        return f"192.168.137.{100 + number}"


class Server:
    """One machine: its network, its /tmp/kafka-logs, and the directory in which the tutorial is typed."""

    def __init__(self, hosts: Hosts, number: int, directory: Path, settings: str) -> None:
        self.directory = directory / f"server-{number}" / "kafka"
        logs = directory / f"server-{number}" / "logs"
        for each in (self.directory / "config", logs):
            each.mkdir(parents=True)
        (self.directory / "bin").symlink_to(Path(sys.executable).parent)
        self.settings = self.directory / "config" / "server.properties"
        self.settings.write_text(settings.replace("broker.id=1", f"broker.id={number}"), encoding="utf-8")
        (self.directory / "config" / "zookeeper.properties").write_text("clientPort=2181\n", encoding="utf-8")
        own_logs = f"mkdir -p /tmp/kafka-logs && mount --bind {logs} /tmp/kafka-logs && exec bash --norc --noprofile --noediting +H -i"
        self._command = [*hosts.prefix(number), "unshare", "--mount", "bash", "-c", own_logs]
        self.terminals: list[Terminal] = []

    def terminal(self) -> Terminal:
        environment = {**os.environ, "TERM": "dumb", "HOME": str(self.directory)}
        self.terminals.append(Terminal(self._command, self.directory, environment))
        return self.terminals[-1]


@pytest.fixture
def servers(tmp_path):
    if (reason := why_no_hosts()) is not None:
        pytest.skip(reason)
    settings = re.search(r"^```properties\n(.*?)^```$", PAGE.read_text(encoding="utf-8"), re.DOTALL | re.MULTILINE)
    hosts = Servers(3)
    found = {number: Server(hosts, number, tmp_path, settings[1]) for number in hosts.nodes}
    yield found
    terminals = [terminal for server in found.values() for terminal in server.terminals]
    for terminal in terminals:
        terminal.leave()
    for terminal in terminals:
        terminal.close()
    hosts.close()


def test_the_tutorial(servers):
    terminals = {number: server.terminal() for number, server in servers.items()}
    ran = []
    for part in _PARTS.finditer(PAGE.read_text(encoding="utf-8")):
        for command in _commands(part["text"]):
            ran.append(command.text)
            if "lint --fix" in command.text:
                mend(servers, terminals[1], command)
                continue
            for number in map(int, part["servers"].split()):
                if command.text == START:
                    terminals[number].start(command.text, r"listens on \*:9092")
                    terminals[number] = servers[number].terminal()
                else:
                    type_command(terminals[number], command)
    assert len(ran) == 11


def mend(servers: dict[int, Server], terminal: Terminal, command: Command) -> None:
    """Copy the settings files to the first server, run the command there, and copy them back."""
    together = {number: servers[1].directory / f"server-{number}.properties" for number in servers}
    for number, file in together.items():
        shutil.copy(servers[number].settings, file)
    type_command(terminal, command)
    for number, file in together.items():
        shutil.copy(file, servers[number].settings)
        if number != 1:
            shutil.copy(servers[1].directory / "config" / "cluster.secret", servers[number].settings.parent)


def type_command(terminal: Terminal, command: Command) -> None:
    """`>` starts a line of typed input, and `^C` stands for Ctrl-C."""
    typed = [line.removeprefix(">") for line in command.prints if line.startswith(">")]
    interrupted = next((line.removeprefix("^C") for line in command.prints if line.startswith("^C")), None)
    if typed:
        code, said = terminal.converse(command.text, ">", typed)
    elif interrupted is not None:
        terminal.start(command.text, re.escape(command.prints[-2]))
        _, said = terminal.interrupt()
        assert interrupted in said
        return
    else:
        code, said = terminal.run(command.text)
        missing = not_printed(command.prints, said)
        assert missing is None, f"{command.text} does not print {missing!r}:\n{said}"
    assert code == command.exit_code, f"{command.text} ends with {code}:\n{said}"
