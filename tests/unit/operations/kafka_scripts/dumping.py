"""Runs `kafka-dump-log.sh` in this process."""

from __future__ import annotations

import pytest

from raftkafka.operations.kafka_scripts.dump_log import TOOL, main
from raftkafka.operations.kafka_scripts.entry import run_tool


def dump(capsys: pytest.CaptureFixture[str], *words: object) -> list[str]:
    assert run_tool(TOOL, main, ["--files", *map(str, words)]) == 0
    return capsys.readouterr().out.splitlines()
