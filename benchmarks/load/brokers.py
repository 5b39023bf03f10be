"""Starts raftkafka or Apache Kafka with the settings of a variant."""

from __future__ import annotations

import asyncio
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.load.workloads import Variant
from benchmarks.nodes import all_ready, cluster, free_ports
from benchmarks.processes import cpu_s, resident_mb
from raftkafka.cli.certs import issue_into
from tests.conformance.apache_kafka import MISSING, ApacheKafka

_DELETES_AT_ONCE: Final = {"log.segment.delete.delay.ms": "0"}
"""Kafka would keep the files of a finished workload for a minute, and write them to disk during the next one."""
_PATIENT: Final = {
    "broker.session.timeout.ms": "120000",
    "controller.quorum.fetch.timeout.ms": "60000",
    "replica.lag.time.max.ms": "120000",
}
"""Several JVMs starve each other while they compile. A leader that moved then would fail the run."""
_IDLE_CORES: Final = 0.25
_IDLE_STEP_S: Final = 0.1
_IDLE_STEPS_MAX: Final = 30


class Brokers(NamedTuple):
    """A running cluster as one variant sees it. `authority` is the certificate to trust if the ports use TLS."""

    ports: Sequence[int]
    pids: Sequence[int]
    authority: Path | None
    topic_configs: Mapping[str, str]

    def resident_mb(self) -> float:
        return sum(map(resident_mb, self.pids))

    def wait_until_idle(self) -> None:
        """Wait for background work, such as deleting files, so that it does not slow the next run."""
        for _ in range(_IDLE_STEPS_MAX):
            before_s = sum(map(cpu_s, self.pids))
            time.sleep(_IDLE_STEP_S)
            if sum(map(cpu_s, self.pids)) - before_s < _IDLE_CORES * _IDLE_STEP_S:
                return


class KafkaCluster(NamedTuple):
    """Each broker has a plain port and a TLS port. Several variants can thus share a JVM, which is slow to warm."""

    plain_ports: Sequence[int]
    tls_ports: Sequence[int]
    pids: Sequence[int]
    authority: Path

    def for_variant(self, variant: Variant) -> Brokers:
        configs = _topic_configs(variant) | ({"flush.messages": "1"} if variant.syncs else {})
        if variant.tls:
            return Brokers(self.tls_ports, self.pids, self.authority, configs)
        return Brokers(self.plain_ports, self.pids, None, configs)


@contextmanager
def raftkafka(
    variant: Variant, directory: Path, settings: Mapping[str, str], program: Sequence[str] = ()
) -> Iterator[Brokers]:
    """The variant that syncs has the default flush policy. The others leave syncing to the kernel, as Kafka does."""
    authority, stores = tls_stores(directory) if variant.tls else (None, {})
    chosen = {**stores, **({} if variant.syncs else {"log.flush.policy": "os"}), **settings}
    protocol = "SSL" if variant.tls else "PLAINTEXT"
    with cluster(variant.replicas, parent=directory, protocol=protocol, program=program, **chosen) as nodes:
        asyncio.run(all_ready(nodes))
        yield Brokers([node.port for node in nodes], [node.pid for node in nodes], authority, _topic_configs(variant))


@contextmanager
def apache_kafka(count: int, directory: Path, settings: Mapping[str, str]) -> Iterator[KafkaCluster]:
    """Every node is a broker and a controller, like a node of raftkafka."""
    if MISSING is not None:
        raise SystemExit(f"a comparison with Apache Kafka {MISSING}")
    ports = free_ports(3 * count)
    plain, tls, controllers = ports[::3], ports[1::3], ports[2::3]
    authority, stores = tls_stores(directory)
    shared = {
        **stores,
        **_DELETES_AT_ONCE,
        **(_PATIENT if count > 1 else {}),
        "ssl.keystore.type": "PEM",
        "ssl.truststore.type": "PEM",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
        "controller.quorum.voters": ",".join(f"{at + 1}@127.0.0.1:{port}" for at, port in enumerate(controllers)),
    }
    with tempfile.TemporaryDirectory(dir=directory) as home, ExitStack() as running:
        nodes, processes = [], []
        for at in range(count):
            named = {"PLAINTEXT": plain[at], "SSL": tls[at], "CONTROLLER": controllers[at]}
            listeners = ",".join(f"{name}://127.0.0.1:{port}" for name, port in named.items())
            own = {**shared, "node.id": str(at + 1), "listeners": listeners, **settings}
            nodes.append(ApacheKafka(Path(home, str(at + 1)), more=own))
        for node in nodes:
            process = node.start()
            running.callback(process.wait)
            running.callback(process.kill)
            processes.append(process)
        for node, process, port in zip(nodes, processes, plain, strict=True):
            node.wait_until_open(process, port)
        yield KafkaCluster(plain, tls, [process.pid for process in processes], authority)


def _topic_configs(variant: Variant) -> dict[str, str]:
    return {"min.insync.replicas": "2"} if variant.replicas > 1 else {}


def tls_stores(directory: Path) -> tuple[Path, dict[str, str]]:
    """The certificate that clients trust, and the settings of a node with TLS."""
    certificate = issue_into(directory / "certs", f"node-{time.monotonic_ns()}", hosts=["127.0.0.1"])
    authority = certificate.with_name("ca.pem")
    return authority, {"ssl.keystore.location": str(certificate), "ssl.truststore.location": str(authority)}
