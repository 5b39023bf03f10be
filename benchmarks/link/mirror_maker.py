"""MirrorMaker 2 in its dedicated mode, tuned to copy as fast as it can."""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from tests.support.apache_kafka import JARS, JAVA

MIRROR_JARS: Final = JARS.with_name("mirror-4.4")
MISSING: Final = None if MIRROR_JARS.is_dir() else "needs the jars of MirrorMaker 2: make conformance"

_JVM: Final = (
    "-Xms256M",
    "-Xmx2G",
    "-XX:+UseG1GC",
    "-XX:MaxGCPauseMillis=20",
    "-XX:InitiatingHeapOccupancyPercent=35",
    "-XX:+ExplicitGCInvokesConcurrent",
    "-XX:MaxInlineLevel=15",
)
"""The heap and the collector of `connect-mirror-maker.sh`."""
_PATIENCE_MS: Final = 600_000
_SETTINGS: Final = {
    "clusters": "source,target",
    "source->target.enabled": "true",
    "source->target.topics": ".*",
    "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
    "replication.factor": 1,
    "refresh.topics.interval.seconds": 1,
    **{f"{each}.storage.replication.factor": 1 for each in ("config", "offset", "status")},
    # It copies records and nothing else.
    **{f"emit.{each}.enabled": "false" for each in ("heartbeats", "checkpoints", "offset-syncs")},
    **{f"sync.topic.{each}.enabled": "false" for each in ("acls", "configs")},
    "source.consumer.max.poll.records": 5_000,
    "source.consumer.max.partition.fetch.bytes": 1 << 20,
    "source.consumer.receive.buffer.bytes": -1,
    "target.producer.batch.size": 256 << 10,
    "target.producer.linger.ms": 20,
    "target.producer.max.request.size": 4 << 20,
    "target.producer.send.buffer.bytes": -1,
    "target.producer.enable.idempotence": "true",
    "target.producer.max.in.flight.requests.per.connection": 5,
    # It is suspended between its turns, and must not lose its tasks or its connections then.
    "target.session.timeout.ms": _PATIENCE_MS,
    "target.rebalance.timeout.ms": _PATIENCE_MS,
    "source.consumer.request.timeout.ms": _PATIENCE_MS,
}


class MirrorMaker:
    """A process that copies only between `resume` and `pause`. It keeps its connections and its compiled code."""

    def __init__(self, process: subprocess.Popen[bytes], log: Path) -> None:
        self.pid = process.pid
        self._process = process
        self._log = log

    def pause(self) -> None:
        self._process.send_signal(signal.SIGSTOP)

    def resume(self) -> None:
        if self._process.poll() is not None:
            raise RuntimeError(f"MirrorMaker has ended:\n{self._log.read_text(errors='replace')[-3_000:]}")
        self._process.send_signal(signal.SIGCONT)


@contextmanager
def mirror_maker(directory: Path, source_port: int, target_port: int) -> Iterator[MirrorMaker]:
    """It copies all topics, with one task for each core."""
    settings = _SETTINGS | {
        "source.bootstrap.servers": f"127.0.0.1:{source_port}",
        "target.bootstrap.servers": f"127.0.0.1:{target_port}",
        "tasks.max": len(os.sched_getaffinity(0)),
    }
    properties, log = directory / "mirror-maker.properties", directory / "mirror-maker.log"
    properties.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    command = [str(JAVA), *_JVM, "-cp", f"{MIRROR_JARS}/*", "org.apache.kafka.connect.mirror.MirrorMaker"]
    with log.open("wb") as output:
        process = subprocess.Popen([*command, str(properties)], stdout=output, stderr=output)
    try:
        yield MirrorMaker(process, log)
    finally:
        process.kill()
        process.wait()
