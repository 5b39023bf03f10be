"""A release of the chart as its pods see it: the mounted ConfigMap, and the files that a pod derives from it."""

from __future__ import annotations

import json
import os
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Final

from raftkafka._input_files import SETTINGS, read_bounded
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen

DESCRIPTION: Final = "release.json"
CLIENT_PORT: Final = 9092
RAFT_PORT: Final = 9093

_SIZE: Final = "size.json"
"""A file of its own, because the checksum that restarts the pods must not cover the number of replicas."""
_SETTINGS: Final = "server.properties"


@frozen
class Release:
    """The fields after `directory` are the keys of the two JSON files. An empty string turns a feature off."""

    directory: Path
    name: str
    namespace: str
    domain: str
    """The name of the headless Service. Each pod has a name below it."""
    voters: int
    """The pods with lower ordinals vote, as far as they exist."""
    replicas: int
    volume: str
    scratch: str
    tls: str = ""
    users: str = ""
    metrics_user: str = ""
    rack_label: str = ""
    external_host: str = ""
    """`{id}` stands for the node's id and `{hostIP}` for the address of its machine."""
    external_port: int = 0
    external_port_step: int = 0

    @staticmethod
    def read(directory: Path) -> Release:
        """Raises ConfigurationError or OSError."""
        try:
            files = [json.loads(read_bounded(directory / name, SETTINGS)) for name in (DESCRIPTION, _SIZE)]
            return Release(directory=directory, **files[0], **files[1])
        except (TypeError, ValueError, RecursionError) as error:
            raise ConfigurationError(f"{directory}: does not come from the chart of this version: {error}") from error

    def node_id(self, environment: Mapping[str, str]) -> int:
        """The ordinal of this pod. Raises ConfigurationError."""
        name, _, ordinal = environment.get("POD_NAME", "").rpartition("-")
        if name != self.name or not ordinal.isdecimal():
            raise ConfigurationError(f"POD_NAME must be {self.name}-ORDINAL, the name of a pod of the StatefulSet")
        return int(ordinal)

    def host(self, node_id: int) -> str:
        return f"{self.name}-{node_id}.{self.domain}"

    @property
    def founders(self) -> list[int]:
        """The voters of a new cluster of this size."""
        return list(range(min(self.voters, self.replicas)))

    @property
    def stateful_set_path(self) -> str:
        return f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets/{self.name}"

    @property
    def stop_mark(self) -> Path:
        """An operator creates this file to end that wait."""
        return Path(self.scratch, "stop-now")

    @property
    def log_link(self) -> Path:
        """Leads to the standard error of the node's process."""
        return Path(self.scratch, "stderr")

    @property
    def settings_file(self) -> Path:
        """The complete settings of this pod's node."""
        return Path(self.scratch, _SETTINGS)

    @property
    def log_directory(self) -> Path:
        return Path(self.volume, "log")

    @property
    def leaving_mark(self) -> Path:
        """Exists from the start of a removal by the preStop hook until the pod has started again."""
        return Path(self.volume, "leaving")

    def settings(
        self, node_id: int, voters: Iterable[int], *, host_ip: str = "", machine: str = "", rack: str = ""
    ) -> str:
        """The common settings, followed by those of one node."""
        advertised = [f"INTERNAL://{self.host(node_id)}:{CLIENT_PORT}"]
        if self.external_host and host_ip:
            address = f"[{host_ip}]" if ":" in host_ip else host_ip
            host = self.external_host.replace("{id}", str(node_id)).replace("{hostIP}", address)
            advertised.append(f"EXTERNAL://{host}:{self.external_port + node_id * self.external_port_step}")
        own = {
            "node.id": str(node_id),
            "advertised.listeners": ",".join(advertised),
            "controller.quorum.voters": ",".join([f"{each}@{self.host(each)}:{RAFT_PORT}" for each in voters]),
            "log.dirs": str(self.log_directory),
            "broker.machine": machine,
            "broker.rack": rack,
            "ssl.keystore.location": self.tls and str(self._keystore),
        }
        common = read_bounded(self.directory / _SETTINGS, SETTINGS).decode()
        return "\n".join([common, *[f"{key}={value}" for key, value in own.items() if value], ""])

    def renew_keystore(self) -> None:
        """Join the key and the certificate of a TLS Secret into the one file that a node reads and reloads."""
        if not self.tls:
            return
        files = secret_files(self.tls)
        if not files.get("tls.key") or not files.get("tls.crt"):
            raise ConfigurationError(f"{self.tls}: the TLS Secret needs the keys tls.key and tls.crt")
        content = files["tls.key"] + b"\n" + files["tls.crt"]
        if not self._keystore.exists() or read_bounded(self._keystore, SETTINGS) != content:
            write_whole(self._keystore, content)

    @property
    def _keystore(self) -> Path:
        return Path(self.scratch, "keystore.pem")


def secret_files(mount: str) -> dict[str, bytes]:
    """The keys of a mounted Secret, all from one version: the kubelet updates it by replacing the link `..data`."""
    version = Path(mount, "..data")
    directory = version.resolve() if version.exists() else Path(mount)
    return {each.name: read_bounded(each, SETTINGS) for each in sorted(directory.iterdir()) if each.is_file()}


def write_whole(path: Path, content: bytes) -> None:
    """Replace a private file, so that a reader or a crash finds the old content or the new."""
    temporary = path.with_name(f"{path.name}.new")
    with open(temporary, "wb", opener=lambda name, flags: os.open(name, flags, 0o600)) as file:
        file.write(content)
        file.flush()
        os.fsync(file.fileno())
    temporary.replace(path)
