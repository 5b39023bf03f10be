"""`kafka-server-stop.sh` and a real broker. The script's /proc links only to the processes of this test."""

from __future__ import annotations

import asyncio
import subprocess
from pathlib import Path

from raftkafka.operations.kafka_scripts.server_stop import main
from raftkafka.operations.local.layout import plan, prepare
from raftkafka.operations.local.processes import readiness
from tests.support.clusters import free_ports
from tests.support.rk import script
from tests.support.waiting import PATIENCE_S, eventually


async def test_a_broker_stops_in_order_and_its_neighbour_stays(tmp_path: Path) -> None:
    [node] = places = plan(tmp_path / "node", free_ports(1))
    prepare(tmp_path / "node", places)
    neighbour = subprocess.Popen(["tail", "-f", *script("kafka-server-start.sh")], stdout=subprocess.DEVNULL)
    with node.log.open("wb") as log:
        broker = subprocess.Popen(
            [*script("kafka-server-start.sh"), node.properties], stdin=subprocess.DEVNULL, stdout=log, stderr=log
        )
    proc = tmp_path / "proc"
    proc.mkdir()
    for process in (neighbour, broker):
        (proc / str(process.pid)).symlink_to(f"/proc/{process.pid}")

    async def ready() -> bool:
        assert broker.poll() is None, node.log.read_text()
        return await asyncio.to_thread(readiness, node) == "ready"

    try:
        await eventually(ready, "the broker is ready")
        assert await asyncio.to_thread(main, [f"--node-id={node.node_id + 1}"], proc=proc) == 1
        assert await asyncio.to_thread(main, [f"--node-id={node.node_id}"], proc=proc) == 0
        assert await asyncio.to_thread(broker.wait, PATIENCE_S) == 0
        assert await asyncio.to_thread(main, [], proc=proc) == 1
        assert neighbour.poll() is None
    finally:
        for process in (neighbour, broker):
            process.kill()
            process.wait()
