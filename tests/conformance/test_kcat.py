"""kcat, whose librdkafka is years older than that of the other tests."""

from __future__ import annotations

import asyncio
import json
import shutil
import subprocess
from typing import Final

import pytest

from tests.support.clusters import Cluster

pytestmark = [
    pytest.mark.long,
    pytest.mark.skipif(shutil.which("kcat") is None, reason="needs kcat: apt install kcat"),
    pytest.mark.timeout(120),
]

CODECS: Final = ("none", "gzip", "snappy", "lz4", "zstd")
AT_MS: Final = 4_102_444_800_000
"""Later than every record."""


async def kcat(cluster: Cluster, *arguments: str, lines: str = "") -> str:
    def run() -> str:
        command = ["kcat", "-q", "-b", cluster.bootstrap, *arguments]
        done = subprocess.run(command, input=lines, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    return await asyncio.to_thread(run)


async def test_it_lists_produces_consumes_and_asks_for_offsets(shared_cluster: Cluster) -> None:
    topic = "by-kcat"
    await shared_cluster.create_topic(topic, replicas=3)
    listed = json.loads(await kcat(shared_cluster, "-L", "-J", "-t", topic))
    assert [len(each["replicas"]) for each in listed["topics"][0]["partitions"]] == [3]
    for codec in CODECS:
        sent = "".join([f"k{number}:{codec}-{number}\n" for number in range(20)])
        await kcat(shared_cluster, "-P", "-t", topic, "-K:", "-z", codec, "-H", f"codec={codec}", lines=sent)
    shown = await kcat(shared_cluster, "-C", "-t", topic, "-o", "beginning", "-e", "-f", "%o %k %s %h\\n")
    expected = [f"k{number} {codec}-{number} codec={codec}" for codec in CODECS for number in range(20)]
    assert shown.splitlines() == [f"{offset} {record}" for offset, record in enumerate(expected)]
    assert (await kcat(shared_cluster, "-Q", "-t", f"{topic}:0:0")).split() == [topic, "[0]", "offset", "0"]
    assert (await kcat(shared_cluster, "-Q", "-t", f"{topic}:0:{AT_MS}")).split()[-1] == "-1"


async def test_its_group_goes_on_where_it_was(shared_cluster: Cluster) -> None:
    topic = "by-kcat-in-a-group"
    await shared_cluster.create_topic(topic)
    await kcat(shared_cluster, "-P", "-t", topic, lines="one\ntwo\nthree\n")
    group = ("-G", "kcat-billing", "-X", "auto.offset.reset=earliest", "-f", "%s\\n", "-e")
    assert (await kcat(shared_cluster, *group, "-c", "2", topic)).split() == ["one", "two"]
    assert (await kcat(shared_cluster, *group, topic)).split() == ["three"]
