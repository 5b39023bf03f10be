"""Runs the same librdkafka program over TLS 1.3 alternately against raftkafka and Apache Kafka, and times connection
setup.

Each figure is the ratio of raftkafka to Apache Kafka, as in `kafka`.
"""

from __future__ import annotations

import asyncio
from pathlib import Path

from benchmarks.comparison import Broker
from benchmarks.figures import Figure
from benchmarks.nodes import all_ready, bootstrap, cluster
from benchmarks.scenarios.kafka import DELETES_AT_ONCE, Measure, measure
from benchmarks.scenarios.plan import Plan
from raftkafka.cli.certs import issue_into
from tests.conformance.apache_kafka import MISSING, ApacheKafka


async def run(plan: Plan) -> list[Figure]:
    if MISSING is not None:
        raise SystemExit(f"the scenario `tls` {MISSING}")
    certificate = issue_into(plan.directory / "certs", "node", hosts=["127.0.0.1"])
    authority = certificate.with_name("ca.pem")
    stores = {"ssl.keystore.location": str(certificate), "ssl.truststore.location": str(authority)}
    of_kafka = {**stores, **DELETES_AT_ONCE, "ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM"}
    kafka = ApacheKafka(plan.directory / "apache-kafka-tls", protocol="SSL", more=of_kafka)
    more = {key.replace(".", "_"): value for key, value in stores.items()}
    with (
        kafka.running() as process,
        cluster(1, parent=plan.directory, protocol="SSL", log_flush_policy="os", **more) as nodes,
    ):
        await all_ready(nodes)
        client = _client(authority)
        ours, theirs = Broker(bootstrap(nodes), nodes[0].pid, client), Broker(kafka.bootstrap, process.pid, client)
        return await asyncio.to_thread(measure, plan, (ours, theirs), _measures(plan), "tls")


def _client(authority: Path) -> dict[str, str]:
    return {"security.protocol": "SSL", "ssl.ca.location": str(authority)}


def _measures(plan: Plan) -> tuple[Measure, ...]:
    small, large, few = plan.number(500_000), plan.number(150_000), plan.number(300)
    return (
        Measure("produce 100 B", "records/s", "produce", (small, 100), 0.8),
        Measure("consume 100 B", "records/s", "consume", (small,), 0.8),
        Measure("consume 100 B, fetch.queue.backoff.ms=10", "records/s", "consume", (small, 10), 0.8),
        Measure("produce 1 KiB", "records/s", "produce", (large, 1_024), 0.8),
        Measure("consume 1 KiB", "records/s", "consume", (large,), 0.8),
        Measure("consume 1 KiB, fetch.queue.backoff.ms=10", "records/s", "consume", (large, 10), 0.8),
        Measure("handshakes, one after the other", "connections/s", "handshakes", (few,), 1.0),
    )
