"""One line about a running node, as `systemctl status` shows it."""

from __future__ import annotations

from raftkafka.node.lifecycle import Node
from raftkafka.node.rejoining import READY


def status_line(node: Node) -> str:
    """Describe what the node is waiting for, or the Raft leader and the state of the node's partitions."""
    ready, reason = node.ready()
    if not ready:
        return reason
    parts, own = node.parts, node.settings.node_id
    consensus = parts.consensus
    duty = "controller" if consensus.is_leader else f"the controller is node {consensus.leader_id}"
    line = f"{duty}, term {consensus.term}; {_partitions(node, own)}"
    missing = node.rejoined()[1]
    return line if missing == READY else f"{line}; {missing}"


def _partitions(node: Node, own: int) -> str:
    held = sum(1 for _, state in node.image.partitions() if own in state.replicas)
    opened = led = short = offline = 0
    for partition in node.parts.replicas:
        opened += 1
        offline += partition.offline is not None
        state = partition.state
        if partition.is_leader and state is not None:
            led += 1
            short += len(state.isr) < len(state.replicas) - len(state.adding)
    line = f"leads {led} of {held} partitions here"
    if opened < held:
        line += f", {held - opened} logs are being opened"
    if short:
        line += f", {short} lack replicas"
    if offline:
        line += f", {offline} are offline"
    return line
