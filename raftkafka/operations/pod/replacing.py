"""Frees a rollout that is stuck behind pods that do not run.

Kubernetes waits for a new pod to be ready, and that pod waits for a majority. If the other pods cannot run with
their old template, as with a mistyped image, nothing would ever replace them.
"""

from __future__ import annotations

import logging
import socket
import time
from collections.abc import Callable
from functools import partial
from typing import Final

from raftkafka.model.limited_log import LimitedLog
from raftkafka.operations.pod.kubernetes_api import KubernetesError
from raftkafka.operations.pod.release import CLIENT_PORT, Release
from raftkafka.operations.pod.stateful_set import PodState, Rollout, StatefulSet

_log = logging.getLogger("raftkafka.node")

_LOOK_S: Final = 10.0
_CONNECT_S: Final = 3.0
_LOG_AGAIN_S: Final = 3_600.0


def follow_rollouts(release: Release, node_id: int, pods: StatefulSet) -> None:
    """Replace each pod that is stuck at two looks in a row. Never returns."""
    before: dict[int, PodState] = {}
    failures = LimitedLog(_log, again_s=_LOG_AGAIN_S)
    while True:
        time.sleep(_LOOK_S)
        try:
            stuck = stuck_pods(node_id, pods.rollout(), partial(_listens, release)) if pods.is_rolling() else {}
            for ordinal, pod in stuck.items():
                if before.get(ordinal) == pod:
                    _log.warning("pod %s-%d does not run, so the rollout replaces it now", release.name, ordinal)
                    pods.replace(ordinal, pod)
            before = stuck
        except KubernetesError as error:
            failures.write(logging.WARNING, f"cannot follow rollouts: {error}", now=time.monotonic())
            before = {}


def stuck_pods(node_id: int, rollout: Rollout, listens: Callable[[int], bool]) -> dict[int, PodState]:
    """The outdated pods without a node, unless the new template seems to fail too."""
    dead = {
        ordinal: pod
        for ordinal, pod in rollout.pods.items()
        if ordinal != node_id and not pod.is_ready and pod.deleted_at is None and not listens(ordinal)
    }
    stuck = {ordinal: pod for ordinal, pod in dead.items() if pod.is_outdated}
    runs_new_template = node_id in rollout.pods and not rollout.pods[node_id].is_outdated
    return stuck if rollout.is_observed and (runs_new_template or stuck == dead) else {}


def _listens(release: Release, ordinal: int) -> bool:
    try:
        with socket.create_connection((release.host(ordinal), CLIENT_PORT), _CONNECT_S):
            return True
    except OSError:
        return False
