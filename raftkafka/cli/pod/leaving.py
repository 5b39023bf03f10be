"""Removes nodes from the cluster before Kubernetes takes their pods away. Layer 5."""

from __future__ import annotations

import socket
import time
from collections.abc import Mapping
from typing import Final

from raftkafka.cli.output import say
from raftkafka.cli.pod.kubernetes_api import KubernetesError, read_object
from raftkafka.cli.pod.release import Release
from raftkafka.model.errors import RaftKafkaError

_GONE: Final = frozenset({401, 403, 404})
"""The statuses after an uninstallation has deleted the service account, its role or the StatefulSet."""
_ATTEMPTS: Final = 3
_RETRY_S: Final = 1.0
_CONTROLLER_WAIT_MS: Final = 60_000


def leave_if_scaled_down(release: Release, environment: Mapping[str, str]) -> int:
    """Return the exit code of the preStop hook. Only the StatefulSet can tell a scale-down from a restart."""
    node_id = release.node_id(environment)
    if "KUBERNETES_SERVICE_HOST" not in environment:
        say("there is no Kubernetes API to ask, so this stop counts as a restart")
        return 0
    replicas = _wanted_replicas(release, environment)
    # Scaling to zero stops the cluster, with all its nodes.
    if replicas == 0 or node_id < replicas:
        return 0
    release.leaving_mark.touch()
    return shrink_to(release, replicas, asking=node_id)


def _wanted_replicas(release: Release, environment: Mapping[str, str], attempts: int = _ATTEMPTS) -> int:
    try:
        found = read_object(f"/apis/apps/v1/namespaces/{release.namespace}/statefulsets/{release.name}", environment)
    except KubernetesError as error:
        if error.status in _GONE:
            return 0
        if attempts == 1:
            raise
        time.sleep(_RETRY_S)
        return _wanted_replicas(release, environment, attempts - 1)
    return 0 if found["metadata"].get("deletionTimestamp") else int(found["spec"]["replicas"])


def shrink_to(release: Release, replicas: int, *, asking: int = 0) -> int:
    """Remove all nodes with ids from `replicas` upward, and return the exit code. Raises RaftKafkaError.

    The pod `asking` is tried besides the remaining voters, which the same change of the manifests may be restarting.
    """
    from raftkafka.cli.main import main
    from raftkafka.cli.pod.peers import login_file

    try:
        contact, registered = _members(release, {*range(min(replicas, release.voters)), asking})
    except (RaftKafkaError, OSError) as error:
        if _has_address(release.host(replicas)):
            raise RaftKafkaError(f"cannot shrink to {replicas} while the cluster is unreachable: {error}") from error
        # This upgrade may be the one that repairs the cluster.
        say(f"the cluster is unreachable, but there is no pod {release.name}-{replicas} to remove: {error}")
        return 0
    surplus = [str(each) for each in sorted(registered) if each >= replicas]
    if not surplus:
        say(f"the cluster has no node with an id from {replicas} upward")
        return 0
    options = [
        "--if-exists",
        f"--timeout-ms={_CONTROLLER_WAIT_MS}",
        "--server-properties",
        login_file(release, contact),
    ]
    return main(["cluster", "remove", *options, *surplus])


def _members(release: Release, node_ids: set[int]) -> tuple[int, set[int]]:
    """The first of these pods that answers, and the brokers that any of them knows: one alone may lag behind."""
    from raftkafka.cli.pod.peers import Peers
    from raftkafka.cli.session import run
    from raftkafka.model.api.cluster import DescribeCluster, DescribeClusterResponse

    release.renew_keystore()
    peers = Peers(release, 0)
    answers = run(peers.ask(node_ids, DescribeCluster(), DescribeClusterResponse))
    joined = {node_id: answer for node_id, answer in answers.items() if answer.brokers}
    if not joined:
        raise RaftKafkaError(peers.reasons.get(0, "its pods have not formed a cluster"))
    return min(joined), {broker.node_id for answer in joined.values() for broker in answer.brokers}


def _has_address(host: str) -> bool:
    try:
        return bool(socket.getaddrinfo(host, None))
    except socket.gaierror:
        return False
