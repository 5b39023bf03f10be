"""How a list of hosts changes the description of a deployed cluster.

Invariants: a host keeps its node id in whatever order the hosts are listed; a node id is never used again after its
removal; at least three nodes are voters.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.escaping import shell_word
from raftkafka.operations.deploy.cluster import Cluster, Node, canonical, is_loopback

HOSTS_MIN: Final = 3


def with_hosts(
    cluster: Cluster,
    given: Sequence[str],
    *,
    added: Sequence[str] = (),
    replaced: str | None,
    removed: Sequence[str],
    installs: bool,
) -> Cluster:
    """The cluster with the `given` hosts, or else with those that it has, and the `added`. Raises ConfigurationError.

    If the caller `installs`, the hosts that go are kept in `leaving`. Otherwise the operator has taken them out already.
    """
    old = None if replaced is None else canonical(replaced)
    going = [*map(canonical, removed), *filter(None, [old])]
    hosts = [canonical(each) for each in given] or [each.host for each in cluster.nodes if each.host not in going]
    hosts += [host for host in dict.fromkeys(map(canonical, added)) if host not in hosts]
    known = _with_returning(cluster, hosts)
    _check_going(known, hosts, going)
    _check_hosts(hosts, going)

    staying = [node for node in known if node.host in hosts]
    gone = [node for node in known if node.host not in hosts]
    new = [host for host in hosts if host not in {node.host for node in known}]
    if old is not None and (new or old in {node.host for node in gone}):
        predecessor = next((node for node in gone if node.host == old), None)
        if predecessor is None or len(new) != 1:
            raise ConfigurationError("--replace needs a host of this cluster, and exactly one new host in the list")
        staying.append(replace(predecessor, host=new.pop()))
    _check_votes(staying, [node for node in gone if node.host != old], promotes=installs)

    voters = 0 if known else 5 if len(hosts) >= 5 else 3
    joining = [
        Node(node_id=cluster.last_node_id + number, host=host, votes=number <= voters)
        for number, host in enumerate(new, start=1)
    ]
    leaving = [node for node in (*cluster.leaving, *gone) if node.host not in hosts]
    changed = replace(
        cluster,
        nodes=tuple(sorted([*staying, *joining], key=lambda node: node.node_id)),
        leaving=tuple([node for node in leaving if installs or node.host not in going]),
        last_node_id=cluster.last_node_id + len(joining),
    )
    return with_voters(changed, {node.node_id for node in changed.nodes if node.votes}) if installs else changed


def with_voters(cluster: Cluster, voters: Collection[int]) -> Cluster:
    """The cluster with the voters that it has now. If fewer than three stay, the oldest other nodes are to vote too."""
    ranked = sorted(cluster.nodes, key=lambda node: (node.node_id not in voters, not node.votes, node.node_id))
    voting = {*voters, *(node.node_id for node in ranked[:HOSTS_MIN])}
    return replace(cluster, nodes=tuple([replace(node, votes=node.node_id in voting) for node in cluster.nodes]))


def _with_returning(cluster: Cluster, hosts: Sequence[str]) -> list[Node]:
    """A host that is listed again before it has left keeps its node."""
    taken = {node.node_id for node in cluster.nodes}
    return [*cluster.nodes, *(node for node in cluster.leaving if node.host in hosts and node.node_id not in taken)]


def _check_going(known: Sequence[Node], hosts: Sequence[str], going: Sequence[str]) -> None:
    for host in going:
        if host in hosts:
            raise ConfigurationError(f"{host} cannot leave the cluster and be in its list of hosts")
    if known and not going and not any(node.host in hosts for node in known):
        raise ConfigurationError(
            f"this directory's cluster has the hosts {', '.join(node.host for node in known)}. To add "
            f"{hosts[0]} to it, use --add {shell_word(hosts[0])}. For another cluster, name a new directory with --out"
        )
    # A mistyped host must not become a new node.
    for node in known:
        if node.host not in hosts and node.host not in going:
            raise ConfigurationError(
                f"{node.host} is node {node.node_id} of this cluster, but not in the list: "
                f"list it, or use --replace {shell_word(node.host)} or --remove {shell_word(node.host)}"
            )


def _check_votes(staying: Sequence[Node], removed: Sequence[Node], *, promotes: bool) -> None:
    voter = next((node for node in removed if node.votes), None)
    if voter is None or sum(node.votes or promotes for node in staying) >= HOSTS_MIN:
        return
    if len(staying) < HOSTS_MIN:
        raise ConfigurationError(f"{voter.host} is a voter: give its place to a new host with --replace")
    raise ConfigurationError(
        f"{voter.host} is a voter, and only two would remain: add --install, which gives its vote to another node"
    )


def _check_hosts(hosts: Sequence[str], going: Sequence[str]) -> None:
    for host in hosts:
        if hosts.count(host) > 1:
            raise ConfigurationError(f"{host} is listed twice: each node needs a machine of its own")
    if len(hosts) < HOSTS_MIN:
        need = f"a cluster needs at least {HOSTS_MIN} hosts to survive the loss of one"
        if going:
            raise ConfigurationError(
                f"{need}, and {len(hosts)} would remain: list them with a new host, and add --replace {shell_word(going[-1])}"
            )
        raise ConfigurationError(f"{need}, and the list has {len(hosts)}; for one machine, use rk up --secure")
    local = [host for host in hosts if is_loopback(host)]
    if 0 < len(local) < len(hosts):
        raise ConfigurationError(f"the other machines cannot reach {local[0]}: give that machine's name or address")
