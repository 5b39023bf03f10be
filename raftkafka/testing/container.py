"""`KafkaContainer`: the interface of testcontainers' class of that name, on a node in this process. Layer 6."""

from __future__ import annotations

import logging
import os
import warnings
from collections.abc import Callable, Iterable, Mapping
from pathlib import Path
from types import TracebackType
from typing import Any, Final, NoReturn, Self

from raftkafka.cli.up.layout import HOST
from raftkafka.testing.blocking import BlockingCluster
from raftkafka.testing.container_environment import properties_of, read_env_file, topics_of
from raftkafka.testing.errors import ClusterError, NoEffectWarning

_log: Final = logging.getLogger("raftkafka.testing")


class KafkaContainer:
    """Use it in `with`, or call `start` and `stop`. `image` is ignored, and `port` is the port that `get_exposed_port` maps.

    Calls and arguments that only Docker can honour are accepted with a `NoEffectWarning`.
    """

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
        self.env = dict(env or {})
        self._volumes = {inside: Path(host) for host, inside, *_ in volumes or ()}
        self._host_port = 0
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
        """Nodes never use ZooKeeper."""
        return self

    def with_bind_ports(self, container: int | str, host: int | str | None = None) -> Self:
        """Listen on the fixed port `host`."""
        if _number(container) == self.port:
            self._host_port = _number(host or 0)
        else:
            _no_effect(f"binding port {container}")
        return self

    def with_exposed_ports(self, *ports: int | str) -> Self:
        for port in ports:
            if _number(port) != self.port:
                _no_effect(f"exposing port {port}")
        return self

    def with_volume_mapping(self, host: str | os.PathLike[str], container: str, mode: str = "ro") -> Self:
        """Settings that name a file below `container`, such as a keystore, use the file below `host`."""
        self._volumes[container] = Path(host)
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
        properties, unused = properties_of(
            self.env, listener=self.listener_name, protocol=self.security_protocol, volumes=self._volumes
        )
        for each in unused:
            _no_effect(each)
        topics = topics_of(self.env)
        cluster = BlockingCluster(properties=properties, port=self._host_port, schema_registry=self._schema_registry)
        self._cluster = cluster.__enter__()
        try:
            for name, partitions, configs in topics:
                cluster.create_topic(name, partitions, configs=configs)
        except BaseException:
            self.stop()
            raise
        return self

    def stop(self, force: bool = True, delete_volume: bool = True) -> None:
        """End the node and remove its files. The next `start` begins with an empty node."""
        self.__exit__(None, None, None)

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        cluster, self._cluster = self._cluster, None
        if cluster is not None:
            cluster.__exit__(kind, error, trace)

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


def _number(port: int | str) -> int:
    return int(str(port).removesuffix("/tcp"))


def _no_effect(what: str) -> None:
    message = f"{what} has no effect: raftkafka's KafkaContainer runs without Docker"
    try:
        warnings.warn(message, NoEffectWarning, stacklevel=3)
    except NoEffectWarning:
        # A suite that turns warnings into errors keeps passing.
        _log.warning("%s", message)
