"""`kafka-server-stop.sh [--process-role=ROLES] [--node-id=ID]`: stops the brokers on this machine.

A broker is a process whose interpreter, program and arguments exactly match `kafka-server-start.sh` or `rk broker`.
Nodes of `rk up` and `rk demo` are skipped, because they exit with the command that started them.
The exit code is 1 if no broker is found.
"""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.frozen import frozen
from raftkafka.operations.kafka_scripts.entry import tool
from raftkafka.operations.kafka_scripts.options import Option, UsageError, help_text, parse
from raftkafka.operations.kafka_scripts.server_start import overrides_of
from raftkafka.operations.terminal.ending import complain, guarded, open_standard_streams

if TYPE_CHECKING:
    from raftkafka.settings.values import Settings

TOOL: Final = tool(
    "kafka-server-stop.sh",
    "This tool stops the brokers that kafka-server-start.sh or rk broker has started on this machine: all of them, or "
    "those that an option names. The variable SIGNAL selects a signal other than TERM.",
    Option("process-role", "Only nodes with these process.roles, for example broker,controller.", "roles"),
    Option("node-id", "Only the node with this id, whatever its roles are.", "id"),
)
_PROC: Final = Path("/proc")
_STARTS: Final = (
    "kafka-server-start.sh",
    "raftkafka.operations.kafka_scripts.server_start",
    "raftkafka.kafka_scripts.server_start",
)
"""The last one is the module with which releases up to 0.6.0 start a daemon, which may outlive their installation."""
_COMMANDS: Final = ("rk", "raftkafka.cli.main")
_WITH_VALUE: Final = ("-X", "-W")
"""Interpreter options that take an argument."""


@frozen
class RunningBroker:
    """A broker's process. `properties` is the file that it was started with, as a path that this process can open."""

    pid: int
    properties: Path
    overrides: Mapping[str, str]


def run() -> NoReturn:
    open_standard_streams()
    sys.exit(guarded(lambda: main(sys.argv[1:]), complain))


def main(arguments: Sequence[str], *, proc: Path = _PROC, kill: Callable[[int, int], None] = os.kill) -> int:
    """Send the signal and return the exit code. If `proc` exists, only the processes listed there are considered.

    The brokers may still be running when this returns: a clean stop first moves leaders and flushes logs.
    """
    try:
        parsed = parse(TOOL, arguments)
        if parsed.has("help"):
            sys.stdout.write(help_text(TOOL))
            return 0
        if parsed.has("version"):
            from raftkafka import __version__

            sys.stdout.write(f"raftkafka {__version__}\n")
            return 0
        number = _signal(os.environ.get("SIGNAL") or "TERM")
        node_id, roles = parsed.number("node-id"), parsed.text("process-role")
    except UsageError as error:
        sys.stderr.write(f"{error} (see: {TOOL.name} --help)\n")
        return 1
    found = [each for each in _of_this_unit(list(running_brokers(proc))) if _is_wanted(each, node_id, roles)]
    if not found:
        sys.stdout.write("No kafka server to stop\n")
        return 1
    code = 0
    for each in found:
        try:
            kill(each.pid, number)
        except ProcessLookupError:
            continue  # the process has exited
        except PermissionError:
            complain(f"process {each.pid} cannot be stopped: it belongs to another user")
            code = 1
    return code


def running_brokers(proc: Path = _PROC) -> Iterator[RunningBroker]:
    """Yield the brokers in this process's pid namespace. A broker in a container must be stopped from inside it."""
    if not os.path.isdir(proc):
        yield from _brokers_without_proc()
        return
    here = _namespace(_PROC / "self")
    for entry in sorted(proc.iterdir()):
        if not entry.name.isdecimal():
            continue
        try:
            words = (entry / "cmdline").read_bytes().decode("utf-8", "surrogateescape").split("\0")[:-1]
            started = started_with(words)
            if started is not None and _namespace(entry) in (here, None):
                path, overrides = started
                yield RunningBroker(pid=int(entry.name), properties=entry / "cwd" / path, overrides=overrides)
        except OSError:
            continue  # the process has exited


def _brokers_without_proc() -> Iterator[RunningBroker]:
    import psutil  # a dependency on every system except Linux

    for process in psutil.process_iter():
        try:
            if (started := started_with(process.cmdline())) is not None:
                path, overrides = started
                yield RunningBroker(pid=process.pid, properties=Path(process.cwd(), path), overrides=overrides)
        except psutil.Error:
            continue  # the process has exited, or belongs to another user


def started_with(words: Sequence[str]) -> tuple[str, Mapping[str, str]] | None:
    """The properties file and the overrides of a broker's command line; None for every other process."""
    # Framework builds for macOS run as "Python".
    if not words or not os.path.basename(words[0]).lower().startswith("python"):
        return None
    left = list(reversed(words[1:]))
    while left and left[-1].startswith("-") and left[-1] not in ("-m", "-c"):
        if left.pop() in _WITH_VALUE and left:
            left.pop()
    if left[-1:] == ["-m"]:
        left.pop()
    if not left:
        return None
    program, arguments = os.path.basename(left.pop()), left[::-1]
    if program in _STARTS:
        overrides = overrides_of(arguments[1:])
        if not arguments or arguments[0].startswith("-") or overrides is None:
            return None
        return arguments[0], overrides
    if program in _COMMANDS and len(arguments) == 2 and arguments[0] == "broker" and not arguments[1].startswith("-"):
        return arguments[1], {}
    return None


def _of_this_unit(brokers: Sequence[RunningBroker]) -> Sequence[RunningBroker]:
    """If systemd runs this script as ExecStop=, select only the broker of that unit."""
    own = [each for each in brokers if str(each.pid) == os.environ.get("MAINPID")]
    return own or brokers


def _signal(name: str) -> int:
    """Parse a signal like `kill -s`: TERM, SIGTERM or 15. Raises UsageError."""
    try:
        if name.isdecimal():
            return signal.Signals(int(name))
        return signal.Signals[f"SIG{name.upper().removeprefix('SIG')}"]
    except ValueError, KeyError:
        raise UsageError(f"SIGNAL={name} is not a signal") from None


def _namespace(entry: Path) -> str | None:
    """Return the pid namespace of a process, or None if this user may not read it."""
    try:
        return os.readlink(entry / "ns" / "pid")
    except PermissionError:
        return None


def _is_wanted(broker: RunningBroker, node_id: int | None, roles: str | None) -> bool:
    """As in Kafka, the node id takes precedence over the roles."""
    if node_id is None and roles is None:
        return True
    settings = _settings(broker)
    if settings is None:
        return False
    if node_id is not None:
        return settings.node_id == node_id
    votes = not settings.voters or any(each.node_id == settings.node_id for each in settings.voters)
    return {each.strip() for each in (roles or "").split(",")} == ({"broker", "controller"} if votes else {"broker"})


def _settings(broker: RunningBroker) -> Settings | None:
    """Return None if the file is missing or unreadable, or if a provider gives the id; such a broker matches no filter."""
    from raftkafka.settings.files.findings import Level
    from raftkafka.settings.files.reading import Reading

    try:
        content = read_bounded(broker.properties, SETTINGS)
    except OSError:
        return None
    # The broker has its own variables and working directory, and stopping it needs none of its secrets.
    reading = Reading(content, source=str(broker.properties), overrides=broker.overrides, is_elsewhere=True)
    has_errors = any(each.level is Level.ERROR for each in reading.findings)
    return None if has_errors or reading.is_wrong("node.id") or reading.is_wrong("broker.id") else reading.settings
