"""The compiled modules are built and used only by interpreters that they support."""

from __future__ import annotations

import importlib.util
import runpy
import sys
from pathlib import Path

import pytest
import setuptools

from raftkafka.adapters.disk import sync_threads
from raftkafka.client.producer import compiled as producer
from raftkafka.model import frozen, interpreter
from raftkafka.record import compiled as codec

ROOT = Path(__file__).parents[3]
SUITS = interpreter.suits_compiled()

UNSUITABLE = {
    "3.16": lambda patch: patch.setattr(sys, "version_info", (3, 16, 0, "final", 0)),
    "3.10": lambda patch: patch.setattr(sys, "version_info", (3, 10, 0, "final", 0)),
    "a free-threaded build": lambda patch: patch.setattr(sys, "abiflags", "t"),
    "without its lock": lambda patch: patch.setattr(sys, "_is_gil_enabled", lambda: False, raising=False),
    "PyPy": lambda patch: patch.setattr(sys.implementation, "name", "pypy"),
}


def built(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    found: list[str] = []
    monkeypatch.setattr(setuptools, "setup", lambda ext_modules, **_: found.extend(each.name for each in ext_modules))
    runpy.run_path(str(ROOT / "setup.py"))
    return found


@pytest.mark.long
@pytest.mark.parametrize("minor", [11, 12, 13, 14, 15])
def test_the_versions_that_are_supported_have_all(monkeypatch: pytest.MonkeyPatch, minor: int) -> None:
    monkeypatch.setattr(sys, "version_info", (3, minor, 0, "final", 0))
    monkeypatch.setattr(sys, "abiflags", "")
    monkeypatch.setattr(sys, "_is_gil_enabled", lambda: True, raising=False)
    assert built(monkeypatch) == [
        "raftkafka.compiled.records._codec",
        "raftkafka.compiled.records._sift",
        "raftkafka.compiled.records._packed",
        "raftkafka.compiled.append._appending",
        "raftkafka.compiled.append._rolling",
        "raftkafka.compiled.io._runs",
        "raftkafka.compiled.append._produce",
        "raftkafka.compiled.append._rows",
        "raftkafka.compiled.append._frames",
        "raftkafka.compiled.append._direct",
        "raftkafka.compiled.values._fast",
        "raftkafka.compiled.io._syncs",
        "raftkafka.compiled.io._workers",
        "raftkafka.compiled.io._sender",
        "raftkafka.compiled.io._receiver",
        "raftkafka.compiled.io._verifier",
        "raftkafka.compiled.io._tls",
        "raftkafka.compiled.values._frozen",
    ]
    monkeypatch.setattr(sys, "platform", "darwin")
    assert built(monkeypatch) == [
        "raftkafka.compiled.records._codec",
        "raftkafka.compiled.records._sift",
        "raftkafka.compiled.records._packed",
        "raftkafka.compiled.append._appending",
        "raftkafka.compiled.append._rolling",
        "raftkafka.compiled.io._runs",
        "raftkafka.compiled.append._produce",
        "raftkafka.compiled.append._rows",
        "raftkafka.compiled.append._frames",
        "raftkafka.compiled.values._fast",
        "raftkafka.compiled.values._frozen",
    ]


@pytest.mark.parametrize("why", UNSUITABLE)
def test_others_build_none_and_use_none(monkeypatch: pytest.MonkeyPatch, why: str) -> None:
    modules = [frozen, codec, producer, sync_threads]
    # Import these before faking another interpreter: their own imports check the version too.
    specs = [importlib.util.spec_from_file_location(f"{each.__name__}_elsewhere", each.__file__) for each in modules]
    again = [importlib.util.module_from_spec(spec) for spec in specs if spec is not None]
    with monkeypatch.context() as patch:
        UNSUITABLE[why](patch)
        assert not interpreter.suits_compiled()
        assert built(patch) == []
        for spec, module in zip(specs, again, strict=True):
            assert spec is not None
            assert spec.loader is not None
            spec.loader.exec_module(module)
            assert module.IS_COMPILED is False
    assert interpreter.suits_compiled() is SUITS
