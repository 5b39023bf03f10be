"""Plays a script on today's nodes, and collects all that a client or an operator can see of it."""

from __future__ import annotations

import json
import logging
import zlib
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial
from math import inf
from typing import Any
from unittest.mock import patch

from raftkafka.broker.access.audit import AUDIT_LOG
from raftkafka.broker.replication import gathering
from raftkafka.broker.responses import timeouts
from tests.simulation import world as worlds
from tests.simulation.streams.checks import Checks, Watcher
from tests.simulation.streams.clients import Event
from tests.simulation.streams.cluster import Cluster
from tests.simulation.streams.scene import Scene
from tests.support.simulated import loop
from tests.support.simulated.disk import ProcessDisk, SimFile


@dataclass(frozen=True, kw_only=True)
class Play:
    """A script, and the cluster for it. `has_watcher` gives the nodes an observer, as in a test cluster."""

    script: Callable[[Scene], Awaitable[None]]
    seed: int = 0
    has_racks: bool = False
    has_watcher: bool = False
    segment_bytes: int = 1 << 20
    offsets_on: tuple[int, ...] = (2,)


@dataclass
class Run:
    events: dict[str, list[Event]] = field(default_factory=dict)
    """By client."""
    totals: dict[str, dict[Any, Any]] = field(default_factory=dict)
    """Metrics, audit lines and the checksums of the logs."""
    violations: list[str] = field(default_factory=list)
    abandoned: Counter[str] = field(default_factory=Counter)
    """The requests whose connections have ended before their responses."""
    told: list[tuple[float, str]] = field(default_factory=list)


class _Lines(logging.Handler):
    def __init__(self, violations: list[str]) -> None:
        super().__init__()
        self.audited: Counter[str] = Counter()
        self._violations = violations

    def emit(self, record: logging.LogRecord) -> None:
        if record.name == AUDIT_LOG.name:
            self.audited[str({**json.loads(record.getMessage()), "time": None})] += 1
        elif record.exc_info:
            self._violations.append(self.format(record))


def play(played: Play) -> Run:
    run = Run()
    lines, logger = _Lines(run.violations), logging.getLogger("raftkafka")
    with ExitStack() as stack:
        # Work does not pause, because the releases have different places to pause.
        stack.enter_context(patch.object(loop, "LOOK_S", 0.0))
        stack.enter_context(patch.object(ProcessDisk, "read_cold", _read_at_once))
        # The release had two lists of waiting writes, so a coarse step would expire different ones together.
        stack.enter_context(patch.object(timeouts, "TIMEOUT_STEP_S", 0.001))
        # The releases take pipelined writes in different loop iterations, so only one of them might wait for more.
        stack.enter_context(patch.object(gathering, "APPENDS_MIN", inf))
        for each, level in ((logger, logging.ERROR), (AUDIT_LOG, logging.INFO)):
            stack.enter_context(patch.multiple(each, handlers=[lines], propagate=False))
            stack.callback(each.setLevel, each.level)
            each.setLevel(level)
        scene = Scene(Cluster(played.seed, has_racks=played.has_racks, segment_bytes=played.segment_bytes))
        checks = stack.enter_context(Checks(scene, run.violations))
        watcher = Watcher(scene) if played.has_watcher else None
        stack.enter_context(patch.object(worlds, "Node", partial(worlds.Node, interceptor=watcher)))
        world = scene.cluster.world
        world.loop.run(_run(played, scene, run, checks))
    run.violations += [] if watcher is None else watcher.violations()
    run.totals["audit lines"] = lines.audited
    run.violations += [*world.history.unexpected, *[f"uncaught: {each!r}" for each in world.loop.errors]]
    return run


async def _read_at_once(disk: ProcessDisk, file: SimFile, position: int, count: int) -> bytes:
    """Large reads go to threads. In the simulator, these would take a random time."""
    return file.read(position, count)


async def _run(played: Play, scene: Scene, run: Run, checks: Checks) -> None:
    await scene.set_up(played.offsets_on)
    await played.script(scene)
    await scene.tick(10)
    served, nodes = scene.cluster.served, scene.cluster.world.nodes.values()
    probe = served.node.parts.probe
    for partition in [each for node in nodes for each in node.partitions()]:
        partition.appender.segment.tail.write_out()
    run.events = {each.name: list(each.events) for each in scene.clients}
    run.told = scene.told
    run.abandoned = sum([each.abandoned for each in scene.clients], Counter())
    run.totals = {
        "requests": Counter({api: sum(counts) for api, counts in probe.requests().items()}),
        "Kafka's requests": dict(probe._kafka_requests),
        "errors": dict(probe._errors),
        "bytes_out": {each.name: each.counters.bytes_out for each in served.partitions()},
        "logs": {
            (node.host, path): zlib.crc32(inode.content)
            for node in nodes
            for path, inode in node.disk.files()
            if path.startswith("/data/") and path.endswith(".log")
        },
    }
    run.totals["requests"]["FETCH"] -= checks.follower_responses
