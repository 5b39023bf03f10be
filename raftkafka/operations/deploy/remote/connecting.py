"""Reaches the hosts of a description at the start of a run.

Invariant: the run goes on only with all hosts that stay. A host that leaves may be broken in any way.
"""

from __future__ import annotations

from contextlib import ExitStack

from raftkafka.operations.deploy.cluster import Cluster, Node
from raftkafka.operations.deploy.remote.hosts import Host, connect, on_each
from raftkafka.operations.deploy.remote.session import HostError, Ssh, UnreachableError
from raftkafka.operations.deploy.wishes import Draft
from raftkafka.operations.terminal.output import say


def connect_all(ssh: Ssh, draft: Draft, ends: ExitStack) -> tuple[list[Host], dict[str, Host]]:
    """The hosts that stay, and by name those that leave and still have their node. Raises HostError."""
    names = [node.host for node in draft.cluster.nodes]
    earlier = [] if draft.stored is None else [node.host for node in draft.stored.nodes]

    def staying(node: Node) -> Host:
        try:
            return connect(ssh, node.host, node.node_id, names, ends)
        except UnreachableError as error:
            raise HostError(_with_remedy(str(error), node.host, is_known=node.host in earlier)) from error

    say(f"checking {len(names)} hosts")
    try:
        hosts = on_each(draft.cluster.nodes, staying, at_once=False)
    except HostError:
        say("nothing was changed")
        raise
    return hosts, _leaving(ssh, draft.cluster, ends)


def _with_remedy(failure: str, host: str, *, is_known: bool) -> str:
    """`failure` ends with the last line of `ssh`."""
    failure = failure.removesuffix(".")
    if "Host key verification failed" in failure:
        forget = f"If the machine was replaced, forget its old key with ssh-keygen -R {host}. " if is_known else ""
        return f"{failure}. {forget}Accept its key with ssh {host}"
    if "Permission denied" in failure:
        return (
            f"{failure}. Your SSH configuration chooses the user and the key, or an option such as --ssh 'ssh -l NAME'"
        )
    return f"{failure}. If that machine is permanently gone, use --replace or --remove" if is_known else failure


def _leaving(ssh: Ssh, cluster: Cluster, ends: ExitStack) -> dict[str, Host]:
    leaving = {}
    for node in cluster.leaving:
        try:
            host = connect(ssh, node.host, node.node_id, (), ends)
        except HostError as error:
            say(f"{error}; it leaves anyway, but keeps its secrets: keep it off, and wipe it or use --rotate-secret")
            continue
        if (host.facts.record.get("deployment"), host.facts.record.get("host")) == (cluster.deployment, node.host):
            leaving[node.host] = host
    return leaving
