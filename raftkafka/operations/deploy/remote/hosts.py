"""A machine of the cluster: what it has, and the steps of deploy/bundle on it."""

from __future__ import annotations

import base64
import json
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any, Final

from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy.node_settings import ETC
from raftkafka.operations.deploy.remote.session import Finished, HostError, Session, Ssh
from raftkafka.operations.terminal.output import say

RK: Final = "/opt/raftkafka/bin/rk"
SKEW_MAX_S: Final = 240
"""A host whose clock is further behind would take a new certificate for one of the future."""


@frozen
class Facts:
    """What `facts` in deploy/bundle/upkeep.py reports."""

    record: Mapping[str, Any]
    """The manifest of the installed bundle. Empty if there is none."""
    files: Mapping[str, bytes]
    own_keys: Sequence[str]
    """The settings that were edited on the machine."""
    has_data: bool
    may_found: bool
    lacks_share: bool
    further_nodes: Sequence[int]
    user_id: int | None
    earlier_store_secrets: Sequence[str]
    """The SHA-256 of each key of the object store that the machine has had before."""
    build: str
    builds: Sequence[str]
    running_build: str
    """That of the node's process, or empty. The machine may have a newer `build` already."""
    is_running: bool
    is_serving: bool
    is_ready: bool
    """The node serves, has its vote and has caught up."""
    is_outdated: bool
    """The node runs with older files or an older program than the machine has."""
    has_fallback: bool
    """The machine remembers what the node ran before a change, from which it has not been seen to come back."""


class Host:
    """Its methods raise HostError. A `node_id` of 0 stands for the node that the machine has."""

    facts: Facts

    def __init__(self, session: Session, probed: Mapping[str, list[str]], node_id: int) -> None:
        self.name, self.node_id = session.name, node_id
        self.probed = {name: values[0] for name, values in probed.items()}
        self.session = session
        self.program = RK
        """The `rk` that this run calls there."""
        self.look()

    def look(self) -> None:
        """Read `facts` again."""
        found = json.loads(self.step("facts", self.node_id))
        found["files"] = {name: base64.b64decode(content) for name, content in found["files"].items()}
        self.facts = Facts(**found)
        self.node_id = self.node_id or self.facts.record.get("node_id", 0)

    def say(self, text: str) -> None:
        say(f"{self.name}: {text}")

    def step(self, *words: object, is_shown: bool = False) -> str:
        """The output of a step of deploy/bundle. Those that are shown only wait."""
        python = ["env", "PYTHONPATH=.", self.probed["python"], "-P", "-s", "-B", "-m", "bundle"]
        return self.session.output(*python, *words, show=self.say if is_shown else None, only_waits=is_shown)

    def install_script(self, *words: object) -> None:
        script = ["bash", "install.sh", "node", "--from", "deploy", "--python", self.probed["python"], *words]

        def show(line: str) -> None:
            if line.startswith(("saved ", "compiling ", "/")):
                self.say(line)

        self.session.output(*script, show=show)

    def rk(self, *words: object, show: Callable[[str], None] | None = None) -> Finished:
        """Run `rk` with the cluster secret, so that neither a password nor a route from the operator's machine is needed."""
        command = [self.program, *words, "--server-properties", f"{ETC}/server-{self.node_id}.properties"]
        return self.session.run(*command, show=show, only_waits=True)


def connect(ssh: Ssh, name: str, node_id: int, others: Sequence[str], ends: ExitStack) -> Host:
    """Check what a host needs, and open a session that `ends` closes. Raises HostError."""
    probed = ssh.probe(name, others)
    missing = probed.get("missing", [])
    if (behind_s := time.time() - int(probed["time"][0])) > SKEW_MAX_S:
        missing.append(f"its clock is {behind_s:.0f} s behind this machine's: turn on time synchronization")
    if missing:
        raise HostError(f"{name}: {'; '.join(missing)}")
    session = Session(ssh, name, root=probed["root"][0], python=probed["python"][0], purpose="deploy")
    ends.callback(session.close)
    session.put(ssh.kit)
    return Host(session, probed, node_id)


def on_each[Result](hosts: Iterable[Any], action: Callable[[Any], Result], *, at_once: bool = True) -> list[Result]:
    """Raises one HostError after all have been tried. Steps that may ask the operator must not run `at_once`."""

    def tried(host: Any) -> Result | HostError:
        try:
            return action(host)
        except HostError as error:
            return error

    pool = ThreadPoolExecutor()
    try:
        results = list((pool.map if at_once else map)(tried, hosts))
    finally:
        pool.shutdown(wait=False, cancel_futures=True)  # after Ctrl-C, the threads end with their sessions
    errors = [each for each in results if isinstance(each, HostError)]
    for error in errors[:-1]:
        say(str(error))
    if errors:
        raise errors[-1]
    return [each for each in results if not isinstance(each, HostError)]
