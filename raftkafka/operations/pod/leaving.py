"""What precedes the stop of a pod: its turn in a rollout, or the removal of its node after a scale-down.

After `kubectl scale`, a pod whose node cannot be removed stops at once, with the event `FailedPreStopHook`.
"""

from __future__ import annotations

import os
import socket
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, redirect_stderr, suppress
from dataclasses import replace
from typing import Final

from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.risks import Assessment
from raftkafka.operations.pod.kubernetes_api import KubernetesError
from raftkafka.operations.pod.release import Release
from raftkafka.operations.pod.restarting import ask_for_risks, explained, hold, is_rolled
from raftkafka.operations.pod.stateful_set import Rollout, StatefulSet
from raftkafka.operations.terminal.output import say

POLL_S: Final = 2.0
BRIEF_HOLD_S: Final = 30.0
"""Longer than an election or a change of the voters."""
_ATTEMPTS: Final = 3
_CONTROLLER_WAIT_MS: Final = 60_000

Rk = Callable[[list[str]], int]
"""Runs a command line of `rk` in this process, and returns its exit code."""


def prepare_stop(release: Release, environment: Mapping[str, str], rk: Rk) -> int:
    """Return the exit code of the preStop hook. Only the StatefulSet can tell a scale-down from a restart."""
    node_id = release.node_id(environment)
    if "KUBERNETES_SERVICE_HOST" not in environment:
        say("there is no Kubernetes API to ask, so this stop counts as a restart")
        return 0
    pods = StatefulSet(release, environment)
    with _in_container_log(release):
        rollout = _look(pods) or Rollout(replicas=max(release.replicas, node_id + 1), pods={})
        # Without its settings, the node has not started.
        if release.settings_file.exists() and is_rolled(node_id, rollout):
            rollout = _wait_for_turn(release, node_id, pods, rollout)
    # Scaling to zero stops the cluster, with all its nodes.
    if rollout.replicas == 0 or node_id < rollout.replicas:
        return 0
    release.leaving_mark.touch()
    return shrink_to(release, rollout.replicas, rk, asking=node_id)


def _look(pods: StatefulSet) -> Rollout | None:
    for _ in range(_ATTEMPTS):
        try:
            return pods.rollout()
        except KubernetesError as error:
            say(f"cannot tell a restart from a scale-down: {error}")
            time.sleep(POLL_S)
    return None


def _wait_for_turn(release: Release, node_id: int, pods: StatefulSet, rollout: Rollout) -> Rollout:
    """Wait until the node may stop or the StatefulSet no longer wants the pod. Return the last state that was read."""
    said, brief_since = "", None
    while node_id < rollout.replicas and not release.stop_mark.exists():
        answer = ask_for_risks(str(release.settings_file))
        if (held := hold(node_id, rollout, answer, voters=release.voters)) is None:
            if isinstance(answer, Assessment) and (risks := answer.if_stops(node_id)):
                say(f"the rollout goes on, because waiting does not help. {explained(risks)}")
            break
        brief_since = (brief_since or time.monotonic()) if held.is_brief else None
        if brief_since is not None and time.monotonic() - brief_since >= BRIEF_HOLD_S:
            say(f"the rollout goes on, because waiting has not helped. {held.reason}")
            break
        if held.reason != said:
            say(f"the rollout waits. {held.reason} To stop this node anyway, create {release.stop_mark}.")
            said = held.reason
        try:
            if (broken := held.replace_first) is not None:
                say(f"node {broken} is not ready, so the rollout replaces its pod first")
                pods.replace(broken, rollout.pods[broken])
        except KubernetesError as error:
            say(str(error))
        time.sleep(POLL_S)
        # Without the API, a pod that was not ready would seem so for ever. One that was stopping still goes first.
        stopping = {ordinal: pod for ordinal, pod in rollout.pods.items() if pod.deleted_at is not None}
        rollout = _look(pods) or replace(rollout, pods=stopping)
        if not rollout.replicas:
            say("the wait ends: the StatefulSet is scaled to zero, is deleted, or may no longer be read")
    return rollout


@contextmanager
def _in_container_log(release: Release) -> Iterator[None]:
    """Kubernetes discards the output of a hook that succeeds, so write where `kubectl logs` reads."""
    with ExitStack() as stack:
        with suppress(OSError):
            log = open(release.log_link, "a", buffering=1, encoding="utf-8", opener=_open_existing)  # noqa: SIM115
            stack.enter_context(redirect_stderr(stack.enter_context(log)))
        yield


def _open_existing(path: str, flags: int) -> int:
    return os.open(path, flags & ~os.O_CREAT)


def shrink_to(release: Release, replicas: int, rk: Rk, *, asking: int = 0, installed: int = 0) -> int:
    """Remove all nodes with ids from `replicas` upward, and return the exit code. Raises RaftKafkaError.

    The pod `asking` is tried besides the remaining voters, which the same change of the manifests may be restarting.
    `installed` is the present number of pods, if it is known.
    """
    from raftkafka.operations.pod.peers import login_file

    try:
        contact, registered = members(release, {*range(min(replicas, release.voters)), asking})
    except (RaftKafkaError, OSError) as error:
        if installed > replicas or _has_address(release.host(replicas)):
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
    return rk(["cluster", "remove", *options, *surplus])


def members(release: Release, node_ids: set[int]) -> tuple[int, set[int]]:
    """The first of these pods that answers, and the brokers that any of them knows: one alone may lag behind."""
    from raftkafka.model.api.cluster import DescribeCluster
    from raftkafka.operations.pod.peers import Peers
    from raftkafka.operations.terminal.session import run

    release.renew_keystore()
    peers = Peers(release, 0)
    answers = run(peers.ask(node_ids, DescribeCluster()))
    joined = {node_id: answer for node_id, answer in answers.items() if answer.brokers}
    if not joined:
        raise RaftKafkaError(peers.reasons.get(0, "its pods have not formed a cluster"))
    return min(joined), {broker.node_id for answer in joined.values() for broker in answer.brokers}


def _has_address(host: str) -> bool:
    try:
        return bool(socket.getaddrinfo(host, None))
    except socket.gaierror:
        return False
