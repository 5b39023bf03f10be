"""A build's name, and whether its compiled modules fit a host."""

from __future__ import annotations

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from raftkafka.model.compiled import loader, sources
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.deploy.remote.plan import HostError, check_tools
from raftkafka.operations.deploy.remote.program import Program, archived_program, this_program

SUFFIX = ".cpython-312-x86_64-linux-gnu.so"
SOURCES = {"raftkafka/__init__.py": b"", "raftkafka-1.2.dist-info/METADATA": b""}
MODULES = (sources.RUNTIME, sources.STAMP, *sources.SOURCES)
COMPILED = {name.replace(".", "/") + SUFFIX: b"GLIBC_2.4 GLIBC_2.34" for name in MODULES} | {sources.GENERATED: b""}


def test_only_the_sources_and_the_extras_name_a_build():
    build = Program(SOURCES, ["registry"], dict).build
    assert Program(SOURCES | COMPILED, [], dict).is_like(build, ["registry"])
    assert not Program(SOURCES, [], dict).is_like(build, ["otel"])
    assert not Program(SOURCES | {"raftkafka/__init__.py": b"new"}, [], dict).is_like(build, [])


@pytest.mark.parametrize(
    ("suffix", "libc", "fits"),
    [
        (SUFFIX, "glibc 2.34", True),
        (SUFFIX, "glibc 2.28", False),
        (SUFFIX, "", False),
        (".other.so", "glibc 2.40", False),
    ],
)
def test_compiled_modules_need_the_same_python_and_a_recent_c_library(suffix, libc, fits):
    assert Program(SOURCES | COMPILED, [], dict).is_compiled_for(suffix, libc) == fits


@pytest.mark.parametrize(
    ("files", "probed", "refusal"),
    [
        (COMPILED, {"suffix": SUFFIX, "compiler": "apt install gcc"}, None),
        (COMPILED, {"suffix": ".other.so"}, None),
        (COMPILED, {"suffix": ".other.so", "compiler": "apt install gcc"}, "needs a compiler: apt install gcc"),
        ({}, {"suffix": SUFFIX}, "needs compiled code, so give --archive"),
    ],
)
def test_no_host_gets_a_program_that_would_run_uncompiled(files, probed, refusal):
    host = SimpleNamespace(name="host", probed={"libc": "glibc 2.36", **probed}, facts=SimpleNamespace(builds=[]))
    with pytest.raises(HostError, match=refusal) if refusal else nullcontext():
        check_tools(SimpleNamespace(host=host, build="new"), Program(SOURCES | files, [], dict))


@pytest.mark.long
def test_the_code_of_other_sources_is_not_shipped(monkeypatch):
    monkeypatch.setattr(loader, "changed_file", lambda: "a.py")
    assert not this_program([]).has_generated_c


def test_a_wrong_archive_is_named(tmp_path):
    (tmp_path / "wrong").write_text("no archive")
    with pytest.raises(ConfigurationError, match="is no archive"):
        archived_program(tmp_path / "wrong", [])
