"""`rk deploy --restart` without `--install`: restarts the nodes one at a time, and gives them nothing new."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from raftkafka.operations.deploy import packaged
from raftkafka.operations.deploy.cluster import Cluster
from raftkafka.operations.deploy.node_settings import ETC
from raftkafka.operations.deploy.remote import guards, plan
from raftkafka.operations.deploy.remote.connecting import connect_all
from raftkafka.operations.deploy.remote.hosts import Host, on_each
from raftkafka.operations.deploy.remote.live_cluster import LiveCluster
from raftkafka.operations.deploy.remote.rollout import resumable
from raftkafka.operations.deploy.remote.session import HostError, Ssh
from raftkafka.operations.deploy.wishes import Draft, described_in


def restart(directory: Path, ssh: Sequence[str], *, wait_s: int, is_dry: bool) -> Cluster:
    """It needs only `cluster.json`. Raises ConfigurationError, HostError, OSError."""
    cluster = described_in(directory)
    draft = Draft(cluster=cluster, stored=cluster, notes=())
    with ExitStack() as ends:
        hosts, _ = connect_all(Ssh(ssh, packaged.kit()), draft, ends)
        guards.check_directory(directory, draft, hosts)
        on_each(hosts, _prove)
        live = LiveCluster(hosts, wait_s)
        if any(host.facts.running_build not in ("", host.facts.build) for host in hosts):
            guards.check_level(hosts, live.status())
        plan.show_steps([(each.name, each.node_id, "restart" if each.facts.is_running else "start") for each in hosts])
        if not is_dry:
            with resumable():
                live.restart_all()
    return cluster


def _prove(host: Host) -> None:
    if not host.facts.record:
        raise HostError(f"{host.name} has no node yet: add --install")
    try:
        host.step("prove-build", host.facts.build)
    except HostError as error:
        raise HostError(f"{error}. No node was stopped; add --install, which installs the build again") from error
    host.session.output(host.program, "broker", "--check", "--", f"{ETC}/server-{host.node_id}.properties")
