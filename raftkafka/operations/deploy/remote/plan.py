"""What a run has to do on each host, and in which words it says so."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from raftkafka.model.compiled import loader
from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy.cluster import Node
from raftkafka.operations.deploy.directory import Update
from raftkafka.operations.deploy.remote.hosts import Host
from raftkafka.operations.deploy.remote.program import Program
from raftkafka.operations.deploy.remote.rotation import SECRET
from raftkafka.operations.deploy.remote.session import HostError
from raftkafka.operations.terminal.output import show

_LOGINS: Final = "logins.json"
_HEAD: Final = ("HOST", "NODE", "PLAN")


@frozen
class Work:
    """One host's share of a run. `files` are those of the bundle that change there, and `keys` the settings."""

    host: Host
    node: Node
    options: Sequence[str]
    """Those of install.sh."""
    build: str
    files: Sequence[str]
    keys: Sequence[str]
    restarts: bool

    @property
    def is_new(self) -> bool:
        return not self.host.facts.record and not self.host.facts.has_data

    @property
    def installs(self) -> bool:
        facts = self.host.facts
        return bool(self.files) or self.restarts or not facts.record or self.build != facts.build

    @property
    def changes_shared_files(self) -> bool:
        """Whether an operator with an older description would undo this."""
        return any(name not in (_LOGINS, f"node-{self.node.node_id}.pem") for name in self.files)

    def words(self) -> Iterator[str]:
        facts, names = self.host.facts, {f"node-{self.node.node_id}.pem": "certificate", _LOGINS: "first logins"}
        if self.is_new:
            yield f"install raftkafka {self.build}"
        else:
            if self.build != facts.build:
                yield f"program {facts.build or 'none'} to {self.build}"
            if self.keys:
                yield f"settings {', '.join(self.keys)}"
            others = [name for name in self.files if not (self.keys and name.endswith(".properties"))]
            yield from (names.get(name, name) for name in others)
        if not facts.is_running:
            yield "start"
        elif self.restarts:
            yield "restart"
        elif not facts.is_ready:
            yield "wait until it is ready"
        if facts.lacks_share:
            yield "give it partitions"


def show_steps(steps: Sequence[tuple[str, object, str]]) -> None:
    """Each has a host, a node id and words. `table` would cut the words to fit a terminal, and the restart stands last."""
    width = max(len(host) for host, _, _ in [_HEAD, *steps])
    show(f"{host:<{width}}  {node!s:<4}  {words}" for host, node, words in [_HEAD, *steps])


def work_of(
    host: Host, node: Node, update: Update, program: Program, *, extras: Collection[str], options: Sequence[str]
) -> Work:
    """Have the host check its bundle. Raises HostError."""
    facts = host.facts
    # A host keeps its secret: only a rotation changes that.
    bundle = update.bundle(node, facts.files.get(SECRET) if facts.record else None)
    host.session.put(bundle, "node")
    found = json.loads(host.step("plan", "node", *options))
    build = next((each for each in (facts.build, *facts.builds) if program.is_like(each, extras)), program.build)
    return Work(
        host=host,
        node=node,
        options=options,
        build=build,
        files=found["files"],
        keys=found["keys"],
        restarts=found["restarts"] or facts.is_outdated or build != facts.build,
    )


def check_tools(work: Work, program: Program) -> None:
    """Raise HostError if the host lacks a package that the program's installation needs there."""
    probed, missing = work.host.probed, []
    if work.build in work.host.facts.builds:
        return
    if "venv" in probed and not program.has_pip:
        missing.append(f"its Python cannot make virtual environments: {probed['venv']}")
    if not program.has_generated_c:
        missing.append(f"it needs compiled code, so give --archive, or repair the code of this rk: {loader.defect()}")
    elif "compiler" in probed and not program.is_compiled_for(probed["suffix"], probed["libc"]):
        missing.append(f"this rk has no compiled code for its system, so it needs a compiler: {probed['compiler']}")
    if missing:
        raise HostError(f"{work.host.name}: {'; '.join(missing)}")


def unpack(work: Work, program: Program) -> None:
    """Install the program beside the running one, and have it check the settings. Raises HostError."""
    host = work.host
    host.session.put(program.description(work.build))
    if work.build not in host.facts.builds:
        host.say(f"copying and unpacking raftkafka {work.build}")
        host.session.put(program.shipment)
    host.install_script(*work.options, "--until", "unpacked")
    host.session.output("rm", "-rf", "wheels")  # they are in memory
