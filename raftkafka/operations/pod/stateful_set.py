"""The release's StatefulSet and its pods, as the Kubernetes API shows them."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final

from raftkafka.model.frozen import frozen
from raftkafka.operations.pod.kubernetes_api import KubernetesError, call, read_object
from raftkafka.operations.pod.release import Release

_GONE: Final = frozenset({401, 403, 404})
"""The statuses after an uninstallation has deleted the service account, its role or the object."""


@frozen
class PodState:
    uid: str
    is_ready: bool
    is_outdated: bool
    """A rollout has yet to replace the pod."""
    deleted_at: float | None = None
    """When the pod was told to stop, in whole seconds of the API server's clock."""


@frozen
class Rollout:
    replicas: int
    """Zero also stands for a StatefulSet that is deleted."""
    pods: Mapping[int, PodState]
    """By ordinal. A pod that does not exist or may not be read is missing."""
    changed_at: float = 0.0
    """When the StatefulSet was last changed, other than by scaling."""
    is_observed: bool = True
    """Whether Kubernetes has acted on that change. Until then, `is_outdated` refers to the previous one."""


class StatefulSet:
    """All methods raise KubernetesError."""

    def __init__(self, release: Release, environment: Mapping[str, str]) -> None:
        self._environment, self._path = environment, release.stateful_set_path
        self._pods = f"/api/v1/namespaces/{release.namespace}/pods/{release.name}"

    def is_rolling(self) -> bool:
        status = (self._read(self._path) or {}).get("status", {})
        return bool(status.get("updatedReplicas", 0) < status.get("replicas", 0))

    def rollout(self) -> Rollout:
        found = self._read(self._path)
        if found is None or found["metadata"].get("deletionTimestamp"):
            return Rollout(replicas=0, pods={})
        metadata, replicas, status = found["metadata"], found["spec"]["replicas"], found["status"]
        # An operator can hold pods back with a partition, or with the strategy OnDelete.
        strategy = found["spec"]["updateStrategy"]
        first = replicas if strategy["type"] == "OnDelete" else strategy.get("rollingUpdate", {}).get("partition", 0)
        changes = [
            each["time"] for each in metadata.get("managedFields", []) if "time" in each and "subresource" not in each
        ]
        return Rollout(
            replicas=replicas,
            pods={
                ordinal: _state(pod, status.get("updateRevision") if first <= ordinal < replicas else None)
                for ordinal in range(max(replicas, status["replicas"]))
                if (pod := self._read(f"{self._pods}-{ordinal}"))
            },
            changed_at=max(map(_seconds, changes), default=0.0),
            is_observed=status.get("observedGeneration") == metadata["generation"],
        )

    def replace(self, ordinal: int, pod: PodState) -> None:
        """Delete this pod, and never its successor. Kubernetes creates that from the newest template."""
        try:
            call("DELETE", f"{self._pods}-{ordinal}", self._environment, {"preconditions": {"uid": pod.uid}})
        except KubernetesError as error:
            # Another pod was faster.
            if error.status not in (404, 409):
                raise

    def _read(self, path: str) -> Any:
        try:
            return read_object(path, self._environment)
        except KubernetesError as error:
            if error.status in _GONE:
                return None
            raise


def _state(pod: Any, wanted_revision: str | None) -> PodState:
    metadata, conditions = pod["metadata"], pod["status"].get("conditions", [])
    deadline = metadata.get("deletionTimestamp")
    return PodState(
        uid=metadata["uid"],
        is_ready=not deadline and any(each["type"] == "Ready" and each["status"] == "True" for each in conditions),
        is_outdated=wanted_revision not in (None, metadata["labels"].get("controller-revision-hash")),
        deleted_at=_seconds(deadline) - metadata.get("deletionGracePeriodSeconds", 0) if deadline else None,
    )


def _seconds(text: str) -> float:
    return datetime.fromisoformat(text).timestamp()
