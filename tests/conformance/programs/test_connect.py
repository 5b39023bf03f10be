"""Two workers of Kafka Connect run an exactly-once source, while they and the nodes are killed in turn."""

from __future__ import annotations

import asyncio
import json
import urllib.error
import urllib.request
from pathlib import Path
from typing import Any, Final

import pytest

from tests.conformance.killing import PATIENCE_S, killed_in_turn, running
from tests.conformance.programs.jvm import java
from tests.conformance.programs.reading import reading
from tests.support.clusters import Cluster
from tests.support.nodes.ports import free_port
from tests.support.waiting import eventually

pytestmark = [pytest.mark.nightly, pytest.mark.timeout(600)]

TOPIC: Final = "numbers"
TASKS: Final = 2
CONNECTOR: Final = {
    "connector.class": "Numbers",
    "tasks.max": str(TASKS),
    "topic": TOPIC,
    "exactly.once.support": "required",
}
_NO_PROXY: Final = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def worker_properties(cluster: Cluster, directory: Path, port: int) -> str:
    properties = directory / f"worker-{port}.properties"
    converter = "org.apache.kafka.connect.storage.StringConverter"
    properties.write_text(
        f"bootstrap.servers={cluster.bootstrap}\ngroup.id=connect\nlisteners=http://127.0.0.1:{port}\n"
        f"exactly.once.source.support=enabled\nkey.converter={converter}\nvalue.converter={converter}\n"
        "config.storage.topic=configs\noffset.storage.topic=offsets\nstatus.storage.topic=statuses\n"
        # The rest only saves time.
        "offset.storage.partitions=2\nstatus.storage.partitions=1\nplugin.discovery=service_load\n"
        "session.timeout.ms=6000\nheartbeat.interval.ms=1000\nscheduled.rebalance.max.delay.ms=0\n",
        encoding="utf-8",
    )
    return str(properties)


async def call(port: int, method: str, path: str, body: object = None) -> Any:
    """Call the connector's REST API. Retry while the worker starts, rebalances or cannot reach its leader."""
    request = urllib.request.Request(
        f"http://127.0.0.1:{port}/connectors/numbers/{path}",
        None if body is None else json.dumps(body).encode(),
        {"Content-Type": "application/json"},
        method=method,
    )

    def attempt() -> list[Any]:
        try:
            with _NO_PROXY.open(request, timeout=PATIENCE_S) as response:
                return [json.loads(response.read() or "null")]
        except urllib.error.HTTPError as error:
            with error:
                print(method, path, error.read())
        except OSError:
            pass  # the worker does not listen yet
        return []

    (answer,) = await eventually(lambda: asyncio.to_thread(attempt), f"{method} {path}", timeout_s=PATIENCE_S)
    return answer


async def stop(port: int) -> None:
    async def has_stopped() -> bool:
        status = await call(port, "GET", "status")
        return status["connector"]["state"] == "STOPPED" and not status["tasks"]

    await call(port, "PUT", "stop")
    await eventually(has_stopped, "the connector has stopped", timeout_s=PATIENCE_S)


async def test_a_source_writes_each_record_once(cluster: Cluster, tmp_path: Path) -> None:
    start = java("connect-4.4", "connect/Numbers.java", tmp_path / "classes")
    services = tmp_path / "classes" / "META-INF" / "services"
    services.mkdir(parents=True)
    (services / "org.apache.kafka.connect.source.SourceConnector").write_text("Numbers\n", encoding="utf-8")
    await cluster.create_topic(TOPIC, partitions=TASKS, replicas=3)
    ports = [free_port(), free_port()]
    main = "org.apache.kafka.connect.cli.ConnectDistributed"
    commands = [[*start, main, worker_properties(cluster, tmp_path, port)] for port in ports]
    with reading(cluster, TOPIC, TASKS) as committed:
        async with running(tmp_path, *commands) as workers:
            await call(ports[0], "PUT", "config", CONNECTOR)
            await killed_in_turn(cluster, workers, committed, (TOPIC, "configs", "offsets", "statuses"), records=50)
            await stop(ports[0])
            offsets = (await call(ports[0], "GET", "offsets"))["offsets"]
        stored = {each["partition"]["partition"]: each["offset"]["next"] for each in offsets}
        await committed.at_least(sum(stored.values()))
        await committed.to_end()
    assert committed.partitions == [list(range(stored[task])) for task in range(TASKS)]
