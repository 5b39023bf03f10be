"""A node's unit, as systemd reports it."""

from __future__ import annotations

import re
import subprocess
import time
from pathlib import Path
from typing import Final

from .contents import BundleError

PROGRAM: Final = Path("/opt/raftkafka/bin")
POLL_S: Final = 0.2
RESTARTS_MAX: Final = 2
"""A node that systemd has had to restart this often during a wait will not return."""
_SERVING: Final = re.compile(r"(controller|the controller is node \d+), term \d+; [^;]*(?P<missing>;.*)?")
"""The status line of a node that serves. It names what is missing until the node has caught up."""
_BUILD: Final = re.compile(r"versions/([^/]+)/bin")


def installed_build() -> str:
    return _build_in(str(PROGRAM.readlink())) if PROGRAM.is_symlink() else ""


class Service:
    def __init__(self, node_id: int) -> None:
        self._node_id = node_id
        self._unit = f"raftkafka@{node_id}"
        self._outdated = Path(f"/run/raftkafka-{node_id}.outdated")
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
            "is_outdated": is_running and (has_old_files or build != installed_build()),
        }

    def mark_outdated(self) -> None:
        """Call it before and after the files change: the node may restart in between, or the caller may die."""
        if Path("/run/systemd/system").is_dir():
            self._outdated.write_text(_show(self._unit)["InvocationID"])

    def restart(self) -> None:
        """Start or restart the node. Raises BundleError."""
        if _systemctl("restart", self._unit).returncode:
            raise self._failure("does not start")
        _systemctl("start", f"raftkafka-logins@{self._node_id}", "raftkafka.target")

    def wait(self, timeout_s: float) -> None:
        """Print what the node waits for, until it is ready and the first logins exist. Raises BundleError."""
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
                hint = "" if _SERVING.fullmatch(said) else ". Can the hosts reach each other's ports 9092 and 9093?"
                raise BundleError(f"node {self._node_id} is not ready after {timeout_s:g} s: {said}{hint}")
            time.sleep(POLL_S)

    def disable(self) -> None:
        if _systemctl("disable", "--quiet", "--now", self._unit).returncode:
            raise self._failure("cannot be stopped")

    def _has_logins(self) -> bool:
        return _show(f"raftkafka-logins@{self._node_id}")["ActiveState"] not in ("active", "activating")

    def _failure(self, what: str) -> BundleError:
        reason = _show(self._unit)["StatusText"]
        look = f"journalctl -u {self._unit} has its log"
        return BundleError(
            f"node {self._node_id} {what}: {reason}; {look}" if reason else f"node {self._node_id} {what}: {look}"
        )


def _systemctl(*words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(["systemctl", *words], capture_output=True, text=True, check=False)


def _show(unit: str) -> dict[str, str]:
    names = ("ActiveState", "StatusText", "InvocationID", "MainPID", "NRestarts")
    lines = _systemctl("show", f"--property={','.join(names)}", unit).stdout.splitlines()
    return dict.fromkeys(names, "") | dict(line.split("=", 1) for line in lines)


def _build_of(process_id: str) -> str:
    try:
        return _build_in(Path(f"/proc/{process_id}/cmdline").read_text(errors="replace"))
    except OSError:
        return ""


def _build_in(text: str) -> str:
    found = _BUILD.search(text)
    return found[1] if found else ""
