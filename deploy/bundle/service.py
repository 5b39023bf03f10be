"""A node's unit, as systemd reports it."""

from __future__ import annotations

import re
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from . import builds
from .contents import BundleError
from .fallback import Fallback
from .machine import Machine

POLL_S: Final = 0.2
RESTARTS_MAX: Final = 2
"""A node that systemd has had to restart this often during a wait will not return."""
LOG_LINES: Final = 25
_SERVING: Final = re.compile(r"(controller|the controller is node \d+), term \d+; [^;]*(?P<missing>;.*)?")
"""The status line of a node that serves. It names what is missing until the node has caught up."""


class _DownError(BundleError):
    """The node does not serve."""


class Service:
    def __init__(self, machine: Machine, node_id: int) -> None:
        self._machine, self._node_id = machine, node_id
        self._unit = f"raftkafka@{node_id}"
        self._fallback = Fallback(machine, node_id)
        self._outdated = machine.run / f"raftkafka-{node_id}.outdated"
        """Has the id of the invocation that has read older files. So any restart, also by hand, makes it void."""

    def state(self) -> dict[str, object]:
        shown = _show(self._unit)
        is_running, serving = shown["ActiveState"] == "active", _SERVING.fullmatch(shown["StatusText"])
        has_old_files = self._outdated.exists() and self._outdated.read_text() == shown["InvocationID"]
        build = _build_of(shown["MainPID"]) if is_running else ""
        return {
            "running_build": build,
            "is_running": is_running,
            "is_serving": is_running and serving is not None,
            "is_ready": is_running and serving is not None and not serving["missing"],
            "is_outdated": is_running and (has_old_files or build != builds.installed(self._machine)),
            "has_fallback": self._fallback.exists,
        }

    def remember(self) -> None:
        """Note what the node serves with, before its files change. An interrupted run may have changed them already."""
        state = self.state()
        if state["is_serving"] and state["running_build"] and not (state["is_outdated"] and self._fallback.exists):
            self._fallback.remember(str(state["running_build"]))

    def mark_outdated(self) -> None:
        """Call it before and after the files change: the node may restart in between, or the caller may die."""
        if (self._machine.run / "systemd/system").is_dir():
            self._outdated.write_text(_show(self._unit)["InvocationID"])

    def restart(self, timeout_s: float) -> None:
        """Start or restart the node. Raises BundleError."""
        with self._returned_if_down(timeout_s):
            self._restart()

    def wait(self, timeout_s: float) -> None:
        """Print what the node waits for, until it is ready and the first logins exist. Raises BundleError."""
        with self._returned_if_down(timeout_s):
            self._wait(timeout_s)
        self._fallback.forget()

    def disable(self) -> None:
        if _systemctl("disable", "--quiet", "--now", self._unit).returncode:
            raise self._failure("cannot be stopped")
        self._fallback.forget()

    @contextmanager
    def _returned_if_down(self, timeout_s: float) -> Iterator[None]:
        try:
            yield
        except _DownError as error:
            try:
                has_changed = self._fallback.restore()
            except BundleError as refusal:
                raise BundleError(f"{error}. It keeps its new files: {refusal}", details=error.details) from error
            if not has_changed:
                raise
            raise BundleError(f"{error}. {self._start_as_before(timeout_s)}", details=error.details) from error

    def _start_as_before(self, timeout_s: float) -> str:
        _systemctl("daemon-reload")
        try:
            self._restart()
            self._wait(timeout_s)
        except BundleError as error:
            return f"It has its earlier program and settings again, but {error}"
        self._fallback.forget()
        return "It serves again with its earlier program and settings"

    def _restart(self) -> None:
        if _systemctl("restart", self._unit).returncode:
            raise self._failure("does not start")
        _systemctl("start", f"raftkafka-logins@{self._node_id}", "raftkafka.target")

    def _wait(self, timeout_s: float) -> None:
        deadline, said = time.monotonic() + timeout_s, ""
        restarts = int(_show(self._unit)["NRestarts"])
        while not (self.state()["is_ready"] and self._has_logins()):
            shown = _show(self._unit)
            if shown["ActiveState"] in ("failed", "inactive") or int(shown["NRestarts"]) >= restarts + RESTARTS_MAX:
                raise self._failure("does not stay up")
            if shown["StatusText"] != said:
                said = shown["StatusText"]
                print(said, flush=True)
            if time.monotonic() > deadline:
                late = f"node {self._node_id} is not ready after {timeout_s:g} s: {said}"
                if _SERVING.fullmatch(said):  # it only needs more time to catch up
                    raise BundleError(late, details=self._log())
                raise _DownError(f"{late} (the hosts must reach each other's ports 9092 and 9093)", details=self._log())
            time.sleep(POLL_S)

    def _has_logins(self) -> bool:
        return _show(f"raftkafka-logins@{self._node_id}")["ActiveState"] not in ("active", "activating")

    def _failure(self, what: str) -> _DownError:
        reason = _show(self._unit)["StatusText"]
        return _DownError(f"node {self._node_id} {what}{reason and f': {reason}'}", details=self._log())

    def _log(self) -> list[str]:
        subprocess.run(["journalctl", "--sync"], capture_output=True, check=False)
        last = ["journalctl", "--quiet", "--no-hostname", f"--lines={LOG_LINES}", f"--unit={self._unit}"]
        lines = subprocess.run(last, capture_output=True, check=False).stdout.decode(errors="replace").splitlines()
        return [f"the last lines of journalctl -u {self._unit}:", *lines] if lines else []


def _systemctl(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["systemctl", *words], capture_output=True, text=True, check=False)


def _show(unit: str) -> dict[str, str]:
    names = ("ActiveState", "StatusText", "InvocationID", "MainPID", "NRestarts")
    lines = _systemctl("show", f"--property={','.join(names)}", unit).stdout.splitlines()
    return dict.fromkeys(names, "") | dict(line.split("=", 1) for line in lines)


def _build_of(process_id: str) -> str:
    try:
        return builds.named_in(Path(f"/proc/{process_id}/cmdline").read_text(errors="replace"))
    except OSError:
        return ""
