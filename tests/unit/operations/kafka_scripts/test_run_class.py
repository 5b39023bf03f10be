"""`kafka-run-class.sh`: every class maps to an existing script."""

from __future__ import annotations

from functools import partial
from importlib import import_module

import pytest

from raftkafka import __version__
from raftkafka.operations.kafka_scripts import run_class
from tests.support.rk_in_process import rk_in_process

run = partial(rk_in_process, program="kafka-run-class.sh")


@pytest.mark.parametrize("module", run_class._MODULES.values())
def test_every_class_has_its_script(module: str) -> None:
    assert callable(import_module(f"raftkafka.operations.kafka_scripts.{module}").run)


@pytest.mark.parametrize("name", ["kafka.tools.GetOffsetShell", "org.apache.kafka.tools.GetOffsetShell"])
def test_the_rest_of_the_line_is_for_the_tool(name: str) -> None:
    code, out, _ = run("-loggc", "-name", "offsets", name, "--version")
    assert (code, out) == (0, f"raftkafka {__version__}\n")


def test_other_classes_are_refused() -> None:
    for name in ("com.acme.GetOffsetShell", "kafka.tools.MirrorMaker"):
        code, _, err = run(name)
        assert (code, err.count("Error: there is no class")) == (1, 1)
    code, out, _ = run()
    assert code == 1
    assert out.startswith("USAGE: kafka-run-class.sh")
