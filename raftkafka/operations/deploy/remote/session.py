"""A connection to a host through the system's `ssh`, with deploy/agent.py as root at its far end."""

from __future__ import annotations

import base64
import contextlib
import getpass
import json
import shlex
import subprocess
import sys
import tempfile
import threading
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.operations.terminal.output import say

_OPTIONS: Final = ("-T", "-oRemoteCommand=none")
_UNLESS_CONFIGURED: Final = {
    b"connecttimeout none": "-oConnectTimeout=15",
    b"serveraliveinterval 0": "-oServerAliveInterval=10",
}
"""Without them, a dead host holds a run for minutes. The keys are what `ssh -G` prints if the operator has no value."""
_PREFIX: Final = b"#rk-deploy "
_START: Final = 'import json; exec(json.loads(open(0, "rb", 0, closefd=False).readline()))'
"""It reads without a buffer, which would take the agent's first requests with it."""
_CHECK_INPUT: Final = (
    b"[[ $is_whole ]] || fact missing 'a login script reads input: let it do that only if it has a terminal'\n"
)
"""Such a script would take the agent's source, or the password for sudo."""
PING_S: Final = 10.0
PIECE_BYTES: Final = 1 << 20
PROBE_MAX_S: Final = 300.0
"""It includes the time in which the operator answers the questions of `ssh`."""
END_MAX_S: Final = 5.0
DETAILS_MAX: Final = 60


class HostError(RaftKafkaError):
    """A host cannot be reached, or a step has failed there. The message names the host."""


class UnreachableError(HostError):
    """`ssh` has not logged in."""


@frozen
class Finished:
    code: int
    out: str
    reason: str
    """The last line of the command's errors."""
    details: Sequence[str] = ()
    """The lines before it."""


class Ssh:
    """How this run reaches hosts. The host None is this machine. `command` is `ssh` with the operator's options."""

    def __init__(self, command: Sequence[str], kit: Mapping[str, bytes]) -> None:
        self._command = command
        self.kit = kit
        self._passwords: list[str] = []
        self._timeouts: dict[str, list[str]] = {}

    def line(self, host: str | None, words: Sequence[str]) -> list[str]:
        if host is None:
            return list(words)
        if host not in self._timeouts:
            configured = _ran([*self._command, *_OPTIONS, "-G", "--", host], host, b"").stdout.splitlines()
            self._timeouts[host] = [option for unset, option in _UNLESS_CONFIGURED.items() if unset in configured]
        return [*self._command, *_OPTIONS, *self._timeouts[host], "--", host, shlex.join(words)]

    def probe(self, host: str | None, others: Sequence[str] = ()) -> dict[str, list[str]]:
        """The facts of deploy/prerequisites.sh by name. Raises HostError."""
        report = f"{shlex.join(['report', *others])} </dev/null\n".encode()
        script = b"is_whole=1\n" + self.kit["prerequisites.sh"] + _CHECK_INPUT + report
        done = self._once(host, ["bash", "-s"], script)
        facts: dict[str, list[str]] = {}
        for line in done.stdout.splitlines():
            if line.startswith(_PREFIX):
                name, _, value = line.removeprefix(_PREFIX).decode(errors="replace").partition(" ")
                facts.setdefault(name, []).append(value)
        if not facts:
            raise UnreachableError(
                f"{host or 'this machine'}: {_last_line(done.stderr) or 'ssh has no output from bash'}"
            )
        return facts

    def as_root(self, host: str | None, how: str) -> tuple[list[str], bytes]:
        """The words before a command, and the input before its own. `how` is the probe's fact `root`. Raises HostError."""
        if how != "password":
            return ([] if how == "direct" else ["sudo", "-n"]), b""
        sudo = ["sudo", "-S", "-k", "-p", ""]
        # Only the last password is tried again, because each failure counts towards a locked account.
        if self._passwords and not self._once(host, [*sudo, "true"], f"{self._passwords[-1]}\n".encode()).returncode:
            return sudo, f"{self._passwords[-1]}\n".encode()
        name = host or "this machine"
        if not sys.stdin.isatty():
            raise HostError(f"{name}: sudo wants a password: use a terminal, or a user who needs none")
        self._passwords.append(getpass.getpass(f"sudo password on {name}: "))
        if (done := self._once(host, [*sudo, "true"], f"{self._passwords[-1]}\n".encode())).returncode:
            raise HostError(f"{name}: {_last_line(done.stderr)}")
        return sudo, f"{self._passwords[-1]}\n".encode()

    def _once(self, host: str | None, words: Sequence[str], given: bytes) -> subprocess.CompletedProcess[bytes]:
        return _ran(self.line(host, words), host, given)


class Session:
    """Raises HostError, also in its methods if the connection ends. Only one session of a `purpose` works on a host."""

    def __init__(self, ssh: Ssh, host: str | None, *, root: str, python: str, purpose: str) -> None:
        self.name = host or "this machine"
        sudo, password = ssh.as_root(host, root)
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - `close` closes it
        line = ssh.line(host, [*sudo, python, "-I", "-c", _START, f"raftkafka-{purpose}"])
        self._process = subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._errors)
        self._sending, self._is_closed = threading.Lock(), threading.Event()
        try:
            self._write(password + json.dumps(ssh.kit["agent.py"].decode()).encode() + b"\n")
            threading.Thread(target=self._ping, daemon=True).start()
            self._finished(lambda text: say(f"{self.name}: {text}"))
        except BaseException:
            self.close()
            raise

    def put(self, files: Mapping[str, bytes], directory: str = ".") -> None:
        """Store files in the session's directory on the host, which is the working directory of its commands."""
        for name, content in files.items():
            for start in range(0, len(content) or 1, PIECE_BYTES):
                piece = base64.b64encode(content[start : start + PIECE_BYTES]).decode()
                self._send(put={"name": f"{directory}/{name}", "content": piece, "appends": start > 0})

    def run(self, *command: object, show: Callable[[str], None] | None = None, only_waits: bool = False) -> Finished:
        """`show` gets each line of the output. A command that `only_waits` is ended if this run is interrupted."""
        self._send(run={"command": [str(each) for each in command], "only_waits": only_waits})
        return self._finished(show)

    def output(self, *command: object, show: Callable[[str], None] | None = None, only_waits: bool = False) -> str:
        """Like `run`, but a command that fails shows its errors, and raises HostError with the last line."""
        done = self.run(*command, show=show, only_waits=only_waits)
        if done.code:
            for line in done.details:
                say(f"{self.name}: {line}")
            raise HostError(f"{self.name}: {done.reason or f'{command[0]} has ended with {done.code}'}")
        return done.out

    def close(self) -> None:
        """The agent deletes its files when its input ends."""
        self._is_closed.set()
        assert self._process.stdin is not None
        with self._errors, self._process:
            with contextlib.suppress(OSError):
                self._process.stdin.close()
            try:
                self._process.wait(END_MAX_S)
            except subprocess.TimeoutExpired:
                self._process.terminate()

    def _finished(self, show: Callable[[str], None] | None) -> Finished:
        assert self._process.stdout is not None
        out: list[str] = []
        errors: deque[str] = deque(maxlen=DETAILS_MAX)
        for line in self._process.stdout:
            message = json.loads(line.removeprefix(_PREFIX)) if line.startswith(_PREFIX + b"{") else {}
            if "code" in message:
                reason = errors.pop().removeprefix("install.sh: ").removeprefix("rk: ") if errors else ""
                return Finished(code=message["code"], out="\n".join(out), reason=reason, details=tuple(errors))
            if message.get("err", "").strip():
                errors.append(message["err"])
            if "out" in message:
                out.append(message["out"])
                if show is not None and message["out"].strip():
                    show(message["out"])
        raise self._lost()

    def _ping(self) -> None:
        with contextlib.suppress(HostError):
            while not self._is_closed.wait(PING_S):
                self._send()

    def _send(self, **request: Any) -> None:
        self._write(json.dumps(request).encode() + b"\n")

    def _write(self, content: bytes) -> None:
        assert self._process.stdin is not None
        try:
            with self._sending:
                self._process.stdin.write(content)
                self._process.stdin.flush()
        except OSError, ValueError:
            raise self._lost() from None

    def _lost(self) -> HostError:
        if self._is_closed.is_set():
            return HostError(f"{self.name}: the connection is closed")
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(END_MAX_S)
        self._errors.seek(0)
        return HostError(f"{self.name}: {_last_line(self._errors.read()) or 'the connection has ended'}")


def _ran(line: Sequence[str], host: str | None, given: bytes) -> subprocess.CompletedProcess[bytes]:
    try:
        return subprocess.run(line, input=given, capture_output=True, timeout=PROBE_MAX_S, check=False)
    except FileNotFoundError:
        raise HostError(f"{line[0]} is not installed on this machine") from None
    except subprocess.TimeoutExpired:
        raise HostError(f"{host}: no answer within {PROBE_MAX_S:g} s") from None


def _last_line(errors: bytes) -> str:
    return errors.decode(errors="replace").strip().rpartition("\n")[2].strip()
