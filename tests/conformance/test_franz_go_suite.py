"""franz-go's own tests against a node: producers, consumers, groups with each balancer, transactions and admin."""

from __future__ import annotations

import asyncio
import os
import re
import shutil
import stat
import subprocess
from collections import Counter
from pathlib import Path
from typing import Final

import pytest

from tests.support.kafka_clients import PROGRAMS, compiled

MODULE: Final = "github.com/twmb/franz-go"
NEEDS_MORE: Final = "Scram|OAuth|SASL|TLS"
"""Tests of authentication, for which the node has no listener."""
RECORDS: Final = 20_000
OF_CONSUMER_PROTOCOL: Final = 17
OF_SHARE_GROUPS: Final = ("TestShareGroupETL", "TestShareGroupAckOnClose", "TestShareGroupOffsetsAdmin")


@pytest.mark.nightly
@pytest.mark.timeout(900)
async def test_its_own_tests_pass(new_cluster, tmp_path: Path):
    if missing := compiled("franz-go", "franz").missing:
        pytest.skip(missing)
    cluster = new_cluster(1, {"group.initial.rebalance.delay.ms": "0"})
    cluster.start()
    await cluster.ready()
    listed = subprocess.run(
        ["go", "list", "-m", "-f", "{{.Dir}}", MODULE], cwd=PROGRAMS / "go", capture_output=True, text=True, check=True
    )
    # The module cache is read-only, and the tests have their own dependencies.
    source = tmp_path / "franz-go"
    shutil.copytree(listed.stdout.strip(), source)
    for path in (source, *source.rglob("*")):
        path.chmod(path.stat().st_mode | stat.S_IWUSR)
    process = await asyncio.create_subprocess_exec(
        *("go", "test", "./pkg/kgo", "-v", "-count=1", "-timeout", "600s", "-skip", NEEDS_MORE),
        cwd=source,
        env={
            **os.environ,
            "CGO_ENABLED": "0",
            "KGO_SEEDS": cluster.bootstrap,
            "KGO_TEST_RF": "1",
            "KGO_TEST_RECORDS": str(RECORDS),
            "KGO_TEST_MAX_TOPIC_PARTS": "4",
        },
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
    )
    said, _ = await process.communicate()
    text = said.decode(errors="replace")
    outcomes = {name: verdict for verdict, name in re.findall(r"--- (PASS|FAIL|SKIP): (\S+)", text)}
    print(Counter(outcomes.values()))
    assert process.returncode == 0, ([name for name, each in outcomes.items() if each == "FAIL"], text[-5_000:])
    # The suite skips the tests of the consumer protocol and of share groups unless the node announces them.
    assert [verdict for name, verdict in outcomes.items() if "848" in name] == ["PASS"] * OF_CONSUMER_PROTOCOL
    assert [outcomes[name] for name in OF_SHARE_GROUPS] == ["PASS"] * len(OF_SHARE_GROUPS)
