"""A container with a real systemd as PID 1, on a temporary copy of the host's files.

The root file system is an overlay over `/` with its upper layer in memory, so the host's Python is available and the
container cannot change the host. The host's enabled units are not started: it boots to a bare multi-user target. Its
only network is a private loopback, unless it gets a network namespace. Needs root, and the Debian packages systemd,
systemd-sysv, systemd-container and dbus.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import uuid
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Final, NoReturn, Self

from tests.deployment.systemd.control_group import ControlGroup
from tests.support.service_python import PYTHON, why_no_python
from tests.support.waiting import wait_until

PATIENCE_S: Final = 120.0
"""Timeout for steps that take a few seconds on an idle machine: only a hang should reach it."""
POLL_S: Final = 0.1
UPPER_BYTES: Final = 2 << 30
REBOOTED: Final = 133
"""The exit code with which systemd-nspawn --keep-unit reports a reboot request."""
ENVIRONMENT: Final = {
    "PATH": "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
    "LANG": "C.UTF-8",
    "HOME": "/root",
}
PYTHON_LINK: Final = "/usr/local/bin/python3.15"
"""Where a machine has `PYTHON`."""
_MASKED: Final = (
    "systemd-networkd.service",
    "systemd-resolved.service",
    "systemd-timesyncd.service",
    "getty.target",
    "console-getty.service",
)
_PACKAGES: Final = {
    "systemd-nspawn": "systemd-container",
    "systemctl": "systemd",
    "dbus-daemon": "dbus",
    "nsenter": "util-linux",
    "mount": "mount",
}


def why_no_machine() -> str | None:
    """The missing prerequisite for running a machine here, as a message for the user; None if there is none."""
    if os.geteuid() != 0:
        return "needs root: mounts, namespaces"
    missing = {package for tool, package in _PACKAGES.items() if shutil.which(tool) is None}
    if not Path("/sbin/init").exists():
        missing.add("systemd-sysv")
    if missing:
        return f"needs the packages {', '.join(sorted(missing))}"
    return why_no_python()


class MachineError(Exception):
    """An operation on the machine failed."""


class Machine:
    """`with Machine() as machine` boots the machine, and removes it on exit.

    `network` is the path of a network namespace. The machine can read the host's directories in `shared`.
    """

    def __init__(self, name: str = "host", *, network: Path | None = None, shared: Sequence[Path] = ()) -> None:
        self.name = name
        self._options = [
            f"--network-namespace-path={network}" if network else "--private-network",
            *[f"--bind-ro={path}" for path in shared],
        ]
        self._directory = Path(tempfile.mkdtemp(prefix="raftkafka-machine-", dir="/run"))
        self._nspawn: subprocess.Popen[bytes] | None = None
        self._ends = contextlib.ExitStack()
        self._group = ControlGroup(self._directory.name)
        self.root = self._directory / "root"
        self.console = self._directory / "console.log"

    def __enter__(self) -> Self:
        try:
            self._ends.enter_context(self._group)
            self._mount()
            self._furnish()
            self.boot()
        except BaseException:
            self._end()
            raise
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self._end()

    # Lifecycle

    def boot(self) -> None:
        """Start the machine, and wait until systemd has started all wanted units."""
        assert self._nspawn is None
        with self.console.open("ab") as console:
            self._nspawn = subprocess.Popen(
                [
                    *self._group.prefix(),
                    "systemd-nspawn",
                    "--quiet",
                    f"--directory={self.root}",
                    f"--machine=raftkafka-{uuid.uuid4().hex}",
                    f"--hostname={self.name}",
                    "--boot",
                    # Do not register with the host: its PID 1 may not be systemd.
                    "--register=no",
                    "--keep-unit",
                    *self._options,
                    "--resolv-conf=off",
                    "--timezone=off",
                    "--link-journal=no",
                    "--console=pipe",
                ],
                stdin=subprocess.DEVNULL,
                stdout=console,
                stderr=console,
                start_new_session=True,
                env=ENVIRONMENT,
            )
        state = ""

        def has_booted() -> bool:
            nonlocal state
            if (state := self._state()) in {"running", "degraded"}:
                return True
            if self._nspawn.poll() is not None:
                give_up()
            return False

        def give_up() -> NoReturn:
            raise MachineError(f"it did not boot ({state or 'no state'}): {self.last_words()}")

        wait_until(has_booted, give_up, timeout_s=PATIENCE_S, poll_s=POLL_S)

    def reboot(self) -> None:
        """Run `systemctl reboot` inside, as an administrator would."""
        assert self._nspawn is not None
        self.run("systemctl", "reboot", check=False)
        code = self._nspawn.wait(PATIENCE_S)
        self._nspawn = None
        if code != REBOOTED:
            raise MachineError(f"it ended with {code} in place of a new start: {self.last_words()}")
        self.boot()

    def cut_power(self) -> None:
        """End all processes at once: the kernel kills those of a namespace whose first process has died."""
        assert self._nspawn is not None
        os.kill(self._init(), signal.SIGKILL)
        self._nspawn.wait(PATIENCE_S)
        self._nspawn = None

    def last_words(self) -> str:
        return self.console.read_text(errors="replace")[-2000:] if self.console.exists() else ""

    def _state(self) -> str:
        try:
            return self.run("systemctl", "is-system-running", check=False).stdout.strip()
        except MachineError:
            return ""

    # Commands

    def run(
        self,
        *command: str,
        check: bool = True,
        environment: Mapping[str, str] | None = None,
        stdin: str | None = None,
        timeout_s: float = PATIENCE_S,
    ) -> subprocess.CompletedProcess[str]:
        """Run a command inside, as root; its output is text, both streams in one."""
        done = subprocess.run(
            [*self.prefix(), *command],
            env={**ENVIRONMENT, **(environment or {})},
            input=stdin,
            stdin=subprocess.DEVNULL if stdin is None else None,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=timeout_s,
            check=False,
        )
        if check and done.returncode:
            raise MachineError(f"{' '.join(command)}: exit code {done.returncode}: {done.stdout[-2000:]}")
        return done

    def start(self, *command: str, environment: Mapping[str, str] | None = None) -> subprocess.Popen[str]:
        """Like `run`, but in the background."""
        return subprocess.Popen(
            [*self.prefix(), *command],
            env={**ENVIRONMENT, **(environment or {})},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )

    def prefix(self) -> list[str]:
        """The command prefix that runs a command inside."""
        return ["nsenter", f"--target={self._init()}", "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup", "--"]

    def path(self, inside: str) -> Path:
        """The host path of a file in the machine; valid unless the machine mounts something over it."""
        return self.root / inside.lstrip("/")

    def _init(self) -> int:
        """The host pid of the machine's PID 1."""
        if self._nspawn is None or self._nspawn.poll() is not None:
            raise MachineError(f"it does not run: {self.last_words()}")
        for child in _children(self._nspawn.pid):
            with contextlib.suppress(OSError):
                status = Path(f"/proc/{child}/status").read_text()
                if any(line.startswith("NSpid:") and line.split()[-1] == "1" for line in status.splitlines()):
                    return child
        raise MachineError("it has no first process yet")

    # Files

    def _mount(self) -> None:
        base = self._directory
        _call("mount", "-t", "tmpfs", "-o", f"size={UPPER_BYTES}", "tmpfs", str(base))
        self._ends.callback(_call, "umount", str(base), check=False)
        for name in ("upper", "work", "root"):
            (base / name).mkdir()
        layers = f"lowerdir=/,upperdir={base}/upper,workdir={base}/work"
        _call("mount", "-t", "overlay", "overlay", "-o", layers, str(self.root))
        self._ends.callback(_call, "umount", "--recursive", str(self.root), check=False)

    def _furnish(self) -> None:
        """Prepare a clean machine: none of the host's units, mounts or names, and no raftkafka."""
        for pattern in (
            "etc/systemd/system/*",
            "etc/rc?.d/S*",
            "etc/raftkafka",
            "opt/raftkafka",
            "var/lib/raftkafka",
            "usr/local/bin/rk",
            "usr/local/lib/systemd/system/raftkafka*",
            "var/log/journal",
        ):
            for path in self.root.glob(pattern):
                if path.is_dir() and not path.is_symlink():
                    shutil.rmtree(path)
                else:
                    path.unlink()
        if Path(PYTHON_LINK) != PYTHON:
            self.path(PYTHON_LINK).unlink(missing_ok=True)
            self.path(PYTHON_LINK).symlink_to(PYTHON)
        for unit in _MASKED:
            (self.root / "etc/systemd/system" / unit).symlink_to("/dev/null")
        (self.root / "etc/fstab").write_text("")
        (self.root / "etc/hostname").write_text(f"{self.name}\n")
        (self.root / "etc/machine-id").write_text(uuid.uuid4().hex + "\n")
        # The journal outlives a reboot.
        (self.root / "var/log/journal").mkdir(parents=True)

    def _end(self) -> None:
        nspawn, self._nspawn = self._nspawn, None
        if nspawn is not None and nspawn.poll() is None:
            children = list(_children(nspawn.pid))
            nspawn.terminate()  # an orderly power-off
            try:
                nspawn.wait(30)
            except subprocess.TimeoutExpired:
                nspawn.kill()
                nspawn.wait()
                for child in children:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(child, 9)
        self._ends.close()
        with contextlib.suppress(OSError):
            self._directory.rmdir()


def _children(process_id: int) -> Iterator[int]:
    with contextlib.suppress(OSError):
        for name in Path(f"/proc/{process_id}/task/{process_id}/children").read_text().split():
            yield int(name)


def _call(*command: str, check: bool = True) -> None:
    done: subprocess.CompletedProcess[str] = _quietly(command)
    if check and done.returncode:
        raise MachineError(f"{' '.join(command)}: {done.stdout.strip()}")


def _quietly(command: Sequence[str]) -> subprocess.CompletedProcess[str]:
    return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
