"""What `rk deploy --install` refuses after it has looked at all hosts, and before it changes any.

Invariants: a cluster is founded once; a directory changes only its own cluster, and never undoes what a newer copy did;
no two machines run with one node id; a cluster that needs a migration is never rolled.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.features import LOWEST_SERVED, NO_ROLLING_UPGRADE
from raftkafka.operations.deploy.cluster import FILE, Cluster
from raftkafka.operations.deploy.remote.hosts import Host
from raftkafka.operations.deploy.wishes import Draft
from raftkafka.operations.terminal.output import joined

Brokers = Sequence[Mapping[str, Any]]
"""Those of `rk cluster status --json`. Empty if no node serves."""
_BEFORE_0_6_0: Final = re.compile(r"0\.[1-5]\.")
"""The name of a build begins with its version."""


def check_directory(directory: Path, draft: Draft, hosts: Sequence[Host]) -> None:
    """Raises ConfigurationError."""
    for host in hosts:
        record = host.facts.record
        if record and draft.stored is None:
            raise ConfigurationError(
                f"{host.name} has node {record['node_id']} of a deployed cluster, and {directory} describes none: "
                "name that cluster's directory with --out, or rebuild it with --recover"
            )
        if record and record["deployment"] != draft.cluster.deployment:
            raise ConfigurationError(f"{host.name} has a node of another cluster than that of {directory}")
        if record.get("revision", 0) > draft.cluster.revision:
            raise ConfigurationError(
                f"{host.name} was changed from a newer {FILE} than that in {directory}, and this run would undo that: "
                "get the newer one, as with git pull, or read it from the hosts with --recover"
            )


def check_level(hosts: Sequence[Host], status: Mapping[str, Any] | None) -> None:
    """Raises ConfigurationError. Nodes that are all stopped start together, and migrate if they must."""
    # Such nodes may give no status: an `rk` of this release refuses them.
    runs_old_release = any(_BEFORE_0_6_0.match(host.facts.running_build) for host in hosts)
    if runs_old_release or (status is not None and status["feature_level"] < LOWEST_SERVED):
        raise ConfigurationError(f"nothing was changed: {NO_ROLLING_UPGRADE}")


def is_founded(cluster: Cluster, hosts: Sequence[Host]) -> bool:
    """An installed node that may no longer found a cluster has been in one."""
    return cluster.founded or any(
        each.facts.has_data or (each.facts.record and not each.facts.may_found) for each in hosts
    )


def check_founding(cluster: Cluster, hosts: Sequence[Host], *, founds_again: bool) -> None:
    """Raises ConfigurationError. `cluster.founded` must be current."""
    with_data = [host for host in hosts if host.facts.has_data]
    if founds_again and with_data:
        raise ConfigurationError(
            f"--found-again is for a cluster that has lost all its data, but {with_data[0].name} has some: "
            "leave the option out if a run has founded it since, or see the runbook restore-from-copies"
        )
    voters = {node.node_id for node in cluster.nodes if node.votes}
    # A node that is still to found the cluster with the others has lost nothing.
    empty = [
        each.name for each in hosts if each.node_id in voters and not (each.facts.has_data or each.facts.may_found)
    ]
    if founds_again or not cluster.founded or 2 * len(empty) < len(voters):
        return
    remedy = "see the runbook restore-from-copies" if with_data else "add --found-again, and then restore the backup"
    raise ConfigurationError(
        f"{joined(empty, ', ')} lack the cluster's data, so its voters have no majority. "
        f"Mount the disks if they are only missing. If the data is lost, {remedy}"
    )


def check_successors(hosts: Sequence[Host], leaving: Iterable[Host], brokers: Brokers) -> None:
    """Raises ConfigurationError. The run stops the nodes of `leaving` before it starts any."""
    stopped = {host.node_id for host in leaving}
    active = {each["node_id"]: each["host"] for each in brokers if not each["fenced"]}
    for host in hosts:
        # A machine that was replaced earlier has old data of the node, but no record.
        has_node = host.facts.is_running or (host.facts.record and host.facts.has_data)
        if host.node_id in active.keys() - stopped and not has_node:
            raise ConfigurationError(
                f"{host.name} is to become node {host.node_id}, but that node still runs at {active[host.node_id]}: "
                "turn the old machine off, and wait until rk cluster status shows its node as fenced"
            )


def check_rotation(cluster: Cluster, hosts: Sequence[Host], brokers: Brokers) -> None:
    """Raises ConfigurationError."""
    for stranger in _strangers(cluster, hosts, brokers):
        raise ConfigurationError(f"{stranger}, so a new secret would lock it out: follow the runbook change-the-secret")


def _strangers(cluster: Cluster, hosts: Sequence[Host], brokers: Brokers) -> Iterator[str]:
    """The nodes that were installed by hand on other machines, or were deleted from the description."""
    known = {node.node_id for node in (*cluster.nodes, *cluster.leaving)}
    known.update(*(host.facts.further_nodes for host in hosts))
    for each in brokers:
        if each["node_id"] not in known:
            yield f"the cluster has node {each['node_id']} on {each['host']}, which {FILE} lacks"


def advice(cluster: Cluster, hosts: Sequence[Host], brokers: Brokers) -> Iterator[str]:
    for stranger in _strangers(cluster, hosts, brokers):
        yield f"{stranger}: rk deploy neither changes nor removes it"
    for host in hosts:
        if host.facts.further_nodes:
            nodes = joined(host.facts.further_nodes, ", ")
            yield f"{host.name} also has node {nodes}: rk deploy does not restart it, and may-stop knows nodes, not machines"
        if host.facts.own_keys:
            keys = joined(host.facts.own_keys, ", ")
            yield f"{host.name} has settings that {FILE} lacks ({keys}): give them with --set-on, so that a new machine gets them"
    user_ids = {host.facts.user_id for host in hosts} - {None}
    if len(user_ids) > 1 and cluster.settings.get("object.store.url", "").startswith("file:"):
        yield "the user raftkafka has different ids on the hosts, so they may be unable to share the object store's directory"
