"""Curator's caches and mutex, as kafka-manager uses them, behave the same on our port and on a real ZooKeeper."""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Final

import pytest

from tests.conformance.zookeeper.real import MISSING, real_zookeeper
from tests.support.apache_kafka import COMPILER, javac
from tests.support.clusters import Cluster
from tests.support.nodes.ports import free_port

PROGRAM: Final = Path(__file__).with_name("CuratorSession.java")
JARS: Final = [
    Path("/usr/share/java") / f"{name}.jar"
    for name in (
        "curator-recipes",
        "curator-framework",
        "curator-client",
        "zookeeper",
        "zookeeper-jute",
        "guava",
        "slf4j-api",
        "slf4j-nop",
    )
]
NEEDS: Final = MISSING or (
    None
    if COMPILER and all(each.exists() for each in JARS)
    else "needs Debian's Curator and a JDK: apt install libcurator-recipes-java"
)

pytestmark = [pytest.mark.skipif(NEEDS is not None, reason=NEEDS or ""), pytest.mark.timeout(300)]


async def test_curators_recipes(new_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    cluster = new_cluster(1)
    port = free_port()
    cluster.configure(1, {"zookeeper.listener": f"127.0.0.1:{port}"})
    cluster.start()
    await cluster.ready()
    classes = tmp_path / "classes"
    await asyncio.to_thread(javac, [PROGRAM], classes, classpath())
    with real_zookeeper(tmp_path / "real") as address:
        theirs = await asyncio.to_thread(transcript, classes, address)
        ours = await asyncio.to_thread(transcript, classes, f"127.0.0.1:{port}")
    assert "children heard CHILD_REMOVED /app/children/b 'two' version 0" in theirs
    assert "tree heard NODE_UPDATED /app/tree/x/y 'changed' version 1" in theirs
    assert "mutex: second gets it while first has it: false" in theirs
    assert theirs[-1] == "mutex: locks 0"
    assert ours == theirs


def transcript(classes: Path, address: str) -> list[str]:
    return run("java", "-Xmx128m", "-cp", classpath(classes), "CuratorSession", address).splitlines()


def classpath(*more: Path) -> str:
    return ":".join(map(str, [*more, *JARS]))


def run(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, f"{command[0]} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout
