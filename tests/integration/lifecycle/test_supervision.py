"""The notifications that a real node sends to its supervisor; tests/deployment/systemd tests them with systemd itself."""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import socket
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from tests.support.waiting import PATIENCE_S

if TYPE_CHECKING:
    from tests.support.nodes.fixtures import ClusterFactory


Message = dict[str, str]


class Ears:
    """The socket that a node's NOTIFY_SOCKET names, and the messages that it has received."""

    def __init__(self, path: Path) -> None:
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(str(path))
        self.socket.setblocking(False)
        self.heard: list[Message] = []

    async def until_heard(self, wanted: Callable[[Message], bool]) -> Message:
        loop = asyncio.get_running_loop()
        async with asyncio.timeout(PATIENCE_S):
            while True:
                content = (await loop.sock_recv(self.socket, 4096)).decode()
                message = dict(line.split("=", 1) for line in content.splitlines())
                self.heard.append(message)
                if wanted(message):
                    return message

    async def for_some_time(self, seconds: float) -> None:
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self.until_heard(lambda message: False)


@pytest.fixture
def ears(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Ears]:
    path = tmp_path / "notify"
    listening = Ears(path)
    monkeypatch.setenv("NOTIFY_SOCKET", str(path))
    monkeypatch.setenv("WATCHDOG_USEC", "400000")
    monkeypatch.delenv("WATCHDOG_PID", raising=False)
    yield listening
    listening.socket.close()


@pytest.mark.release
async def test_a_node_is_ready_before_there_is_a_quorum(
    new_cluster: ClusterFactory, ears: Ears, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster = new_cluster(3)
    cluster.start(1)
    ready = await ears.until_heard(lambda message: "READY" in message)
    assert ready["STATUS"] == "starting: joining the cluster"
    assert [message for message in ears.heard if "WATCHDOG" in message] == []
    lacking = await ears.until_heard(lambda message: "majority" in message.get("STATUS", ""))
    assert lacking["STATUS"].startswith("waiting for a majority: connected to 0 of 2 other voters (missing 2@")
    assert {"EXTEND_TIMEOUT_USEC": "30000000"} in ears.heard
    await ears.until_heard(lambda message: "WATCHDOG" in message)
    # The other nodes must not notify this socket.
    monkeypatch.delenv("NOTIFY_SOCKET")
    cluster.start(2, 3)
    await cluster.ready()
    await cluster.create_topic("t", partitions=3)
    await ears.until_heard(lambda message: "of 3 partitions here" in message.get("STATUS", ""))

    # A stalled event loop sends no watchdog messages; they resume when the loop does.
    cluster.pause(1)
    await ears.for_some_time(0.4)
    ears.heard.clear()
    await ears.for_some_time(1)
    assert ears.heard == []
    cluster.resume(1)
    await ears.until_heard(lambda message: "WATCHDOG" in message)

    ears.heard.clear()
    os.kill(cluster.pid(1), signal.SIGTERM)
    await ears.until_heard(lambda message: message.get("STOPPING") == "1")
    await cluster.stop(1)
    assert all("READY" not in message for message in ears.heard)


async def test_the_last_words_of_a_node_that_cannot_start(new_cluster: ClusterFactory, ears: Ears) -> None:
    cluster = new_cluster(1)
    code = await cluster.run_other(1, {"log.dirs": "/dev/null/log"}, cluster.directory / "other.log")
    assert code == 1
    last = await ears.until_heard(lambda message: "/dev/null/log" in message.get("STATUS", ""))
    assert "READY" not in last
    assert all("READY" not in message for message in ears.heard)
