"""`KafkaContainer`: the interface of testcontainers' class of that name, on a node in this process."""

from __future__ import annotations

import os
import re
import shutil
import tempfile
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path, PurePosixPath
from types import TracebackType
from typing import Any, Final, NoReturn, Self

from raftkafka.operations.local.layout import HOST
from raftkafka.testing.blocking import BlockingCluster
from raftkafka.testing.container_environment import node_id_of, properties_of, read_env_file, topics_of
from raftkafka.testing.errors import ClusterError, NoEffectWarning, warn

_CLUSTER_ID: Final = "MkU3OEVBNTcwNTJENDM2Qk"
"""The default of testcontainers."""


class KafkaContainer:
    """The interface of testcontainers' class of this name, on one node in this process.

    Use it in `with`, or call `start` and `stop`. `image` is ignored, and `port` is the port that `get_exposed_port`
    maps. `security_protocol` and `listener_name` apply to the node's listener. The public attributes are those of
    testcontainers' class. Only raftkafka has `cluster` and the schema registry, which needs a plaintext listener.

    Variables named `KAFKA_*` or `KAFKA_CFG_*` become settings. These have a special meaning:

    - `KAFKA_CREATE_TOPICS=orders:3:1` creates the topic `orders` with three partitions.
    - `KAFKA_NODE_ID` or `KAFKA_BROKER_ID` sets the node's id, and `CLUSTER_ID` the cluster's.
    - `KAFKA_CONFIG_PROVIDERS` lets placeholders refer to the container's variables and volumes.
    - `KAFKA_SASL_ENABLED_MECHANISMS=PLAIN` allows PLAIN with `SASL_PLAINTEXT`.
    - `KAFKA_OPTS=-Djava.security.auth.login.config=FILE` names a JAAS file.
    - `KAFKA_SSL_*_FILENAME` and `KAFKA_SSL_*_CREDENTIALS` name the keystore, the truststore and their password files in
      `/etc/kafka/secrets`.
    - `KAFKA_SSL_CLIENT_AUTH` needs a truststore. With `required`, that must trust the node's own certificate, or
      `cluster` and `KAFKA_CREATE_TOPICS` cannot connect.

    Calls and arguments that only Docker can honour issue a `NoEffectWarning`. So do variables for the JVM, ZooKeeper,
    log directories and listener addresses. Where warnings are errors, it is logged instead. `exec`, `wait`,
    `get_wrapped_container` and similar calls raise an error.
    """

    TC_START_SCRIPT: Final = "/tc-start.sh"
    MIN_KRAFT_TAG: Final = "7.0.0"

    def __init__(
        self,
        image: str = "raftkafka",
        port: int = 9093,
        wait_strategy_check_string: str = "",
        listener_name: str = "PLAINTEXT",
        security_protocol: str = "PLAINTEXT",
        *,
        env: Mapping[str, str] | None = None,
        volumes: Iterable[tuple[str, str, str]] | None = None,
        **kwargs: Any,
    ) -> None:
        self.image = image
        self.port = port
        self.listener_name = listener_name
        self.security_protocol = security_protocol
        self.kraft_enabled = False
        self.cluster_id = _CLUSTER_ID
        self.wait_for = re.compile(wait_strategy_check_string)
        self.boot_command = ""
        self.listeners = f"{listener_name}://0.0.0.0:{port},BROKER://0.0.0.0:9092"
        self.security_protocol_map = f"BROKER:PLAINTEXT,{listener_name}:{security_protocol}"
        self.ports: dict[str, int | None] = {str(port): None}
        self.tmpfs: dict[str, str] = {}
        self._preset = {
            "KAFKA_LISTENERS": self.listeners,
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": self.security_protocol_map,
            "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER",
            "KAFKA_BROKER_ID": "1",
            "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
            "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0",
        }
        """Variables that testcontainers sets. The node needs them only if the test changes them."""
        self.env = {**self._preset, **(env or {})}
        self._copies: dict[str, bytes] = {}
        self._copied_to: Path | None = None
        self.volumes: dict[str, dict[str, str]] = {}
        self._volumes: dict[str, Path] = {}
        for volume in volumes or ():
            self.with_volume_mapping(*volume)
        self._schema_registry = False
        self._cluster: BlockingCluster | None = None
        for name in kwargs:
            _no_effect(f"the argument {name}")

    # Before the start

    def with_env(self, key: str, value: str) -> Self:
        """`KAFKA_NUM_PARTITIONS` sets `num.partitions`, as in the images of Confluent, Apache and Bitnami."""
        self.env[key] = value
        return self

    def with_envs(self, **variables: str) -> Self:
        self.env.update(variables)
        return self

    def with_env_file(self, env_file: str | os.PathLike[str]) -> Self:
        return self.with_envs(**read_env_file(Path(env_file)))

    def with_kraft(self) -> Self:
        """Nodes never use ZooKeeper. As in testcontainers, the cluster now gets the id `cluster_id`."""
        self.kraft_enabled = True
        return self

    def with_cluster_id(self, cluster_id: str) -> Self:
        self.cluster_id = cluster_id
        return self

    def with_bind_ports(self, container: int | str, host: int | str | None = None) -> Self:
        """Listen on the fixed port `host`."""
        self.ports[str(_number(container))] = _number(host or 0) or None
        if _number(container) != self.port:
            _no_effect(f"binding port {container}")
        return self

    def with_exposed_ports(self, *ports: int | str) -> Self:
        for port in ports:
            self.ports.setdefault(str(_number(port)), None)
            if _number(port) != self.port:
                _no_effect(f"exposing port {port}")
        return self

    def with_volume_mapping(self, host: str | os.PathLike[str], container: str, mode: str = "ro") -> Self:
        """Settings that name a file below `container`, such as a keystore, use the file below `host`."""
        self._volumes[container] = Path(host)
        self.volumes[str(host)] = {"bind": container, "mode": mode}
        return self

    def with_copy_into_container(
        self, transferable: bytes | Path, destination_in_container: str, mode: int = 0o644
    ) -> Self:
        """Settings can name the copy, like a file in a volume. A directory is copied into the destination."""
        if isinstance(transferable, bytes):
            self._copies[destination_in_container] = transferable
        else:
            name = Path(transferable).name if Path(transferable).is_dir() else ""
            self._volumes[str(PurePosixPath(destination_in_container, name))] = Path(transferable)
        return self

    def with_tmpfs_mount(self, container_path: str, size: str | None = None) -> Self:
        self.tmpfs[container_path] = size or ""
        _no_effect("with_tmpfs_mount()")
        return self

    def with_schema_registry(self) -> Self:
        """Also start a schema registry; see `get_schema_registry_address`."""
        self._schema_registry = True
        return self

    def __getattr__(self, name: str) -> Callable[..., KafkaContainer]:
        """Accept the other builder methods, including those that testcontainers adds later."""
        if not name.startswith("with_") and name not in ("waiting_for", "maybe_emulate_amd64"):
            raise AttributeError(f"raftkafka's KafkaContainer has no {name!r}: it runs without Docker")

        def accept(*arguments: object, **options: object) -> KafkaContainer:
            _no_effect(f"{name}()")
            return self

        return accept

    # Lifecycle

    def start(self, timeout: float = 30) -> Self:
        """Return when the node is ready. `timeout` is ignored. A node that is never stopped ends with the interpreter."""
        if self._cluster is not None:
            raise ClusterError("this KafkaContainer is running already")
        self.configure()
        env = {name: value for name, value in self.env.items() if self._preset.get(name) != value}
        try:
            properties, unused = properties_of(
                env, listener=self.listener_name, protocol=self.security_protocol, volumes=self._mounts()
            )
            for each in unused:
                _no_effect(each)
            topics = topics_of(env)
            self._cluster = BlockingCluster(
                properties=properties,
                port=self.ports.get(str(self.port)) or 0,
                schema_registry=self._schema_registry,
                first_node_id=node_id_of(env),
            ).__enter__()
            for name, partitions, configs in topics:
                self._cluster.create_topic(name, partitions, configs=configs)
        except BaseException:
            self.stop()
            raise
        return self

    def configure(self) -> None:
        """The first step of `start`, which a subclass may extend."""
        if self.cluster_id != _CLUSTER_ID:
            self.env["CLUSTER_ID"] = self.cluster_id
        elif self.kraft_enabled:
            self.env = {"CLUSTER_ID": self.cluster_id, **self.env}

    def _mounts(self) -> dict[str, Path]:
        """The volumes, and a file for each copy that was given as bytes."""
        mounts = dict(self._volumes)
        for number, (inside, content) in enumerate(self._copies.items()):
            self._copied_to = self._copied_to or Path(tempfile.mkdtemp(prefix="raftkafka-"))
            mounts[inside] = self._copied_to / str(number)
            mounts[inside].write_bytes(content)
        return mounts

    def stop(self, force: bool = True, delete_volume: bool = True) -> None:
        """End the node and remove its files. The next `start` begins with an empty node."""
        self.__exit__(None, None, None)

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        cluster, self._cluster = self._cluster, None
        copied_to, self._copied_to = self._copied_to, None
        try:
            if cluster is not None:
                cluster.__exit__(kind, error, trace)
        finally:
            if copied_to is not None:
                shutil.rmtree(copied_to, ignore_errors=True)

    # While it runs

    @property
    def cluster(self) -> BlockingCluster:
        """The cluster behind the container, with `records`, `fail`, `kill` and the other calls."""
        if self._cluster is None:
            raise ClusterError("this KafkaContainer does not run; use it in `with` or call start()")
        return self._cluster

    @property
    def status(self) -> str:
        return "not_started" if self._cluster is None else "running"

    def reload(self) -> None:
        """`status` is always current."""

    def get_bootstrap_server(self) -> str:
        return self.cluster.bootstrap

    def get_schema_registry_address(self) -> str:
        return self.cluster.schema_registry_url

    def get_container_id(self) -> str:
        """A text in the format of Docker's ids that is unique among the running nodes."""
        return f"{self.get_exposed_port(self.port):064x}"

    def get_container_info(self) -> None:
        """testcontainers also returns None if Docker cannot inspect the container."""

    def get_container_host_ip(self) -> str:
        return HOST

    def get_exposed_port(self, port: int | str) -> int:
        if _number(port) != self.port:
            raise ClusterError(f"port {port} is not exposed; the port for clients is {self.port}")
        return int(self.cluster.bootstrap.rpartition(":")[2])

    def get_logs(self) -> tuple[bytes, bytes]:
        """The cluster's story as standard output, and an empty standard error."""
        return self.cluster.story().encode(), b""

    def exec(self, command: object) -> NoReturn:
        raise ClusterError("there is no container to run a command in; use .cluster.create_topic() or an admin client")

    def tc_start(self) -> None:
        _no_effect("tc_start()")

    def create_file(self, content: bytes, path: str) -> None:
        _no_effect("create_file()")

    def copy_into_container(self, transferable: bytes | Path, destination_in_container: str, mode: int = 0o644) -> None:
        _no_effect("copy_into_container()")


def _number(port: int | str) -> int:
    return int(str(port).removesuffix("/tcp"))


def _no_effect(what: str) -> None:
    warn(NoEffectWarning(f"{what} has no effect: raftkafka's KafkaContainer runs without Docker"), stacklevel=3)
