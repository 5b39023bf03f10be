"""Carries out a plan: starts nodes, takes hosts out, and restarts nodes one at a time.

Invariants: a host that serves gets its new files only when its turn has come, so a mistake reaches one node. The first
failure ends the run. Nodes that are down come first, because the cluster cannot spare another one until they are back.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager

from raftkafka.operations.deploy.cluster import Cluster
from raftkafka.operations.deploy.node_settings import RAFT_PORT
from raftkafka.operations.deploy.remote.hosts import Host, on_each
from raftkafka.operations.deploy.remote.live_cluster import LiveCluster
from raftkafka.operations.deploy.remote.plan import Work
from raftkafka.operations.deploy.remote.rotation import Rotation
from raftkafka.operations.deploy.remote.session import HostError
from raftkafka.operations.terminal.output import say


@contextmanager
def resumable() -> Iterator[None]:
    """Tell the operator what to do if the steps inside do not finish."""
    try:
        yield
    except HostError:
        say("the run has stopped half way, for the reason below; once that is mended, repeat the command")
        raise
    except BaseException:  # Ctrl-C too
        say("the run has stopped half way; repeat the command to continue it")
        raise


class Rollout:
    """`leaving` has the hosts of `cluster.leaving` that answer and still have their node. `run` raises HostError."""

    def __init__(
        self,
        cluster: Cluster,
        live: LiveCluster,
        works: Sequence[Work],
        *,
        leaving: Mapping[str, Host],
        rotation: Rotation | None,
    ) -> None:
        self._cluster, self._live, self._works = cluster, live, works
        self._leaving, self._rotation = leaving, rotation

    def run(self) -> None:
        staying = {node.node_id for node in self._cluster.nodes}
        for host in self._leaving.values():
            if host.node_id in staying:  # it is replaced, and two nodes must not have one id
                self._live.await_permission(host)
                self._retire(host)
        down = [work for work in self._works if not work.host.facts.is_serving]
        self._bring_up(down)
        self._remove([node.node_id for node in self._cluster.leaving if node.node_id not in staying])
        self._restart({work.host: work for work in self._works if work not in down})
        self._balance()

    def _bring_up(self, works: Sequence[Work]) -> None:
        """They start together, because they may need each other for a majority."""
        known = {each["node_id"] for each in (self._live.status() or {}).get("brokers", ())} if works else set()
        for work in works:
            if work.is_new and known and work.node.node_id not in known:
                work.host.step("lacks-share", work.node.node_id)
        rounds = [0] if self._rotation is None else [self._rotation.round_of(each) for each in self._live.hosts]
        on_each(works, lambda work: self._install(work, max(rounds)))
        for work in works:
            if work.host.facts.is_running and work.restarts:
                self._live.await_permission(work.host)  # it may still be a voter that the others need
            if work.restarts or not work.host.facts.is_running:
                self._live.start(work.host)
        on_each([work.host for work in works], self._live.await_ready)

    def _install(self, work: Work, rotation_round: int = 0) -> None:
        if work.restarts and work.host.facts.is_serving:
            work.host.step("remember", work.node.node_id)
        if work.installs:
            work.host.install_script(*work.options, "--until", "installed")
        if work.is_new and self._rotation is not None and rotation_round:
            self._rotation.give(work.host, rotation_round)

    def _remove(self, node_ids: Sequence[int]) -> None:
        if not node_ids:
            return
        voters = {each["node_id"] for each in (self._live.status() or {}).get("voters", ())}
        for node in self._cluster.nodes:
            if node.votes and node.node_id not in voters:
                self._live.command("cluster", "add-voter", node.node_id, node.address(RAFT_PORT))
        self._live.command("cluster", "remove", *node_ids, "--if-exists")
        for host in self._leaving.values():
            if host.node_id in node_ids:
                self._retire(host)

    def _retire(self, host: Host) -> None:
        host.step("retire", host.node_id)
        host.say(f"node {host.node_id} and its secrets are removed; its data and settings stay")

    def _restart(self, works: Mapping[Host, Work]) -> None:
        on_each([host for host, work in works.items() if work.is_awaited], self._live.await_ready)
        for host in self._live.in_restart_order([host for host, work in works.items() if work.installs]):
            self._install(works[host])
            if works[host].restarts:
                self._live.restart(host)
            else:
                host.say(f"node {host.node_id} takes its new files without a restart")

    def _balance(self) -> None:
        new = [host for host in self._live.hosts if host.facts.lacks_share]
        if new:
            say("giving the new nodes their share of the partitions; rk cluster status shows the progress")
            self._live.command("cluster", "balance", "--no-wait")
        for host in new:
            host.step("has-share", host.node_id)
