"""Completes the settings of a pod's node, runs the node, and follows the Secrets while it runs."""

from __future__ import annotations

import logging
import os
import subprocess
import sys
import threading
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Final

from raftkafka.model.errors import ConfigurationError, RaftKafkaError
from raftkafka.operations.pod.own_name import wait_for_name
from raftkafka.operations.pod.release import Release, secret_files, write_whole
from raftkafka.operations.pod.replacing import follow_rollouts
from raftkafka.operations.pod.stateful_set import StatefulSet
from raftkafka.operations.terminal.session import run

_log = logging.getLogger("raftkafka.node")

_LOOK_S: Final = 3.0


def run_pod(release: Release, environment: Mapping[str, str]) -> int:
    """Run the node until SIGTERM, and return its exit code. Raises RaftKafkaError or OSError before the start."""
    node_id = release.node_id(environment)
    release.renew_keystore()
    rack = rack_of(release, environment)
    release.log_link.unlink(missing_ok=True)
    release.log_link.symlink_to(f"/proc/{os.getpid()}/fd/2")
    if "KUBERNETES_SERVICE_HOST" in environment:
        pods = StatefulSet(release, environment)
        threading.Thread(target=follow_rollouts, args=(release, node_id, pods), name="rollouts", daemon=True).start()
    try:
        # A container that restarts keeps its address and its settings file.
        if (cache_s := int(environment.get("DNS_CACHE_SECONDS", "0"))) and not release.settings_file.exists():
            run(wait_for_name(release.host(node_id), environment["POD_IP"], cache_s))
        voters = _voters(release, node_id, environment)
    except KeyboardInterrupt:
        return 0
    # `run` has configured the log for a command, and the node needs its own format.
    logging.getLogger().handlers.clear()
    settings = release.settings(
        node_id, voters, host_ip=environment.get("HOST_IP", ""), machine=environment.get("NODE_NAME", ""), rack=rack
    )
    write_whole(release.settings_file, settings.encode())
    from raftkafka.node.main import run_broker

    threading.Thread(target=_follow_secrets, args=(release,), name="secrets", daemon=True).start()
    return run_broker(str(release.settings_file), folder_lasts=False)


def rack_of(release: Release, environment: Mapping[str, str]) -> str:
    """The label of the pod's machine, or an empty string if racks are off. Raises ConfigurationError."""
    if not release.rack_label:
        return ""
    # Kubernetes 1.35 copies the zone and the region to the pod.
    if rack := environment.get("POD_RACK"):
        return rack
    # A container that restarts must not depend on the Kubernetes API.
    remembered = Path(release.scratch, "rack")
    if remembered.exists():
        return remembered.read_text(encoding="utf-8")
    from raftkafka.operations.pod.kubernetes_api import KubernetesError, read_object

    machine = environment.get("NODE_NAME", "")
    try:
        labels: dict[str, str] = read_object(f"/api/v1/nodes/{machine}", environment)["metadata"].get("labels", {})
    except KubernetesError as error:
        raise ConfigurationError(
            f"no rack: the pod has no label {release.rack_label}, and {error}; "
            "set racks.readNodes=true, or racks.enabled=false"
        ) from error
    if not (rack := labels.get(release.rack_label)):
        raise ConfigurationError(
            f"no rack: the Kubernetes node {machine} has no label {release.rack_label}; "
            "label it, or set racks.enabled=false"
        )
    write_whole(remembered, rack.encode())
    return rack


def _voters(release: Release, node_id: int, environment: Mapping[str, str]) -> list[int]:
    """The list of the first start. It stays with the Raft files, which rely on it until they hold a voter set."""
    remembered = Path(release.volume, "first-voters")
    if remembered.exists() and any(release.log_directory.glob("*")):
        return [int(each) for each in remembered.read_bytes().split()]
    from raftkafka.operations.pod.first_voters import first_voters
    from raftkafka.operations.pod.peers import Peers

    voters = run(first_voters(release, node_id, Peers(release, node_id), environment))
    write_whole(remembered, " ".join(map(str, voters)).encode())
    return voters


def _follow_secrets(release: Release) -> None:
    """Renew the keystore, and run `rk pod join` until it has succeeded for the current users.

    The client runs in a process of its own, so that it takes neither turns nor memory from the node.
    """
    joined_with: dict[str, bytes] | None = None
    while True:
        time.sleep(_LOOK_S)
        try:
            release.renew_keystore()
            users = secret_files(release.users) if release.users else {}
            if users != joined_with:
                command = [sys.executable, "-m", "raftkafka.cli.main", "pod", "join", str(release.directory)]
                if subprocess.run(command, stdin=subprocess.DEVNULL, check=False).returncode == 0:
                    joined_with = users
        except (RaftKafkaError, OSError) as error:
            _log.warning("cannot follow the Secrets: %s", error)
