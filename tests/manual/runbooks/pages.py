"""Runs a runbook: every command of its console blocks, in order, against a cluster of real processes.

A `console` block holds commands, prefixed with `$ ` (`> ` for continuation lines), and their output. `...` matches
anything; lines may be omitted, but those given must appear in order. A command must exit with 0 unless a trailing
comment says `# exits with 1`; `# repeat until it succeeds` retries it. `systemctl` controls the cluster's processes,
and `journalctl` shows their logs. Page comments such as `<!-- test: kill 3 -->` break and repair the cluster. The steps
between `<!-- test: for 1 2 3 -->` and `<!-- test: end -->` run once per node, with that node's names. Those between
`<!-- test: if secured -->` and `<!-- test: end -->` run only on a cluster with logins, and with `if NAME` only if the
test gives that placeholder. `unless` is the opposite of `if`.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Awaitable, Callable, Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from types import MappingProxyType
from typing import Final

from raftkafka import __version__
from tests.manual.runbooks.secured import shell_variables
from tests.support.clusters import Cluster
from tests.support.paths import ROOT
from tests.support.waiting import eventually

NEXT_VERSION = f"{__version__}.post1"
RUNBOOKS: Final = ROOT / "ops" / "runbooks"
_STEPS: Final = re.compile(r"<!-- test: (?P<step>[^>]+) -->|^```console\n(?P<block>.*?)^```", re.DOTALL | re.MULTILINE)
_EXITS: Final = re.compile(r"# exits with (\d+)$")
_UNTIL: Final = re.compile(r"# repeat until it succeeds$")
_UNIT: Final = re.compile(r"raftkafka@(\d+)(?:\.service)?")
COMMAND_TIMEOUT_S: Final = 60.0


def timeout_of(command: str) -> float:
    """MirrorMaker needs a while to start, and looks for new topics only twice a minute."""
    waits_for_mirror_maker = "rk link finish-rollback" in command
    return 6 * COMMAND_TIMEOUT_S if waits_for_mirror_maker else COMMAND_TIMEOUT_S


@dataclass(frozen=True, slots=True)
class Step:
    """A directive for the harness, such as `kill 3`."""

    words: tuple[str, ...]


@dataclass(slots=True)
class Command:
    text: str
    prints: list[str] = field(default_factory=list)

    @property
    def exit_code(self) -> int:
        found = _EXITS.search(self.text)
        return int(found[1]) if found else 0

    @property
    def repeats(self) -> bool:
        return _UNTIL.search(self.text) is not None


def steps(page: str) -> Iterator[Step | Command]:
    for found in _STEPS.finditer(page):
        if found["step"] is not None:
            yield Step(tuple(found["step"].split()))
        else:
            yield from _commands(found["block"])


def _commands(block: str) -> Iterator[Command]:
    command: Command | None = None
    for line in block.splitlines():
        if line.startswith("$ "):
            if command is not None:
                yield command
            command = Command(line[2:])
        elif command is None:
            raise AssertionError(f"a console block begins with a command, not with {line!r}")
        elif line.startswith("> ") and not command.prints:
            command.text += "\n" + line[2:]
        elif line.strip():
            command.prints.append(line)
    if command is not None:
        yield command


def not_printed(expected: list[str], output: str) -> str | None:
    """The first expected line that is missing or out of order; None if all are present."""
    lines = iter(output.splitlines())
    for wanted in expected:
        pattern = re.compile(".*".join(re.escape(" ".join(part.split())) for part in wanted.split("...")))
        if not any(pattern.fullmatch(" ".join(line.split())) or pattern.fullmatch(line.strip()) for line in lines):
            return wanted
    return None


class Runner:
    """`names_of` maps the placeholders in the pages to their values for a node.

    `node_id` is the current node until the page selects another. `steps` adds directives to the built-in ones.
    """

    def __init__(
        self,
        cluster: Cluster,
        directory: Path,
        names_of: Callable[[int], Mapping[str, str]],
        node_id: int = 3,
        steps: Mapping[str, Callable[..., Awaitable[None]]] = MappingProxyType({}),
    ) -> None:
        self._cluster = cluster
        self._names_of = names_of
        self._node_id = node_id
        self._steps = steps
        self._directory = directory
        directory.mkdir()
        shims = directory / "bin"
        shims.mkdir()
        logs = " ".join(str(place.log) for place in cluster.places)
        (shims / "journalctl").write_text(f"#!/bin/sh\nexec cat {logs}\n")
        (shims / "journalctl").chmod(0o755)
        # The nodes run as the user of the tests.
        (shims / "runuser").write_text('#!/bin/sh\ntest "$1 $2 $3" = "-u raftkafka --" || exit 2\nshift 3\nexec "$@"\n')
        (shims / "runuser").chmod(0o755)
        path = os.pathsep.join([str(shims), str(Path(sys.executable).parent), os.environ["PATH"]])
        self._environment = {**os.environ, "PATH": path, "RK_BOOTSTRAP_SERVER": cluster.bootstrap}
        if cluster.security is not None:
            self._environment |= shell_variables(cluster, directory)
        self.ran: list[str] = []

    async def run(self, page: str) -> None:
        await self._run(list(steps(page)))

    async def _run(self, found: list[Step | Command]) -> None:
        while found:
            step = found.pop(0)
            if isinstance(step, Step) and step.words[0] == "for":
                end = found.index(Step(("end",)))
                inner, found = found[:end], found[end + 1 :]
                before = self._node_id
                for node in step.words[1:]:
                    self._node_id = int(node)
                    await self._run(list(inner))
                self._node_id = before
            elif isinstance(step, Step) and step.words[0] in {"if", "unless"}:
                end = found.index(Step(("end",)))
                runs = self._holds(step.words[1]) == (step.words[0] == "if")
                found = found[:end] + found[end + 1 :] if runs else found[end + 1 :]
            elif isinstance(step, Step):
                await self._prepare(step)
            elif step.repeats:
                await eventually(
                    lambda step=step: self._succeeds(step), f"{step.text} exits with 0", timeout_s=timeout_of(step.text)
                )
            else:
                await self._execute(step)

    def _holds(self, condition: str) -> bool:
        if condition == "secured":
            return self._cluster.security is not None
        return condition in self._names_of(self._node_id)

    async def _succeeds(self, command: Command) -> bool:
        return (await asyncio.to_thread(self._shell, command.text)).returncode == 0

    async def _execute(self, command: Command) -> None:
        self.ran.append(command.text)
        if command.text.startswith("systemctl "):
            await self._systemctl(command.text)
            return
        done = await asyncio.to_thread(self._shell, command.text)
        said = f"$ {command.text}\n{done.stdout}{done.stderr}\nexit code {done.returncode}"
        # When `head` stops reading, the command before it in the pipe ends; that is expected.
        code = 0 if done.returncode == 128 + signal.SIGPIPE else done.returncode
        assert code == command.exit_code, said
        missing = not_printed(command.prints, done.stdout + done.stderr)
        assert missing is None, f"{said}\nhas no line {missing!r}"

    def _shell(self, text: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            ["bash", "-euo", "pipefail", "-c", text],
            cwd=self._directory,
            env={**self._environment, **self._names_of(self._node_id)},
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=timeout_of(text),
        )

    async def _systemctl(self, text: str) -> None:
        words = (await asyncio.to_thread(self._shell, f"echo {text}")).stdout.split()
        units = [int(found[1]) for word in words if (found := _UNIT.fullmatch(word))]
        assert units, f"{text}: names no unit"
        for node_id in units:
            running = self._cluster.is_running(node_id)
            match words[1]:
                case "start":
                    if not running:
                        self._cluster.start(node_id)
                case "stop":
                    if running:
                        await self._cluster.stop(node_id)
                case "restart":
                    if running:
                        await self._cluster.stop(node_id)
                    self._cluster.start(node_id)
                case "status":
                    pass
                case verb:
                    raise AssertionError(f"{text}: the tests know no systemctl {verb}")
        if words[1] in {"start", "restart"}:
            await self._cluster.ready(*units)

    async def _has_noticed(self) -> bool:
        """Whether the controller has fenced all stopped nodes or, without a majority, the nodes are not ready."""
        cluster = self._cluster
        running = [place for place in cluster.places if cluster.is_running(place.node_id)]
        if 2 * len(running) <= len(cluster.places):
            return await asyncio.to_thread(cluster.readiness, running[0].node_id) != "ready"
        down = len(cluster.places) - len(running)
        status = await asyncio.to_thread(self._shell, "rk cluster status --json")
        brokers = json.loads(status.stdout)["brokers"] if status.returncode == 0 else []
        return sum(broker["fenced"] for broker in brokers) == down

    async def _prepare(self, step: Step) -> None:
        cluster = self._cluster
        match step.words:
            case ("kill", *nodes):
                cluster.kill(*[int(each) for each in nodes if cluster.is_running(int(each))])
                await eventually(self._has_noticed, f"the cluster notices that {nodes} are gone")
            case ("start", *nodes):
                cluster.start(*[int(each) for each in nodes if not cluster.is_running(int(each))])
                await cluster.ready(*map(int, nodes))
            case ("lose-disk", node):
                await asyncio.to_thread(shutil.rmtree, cluster.place(int(node)).directory)
            case ("in-sync", topic):
                await cluster.wait_isr_full(topic)
            case ("lose-everything",):
                cluster.kill(*[each for each in cluster.node_ids if cluster.is_running(each)])
                for place in cluster.places:
                    await asyncio.to_thread(shutil.rmtree, place.directory)
            case (name, *words) if name in self._steps:
                await self._steps[name](*words)
            case _:
                raise AssertionError(f"the tests know no step {step.words}")


def names(cluster: Cluster, node_id: int = 3) -> dict[str, str]:
    """The values of the placeholders in ops/runbooks/README.md, for a page about this node."""
    place = cluster.place(node_id)
    return {
        "NODE": str(node_id),
        "HTTP": cluster.http_url(node_id),
        "RAFT": f"{cluster.host()}:{place.ports.raft}",
        "DATA": str(place.directory),
        "PROPERTIES": str(place.properties),
        "VOTER": f"3@{cluster.host()}:{cluster.places[:3][-1].ports.raft}",
        "OPT": str(cluster.directory / "opt"),
        "OLD": __version__,
        "NEW": NEXT_VERSION,
        "BACKUP": str(cluster.directory / "backup"),
        "CERTS": str(cluster.directory / "certs"),
        "TOPIC": "orders",
        "GROUP": "billing",
    }
