"""Starts a second cluster from copies of the disks, with the code of `rk rebuild begin` and `rk rebuild join`."""

from __future__ import annotations

from contextlib import AbstractContextManager
from copy import deepcopy
from dataclasses import replace
from random import Random
from unittest.mock import patch

from raftkafka.operations.offline import restoring
from tests.simulation.health import FORM_S
from tests.simulation.run import until_none
from tests.simulation.world import World
from tests.support.simulated.disk import ProcessDisk
from tests.support.simulated.loop import Incarnation


class _OfflineDisk(ProcessDisk):
    def close(self) -> None:
        """A simulated disk has no threads."""


async def prepare(original: World, copy: World, random: Random) -> None:
    """The nodes of `original` have stopped in order. The copy with the newest Raft entry becomes the only voter."""
    for node_id, node in copy.nodes.items():
        source = original.nodes[node_id].disk
        node.disk.root, node.disk.used_bytes = deepcopy(source.root), source.used_bytes

    def disk_of(node_id: int) -> AbstractContextManager[object]:
        node = copy.nodes[node_id]
        return patch.object(restoring, "OsDisk", lambda **_: _OfflineDisk(node.disk, Incarnation(node.host)))

    def progress_of(node_id: int) -> tuple[int, int]:
        with disk_of(node_id):
            found = restoring.look(copy.nodes[node_id].settings)
        return found.term, found.index

    first, cluster_id = max(copy.nodes, key=progress_of), random.randbytes(16).hex()
    for node_id, node in copy.nodes.items():
        voters = tuple([each for each in node.settings.voters if each.node_id == first])
        node.settings = replace(node.settings, voters=voters)
        with disk_of(node_id):
            if node_id == first:
                await restoring.begin(node.settings, cluster_id=cluster_id, directory_id=random.randbytes(16))
            else:
                restoring.join(node.settings, cluster_id=cluster_id)


async def start(copy: World) -> None:
    """A node at a new address is refused while the session of its original lasts, so the others wait for that."""
    first = copy.nodes[1].settings.voters[0].node_id
    copy.boot(first)

    def unready() -> list[int]:
        brokers = copy.newest_image.brokers.values()
        alive = [each.node_id for each in brokers if each.node_id != first and not each.fenced]
        return alive if copy.nodes[first].is_ready else [first]

    await until_none(copy, unready, "the first node from a copy does not start", timeout_s=FORM_S)
    for node_id in sorted(copy.nodes.keys() - {first}):
        copy.boot(node_id)
    await until_none(copy, lambda: not copy.ready(), "the nodes from copies do not join", timeout_s=FORM_S)
