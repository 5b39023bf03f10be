"""Changes the cluster secret in three rounds of restarts.

Invariant: no node is more than one round ahead of another, so all accept each other. The hosts alone have the state: their
two secrets, and the digest of the new one. So any operator's next run finishes a rotation.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Final

from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy.remote.hosts import Host
from raftkafka.operations.deploy.remote.live_cluster import LiveCluster
from raftkafka.operations.deploy.remote.session import HostError
from raftkafka.operations.deploy.sources import new_cluster_secret
from raftkafka.operations.terminal.output import say

SECRET: Final = "cluster.secret"  # noqa: S105 - the name of a file
_ALSO_ACCEPTED: Final = f"{SECRET}.also-accepted"
_DIGEST: Final = f"{SECRET}.rotation"
_ROUNDS: Final = {1: "accept the new secret", 2: "use the new secret", 3: "drop the old secret"}


@frozen
class Rotation:
    old: bytes
    new: bytes

    def round_of(self, host: Host) -> int:
        """The last round whose files the host has."""
        used, also = host.facts.files.get(SECRET), host.facts.files.get(_ALSO_ACCEPTED)
        if used == self.new:
            return 3 if also is None else 2
        return 1 if also == self.new else 0

    def give(self, host: Host, number: int) -> None:
        """Write the files of a round."""
        files = {
            1: {SECRET: self.old, _ALSO_ACCEPTED: self.new},
            2: {SECRET: self.new, _ALSO_ACCEPTED: self.old},
            3: {SECRET: self.new},
        }[number]
        host.session.put({**files, "new": self.new}, f"round-{number}")
        host.step("set-secrets", host.node_id, f"round-{number}")

    def finish(self, live: LiveCluster) -> None:
        """Every node must run with the files that it has."""
        for number, purpose in _ROUNDS.items():
            behind = [host for host in live.hosts if self.round_of(host) < number]
            if behind:
                say(f"round {number} of {len(_ROUNDS)}: {purpose}")
            for host in live.in_restart_order(behind):
                self.give(host, number)
                live.restart(host)
        for host in live.hosts:
            host.step("end-rotation", host.node_id)
            host.look()


def unfinished(hosts: Sequence[Host]) -> Rotation | None:
    known = [host.facts.files[name] for host in hosts for name in (SECRET, _ALSO_ACCEPTED) if name in host.facts.files]
    digests = {host.facts.files.get(_DIGEST) for host in hosts}
    for new in known:
        if hashlib.sha256(new).hexdigest().encode() in digests:
            return Rotation(old=next((each for each in known if each != new), new), new=new)
    return None


def begun(hosts: Sequence[Host]) -> Rotation:
    """A new rotation. Raises HostError."""
    old = shared_secret(hosts)
    if old is None:
        raise HostError("--rotate-secret needs installed nodes that all have the same secret, and no second one")
    for host in hosts:
        if host.facts.further_nodes:
            raise HostError(
                f"{host.name} also has node {host.facts.further_nodes[0]}, which rk deploy does not restart: "
                "follow the runbook change-the-secret"
            )
    return Rotation(old=old, new=new_cluster_secret())


def shared_secret(hosts: Sequence[Host]) -> bytes | None:
    """The secret of these hosts, unless it is being changed."""
    secrets = {host.facts.files.get(SECRET) for host in hosts}
    is_changing = any(_ALSO_ACCEPTED in host.facts.files for host in hosts)
    return secrets.pop() if len(secrets) == 1 and not is_changing else None
