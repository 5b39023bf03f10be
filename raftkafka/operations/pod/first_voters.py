"""Chooses `controller.quorum.voters` for a pod with an empty volume.

Empty nodes that list themselves as a majority form a new cluster. That is right at the installation, and wrong
when one pod grows to three. A pod therefore takes the voters of the pods that already run. Invariants: in a release with
several replicas, no pod lists only itself; and a cluster forms without pod 0 only if pod 0 cannot have one of its own.

So that happens only at the installation: the StatefulSet must be unchanged, and the claim of pod 0 not older than it.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Mapping
from typing import Final

from raftkafka.model.api.cluster import DescribeQuorum, DescribeQuorumResponse
from raftkafka.operations.pod.kubernetes_api import KubernetesError, read_object
from raftkafka.operations.pod.peers import Peers
from raftkafka.operations.pod.release import Release
from raftkafka.operations.terminal.output import say

FIRST_POD_WAIT_S: Final = 20.0
"""Then the other pods of a new release form the cluster without pod 0."""
_RETRY_S: Final = 0.5


async def first_voters(release: Release, node_id: int, peers: Peers, environment: Mapping[str, str]) -> list[int]:
    founders = release.founders
    others = [each for each in founders if each != node_id]
    now = asyncio.get_running_loop().time
    deadline, said = now() + FIRST_POD_WAIT_S, ""
    while True:
        answers = await peers.ask(others, DescribeQuorum())
        if known := _newest(answers.values(), node_id):
            return known
        if node_id == 0 or node_id not in founders:
            return founders
        if now() > deadline:
            if await asyncio.to_thread(_is_new, release, environment):
                return founders
            say(f"pod {release.name}-0 may have a cluster already, so no other is formed without it")
            deadline = now() + FIRST_POD_WAIT_S
        if (reason := peers.reasons.get(0, "it knows no voters")) != said:
            say(f"waiting for pod {release.name}-0: {reason}")
            said = reason
        await asyncio.sleep(_RETRY_S)


def _is_new(release: Release, environment: Mapping[str, str]) -> bool:
    """Whether Kubernetes shows that pod 0 has never run with fewer voters: the StatefulSet has not changed since its
    creation, and the volume of pod 0 is not that of an earlier installation.
    """
    name, namespace = release.name, f"namespaces/{release.namespace}"
    try:
        pods = read_object(f"/apis/apps/v1/{namespace}/statefulsets/{name}", environment)["metadata"]
        claim = read_object(f"/api/v1/{namespace}/persistentvolumeclaims/data-{name}-0", environment)["metadata"]
    except KubernetesError as error:
        say(f"cannot tell whether this cluster is new: {error}")
        return False
    # Both times are in UTC and have the same format.
    return bool(pods["generation"] == 1 and claim["creationTimestamp"] >= pods["creationTimestamp"])


def _newest(answers: Iterable[DescribeQuorumResponse], node_id: int) -> list[int]:
    views = [(each.commit_index, sorted([int(voter.node_id) for voter in each.voters])) for each in answers]
    return max([view for view in views if view[1] not in ([], [node_id])], default=(0, []))[1]
