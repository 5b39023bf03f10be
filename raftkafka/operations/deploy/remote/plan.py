"""What a run has to do on each host, and in which words it says so."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy import logins
from raftkafka.operations.deploy.cluster import Node
from raftkafka.operations.deploy.directory import Update, end_of
from raftkafka.operations.deploy.remote.hosts import Host, on_each
from raftkafka.operations.deploy.remote.libraries import SupplyError
from raftkafka.operations.deploy.remote.program import Program
from raftkafka.operations.deploy.remote.rotation import SECRET
from raftkafka.operations.deploy.remote.session import HostError
from raftkafka.operations.terminal.output import show

_HEAD: Final = ("HOST", "NODE", "PLAN")


@frozen
class Work:
    """One host's share of a run. `files` are those of the bundle that change there, and `keys` the settings."""

    host: Host
    node: Node
    options: Sequence[str]
    """Those of install.sh."""
    bundle: Mapping[str, bytes]
    build: str
    damage: str = ""
    """Why the host's copy of the program is installed again."""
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
    def needs_build(self) -> bool:
        return self.build not in self.host.facts.builds

    @property
    def is_awaited(self) -> bool:
        """Whether a node that serves has yet to catch up, or to be seen to have come back from an interrupted run."""
        facts = self.host.facts
        return not facts.is_ready or (facts.has_fallback and not facts.is_outdated)

    @property
    def changes_shared_files(self) -> bool:
        """Whether an operator with an older description would undo this."""
        return any(name not in (logins.FILE, _keystore(self.node)) for name in self.files)

    def words(self) -> Iterator[str]:
        facts, keystore = self.host.facts, self.bundle[_keystore(self.node)]
        certificate = f"certificate until {end_of(keystore):%Y-%m-%d}" if keystore else "certificate"
        names = {_keystore(self.node): certificate, logins.FILE: "passwords for a new cluster"}
        if self.is_new:
            yield f"install raftkafka {self.build}"
        else:
            if self.damage:
                yield f"install the program again ({self.damage})"
            elif self.build != facts.build:
                yield f"program {facts.build or 'none'} to {self.build}"
            if self.keys:
                yield f"settings {', '.join(self.keys)}"
            others = [name for name in self.files if not (self.keys and name.endswith(".properties"))]
            yield from (names.get(name, name) for name in others)
        if not facts.is_running:
            yield "start"
        elif self.restarts:
            yield "restart"
        elif self.is_awaited:
            yield "wait until it is ready"
        if facts.lacks_share:
            yield "give it partitions"


def show_steps(steps: Sequence[tuple[str, object, str]]) -> None:
    """Each has a host, a node id and words. `table` would cut the words to fit a terminal, and the restart stands last."""
    width = max(len(host) for host, _, _ in [_HEAD, *steps])
    show(f"{host:<{width}}  {node!s:<4}  {words}" for host, node, words in [_HEAD, *steps])


def work_of(
    host: Host, node: Node, update: Update, program: Program, *, options: Sequence[str], restarts: bool, rotates: bool
) -> Work:
    """Have the host check its bundle and its program. Raises HostError.

    With `restarts`, its node restarts anyway. If the run `rotates` the secret, the node restarts after this work.
    """
    facts = host.facts
    # A host keeps its secret: only a rotation changes that.
    bundle = update.bundle(node, facts.files.get(SECRET) if facts.record else None)
    files, keys = [_keystore(node)], []
    if bundle[_keystore(node)]:  # a preview without the CA's key has none for a new host
        host.session.put(bundle, "node")
        found = json.loads(host.step("plan", "node", *options))
        files, keys, restarts = found["files"], found["keys"], restarts or found["restarts"]
    restarts = restarts or facts.is_outdated
    starts = ["--starts-node"] if restarts or rotates or not facts.is_running else []
    build, _, damage = host.step("choose-build", program.build, *starts).partition(" ")
    return Work(
        host=host,
        node=node,
        options=options,
        bundle=bundle,
        build=build,
        damage=damage,
        files=[name for name in files if name != logins.FILE or update.has_passwords],
        keys=keys,
        restarts=restarts or build != facts.build,
    )


def shipments(works: Sequence[Work], program: Program) -> dict[Host, dict[str, bytes]]:
    """The wheels for each host that lacks its build. Raises HostError if this machine cannot supply one."""
    kinds: dict[object, list[Host]] = {}
    for host in (work.host for work in works if work.needs_build):
        kinds.setdefault(tuple(map(host.probed.get, ("suffix", "machine", "libc", "compiler"))), []).append(host)

    def supplied(hosts: Sequence[Host]) -> dict[Host, dict[str, bytes]]:
        try:
            return dict.fromkeys(hosts, program.shipment(hosts[0].probed))
        except SupplyError as error:
            raise HostError(f"{', '.join(host.name for host in hosts)}: {error}") from error

    return {host: wheels for each in on_each(kinds.values(), supplied, at_once=False) for host, wheels in each.items()}


def unpack(work: Work, program: Program, wheels: Mapping[str, bytes]) -> None:
    """Install the program beside the running one, try it, and have it check the settings. Raises HostError."""
    host = work.host
    host.session.put({"PROGRAM": f"{work.build} {program.version}\n".encode()})
    if wheels:
        host.say(f"copying, unpacking and trying raftkafka {work.build} ({sum(map(len, wheels.values())) >> 20} MiB)")
        host.session.put(wheels, "wheels")
    host.install_script(*work.options, "--until", "unpacked")
    host.session.output("rm", "-rf", "wheels")  # they are in memory
    host.program = f"/opt/raftkafka/versions/{work.build}/bin/rk"  # the installed one may be damaged


def _keystore(node: Node) -> str:
    return f"node-{node.node_id}.pem"
