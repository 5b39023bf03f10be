"""Helm's hook before an upgrade or a rollback.

Invariants: a cluster that needs a migration is never rolled; no node is removed for a StatefulSet that Kubernetes
has refused in a dry run.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from typing import Any, Final

from raftkafka.model.api.cluster import DescribeCluster
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.features import LOWEST_SERVED, NO_ROLLING_UPGRADE
from raftkafka.operations.pod.kubernetes_api import KubernetesError, call, read_object
from raftkafka.operations.pod.leaving import Rk, shrink_to
from raftkafka.operations.pod.peers import Peers
from raftkafka.operations.pod.release import Release
from raftkafka.operations.terminal.output import say
from raftkafka.operations.terminal.session import run

_ATTEMPTS: Final = 5
_CONFLICT: Final = 409
_REFUSED: Final = frozenset({400, _CONFLICT, 422})


def prepare_upgrade(release: Release, replicas: int, environment: Mapping[str, str], rk: Rk) -> int:
    """`release` is the installed one. Return the exit code. Raises RaftKafkaError."""
    if _serves_below_lowest_level(release):
        raise RaftKafkaError(f"nothing was changed: {NO_ROLLING_UPGRADE}. To stop them, scale the StatefulSet to zero")
    installed = 0
    try:
        found = _free_replicas(release, environment)
        # A cluster that is scaled to zero keeps all its nodes.
        installed = found["spec"]["replicas"] or release.replicas
        if replicas < installed and "STATEFUL_SET" in environment:
            _rehearse(release, found, environment)
    except KubernetesError as error:
        if error.status in _REFUSED:
            raise RaftKafkaError(
                f"no node was removed, because the upgrade would fail: {error}; first upgrade without lowering replicas"
            ) from error
        say(f"the StatefulSet is not checked: {error}")
    return shrink_to(release, replicas, rk, installed=installed)


def _serves_below_lowest_level(release: Release) -> bool:
    """A cluster that does not answer may be stopped for its migration, or may need this upgrade as its repair."""
    try:
        release.renew_keystore()
        peers = Peers(release, 0)
    except RaftKafkaError, OSError:
        return False  # `shrink_to` reports it
    answers = run(peers.ask(release.founders, DescribeCluster())).values()
    serving = [each for each in answers if each.brokers and not each.awaits_migration]
    return peers.has_met_old_release or any(each.feature_level < LOWEST_SERVED for each in serving)


def _free_replicas(release: Release, environment: Mapping[str, str], attempts: int = _ATTEMPTS) -> Any:
    """End the claim on `replicas` that `kubectl scale` or `edit` has left, and return the StatefulSet.

    Helm 4 refuses to change a field that another manager owns, even if both have set the same value so far.
    """
    found = read_object(release.stateful_set_path, environment)
    metadata = found["metadata"]
    updates = [each for each in metadata.get("managedFields", []) if each["operation"] == "Update"]
    claims = [spec for each in updates if "f:replicas" in (spec := each["fieldsV1"].get("f:spec", {}))]
    if not claims or not _is_applied_by_helm(found):
        return found
    for spec in claims:
        del spec["f:replicas"]
    kept = [each for each in metadata["managedFields"] if each["fieldsV1"] != {"f:spec": {}}]
    patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "managedFields": kept}}
    try:
        return call("PATCH", release.stateful_set_path, environment, patch, "merge-patch+json")
    except KubernetesError as error:
        if error.status != _CONFLICT or attempts == 1:
            raise
        return _free_replicas(release, environment, attempts - 1)


def _rehearse(release: Release, found: Any, environment: Mapping[str, str]) -> None:
    """Apply the new StatefulSet in a dry run, which finds immutable fields and conflicts with changes made by hand."""
    query = f"dryRun=All&fieldManager=helm&force={json.dumps(not _is_applied_by_helm(found))}"
    wanted = json.loads(base64.b64decode(environment["STATEFUL_SET"]))
    call("PATCH", f"{release.stateful_set_path}?{query}", environment, wanted, "apply-patch+yaml")


def _is_applied_by_helm(found: Any) -> bool:
    managers = found["metadata"].get("managedFields", [])
    return any(each.get("manager") == "helm" and each["operation"] == "Apply" for each in managers)
